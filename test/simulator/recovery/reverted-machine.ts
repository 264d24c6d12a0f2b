/**
 * A virtual machine that is reverted to a snapshot with its memory. A process cannot be copied, so the two are swapped:
 *
 *   snapshot   the process is frozen with its disk and its clock, and a twin goes on from a copy of the disk
 *   revert     the twin is destroyed, and the frozen process continues with a clock that steps forward
 *
 * The twin has the generation, the actor and the terms of the frozen process, so other nodes see one process throughout.
 */
import { utf8Text } from "../../../src/base/bytes.ts";
import { type DiskImage, Inode } from "../../../src/simulated-world/disk-image.ts";
import { SimNode } from "../../../src/simulated-world/world.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { checkedLine } from "../../../src/storage/checked-line.ts";
import { IDENTITY_FILE } from "../../../src/storage/file-names.ts";
import { demand } from "./stage.ts";

/** The revert happens this long after the snapshot. */
const FROZEN_MS = 60_000;
/** A start takes the time as its generation, unless the stored one is later. */
export const GENERATION_LEAD = 3600;

export function changeGeneration(image: DiskImage, by: number): void {
  const [line] = utf8Text((image.visible.get(IDENTITY_FILE) as Inode).visible.slice())!.split("\n");
  const stored = JSON.parse(line!);
  const changed = { ...stored, generation: stored.generation + by, isClean: true };
  const file = new Inode(checkedLine(JSON.stringify(changed)));
  image.visible.set(IDENTITY_FILE, file);
  image.durable.set(IDENTITY_FILE, file);
}

export class RevertedMachine {
  readonly revertMs: number;
  readonly #revert: () => void;

  /** The generation of the node must be `GENERATION_LEAD` ahead. */
  constructor(cluster: SimCluster, index: number) {
    const { world } = cluster;
    const machine = cluster.machines[index]!;
    const frozen = cluster.clusterOf(index);
    const life = cluster["lives"][index];
    const address = cluster.peerAddress(index);
    const ports = world.network["ports"].get(address)!;
    const image = machine.disk.image.copy();
    changeGeneration(image, -1);
    this.revertMs = cluster.nowMs + FROZEN_MS;
    machine.sleep(FROZEN_MS);
    for (const link of [...ports.transport.links]) link.close();
    world.network["ports"].delete(address);

    const twin = new SimNode(world, machine.name, { offsetMs: machine["quartz"].offsetMs });
    twin.epoch = machine.epoch;
    twin.crash();
    twin.replaceDisk(image);
    cluster.machines[index] = twin;
    cluster.restart(index);
    while (!cluster.isStarted(index) && !cluster.isFailed) world.run(1);
    const { local, clients } = cluster.clusterOf(index);
    const { generation, incarnation } = frozen.local.identity;
    const isSame =
      local.identity.generation === generation && local.identity.incarnation === incarnation;
    demand(isSame, "the twin differs from the frozen process");
    for (const [group, lead] of frozen.clients.strong.leader["leads"])
      clients.strong.leader["leads"].set(group, { ...lead });

    this.#revert = () => {
      cluster.crash(index);
      cluster.machines[index] = machine;
      cluster["lives"][index] = life;
      world.network["ports"].set(address, ports);
      world.network["silent"].delete(machine.name);
      // The machine does not know that it has slept.
      machine["quartz"]["asleepMs"] -= FROZEN_MS;
      machine.clock.step(FROZEN_MS);
    };
  }

  /** Call this shortly before `revertMs`. */
  revert(cluster: SimCluster): void {
    demand(cluster.nowMs < this.revertMs, "the frozen process has woken beside its twin");
    cluster.world.run(Math.max(0, this.revertMs - cluster.nowMs - 1));
    this.#revert();
    cluster.world.run(2);
  }
}
