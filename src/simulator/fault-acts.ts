/** What each kind of fault does to a simulated cluster, and how it ends. */
import { Prng } from "../base/prng.ts";
import { WALL_START_MS } from "../simulated-world/clock.ts";
import type { Heal } from "../simulated-world/network.ts";
import type { PathFaults } from "../simulated-world/network-path.ts";
import type { SimCluster } from "./cluster.ts";
import { ROOMY_BYTES, SYNC_DELAY_MS } from "./disks.ts";
import { raiseFirewall } from "./firewall.ts";
import { flood } from "./flood.ts";
import type { Fault } from "./plan.ts";
import type { Troubles } from "./troubles.ts";

const FLAP_MS = 1000;
const STUTTER_EVERY_MS = 1000;
const LOOK_EVERY_MS = 50;
const CALLS_DEFAULT = 10;
const DELAY_MS_DEFAULT = 100;
/** A node that has not reached the failing sync by then loses power. */
const SYNC_ERROR_MS_MAX = 1000;
/** Nodes that crashed together restart within this time of each other, in any order. */
const RETURN_MS_MAX = 3000;
/** A full disk accepts this many more bytes. */
const ROOM_BYTES = 2048;
/** Open files stay open, but hardly any more can be opened. */
const FEW_FILES = 3;

export class FaultActs {
  private readonly cluster: SimCluster;
  private readonly troubles: Troubles;
  private isOver = false;

  constructor(cluster: SimCluster, troubles: Troubles) {
    this.cluster = cluster;
    this.troubles = troubles;
  }

  begin(fault: Fault, victims: readonly number[]): void {
    switch (fault.kind) {
      case "crash":
      case "power loss":
      case "all crash":
      case "torn":
        return this.kill(fault, victims);
      case "pause":
      case "sleep":
      case "slow node":
        return this.slow(fault, victims[0]!);
      case "stutter":
        return this.stutter(fault, victims[0]!, this.cluster.nowMs + fault.forMs);
      case "flood":
        return this.flood(fault, victims[0]!);
      case "slow disk":
      case "stuck disk":
      case "full disk":
      case "sync error":
      case "few descriptors":
        return this.spoilDisk(fault, victims[0]!);
      case "clock step":
      case "clock drift":
        return this.setClock(fault, victims[0]!);
      case "long outage":
        return this.keepDown(fault, victims[0]!);
      case "wrong clock":
        for (const index of this.cluster.onHostOf(victims[0]!))
          this.bootWithWrongClock(fault, index);
        return;
      default:
        return this.cutOff(fault, victims);
    }
  }

  /** All disks work from now on. Those that are stuck stay so until their node is killed, as the plan has it. */
  end(): void {
    this.isOver = true;
    for (const { disk } of this.cluster.machines) {
      disk.faults.clearPlanned();
      disk.crashAtCall(Infinity);
      disk.faults.quotaBytes = ROOMY_BYTES;
      disk.faults.openFilesMax = Infinity;
      if (disk.faults.syncDelayMs !== "never") disk.faults.syncDelayMs = SYNC_DELAY_MS;
    }
  }

  // Nodes.

  private kill(fault: Fault, victims: readonly number[]) {
    const { cluster } = this;
    const { kind, forMs, calls = CALLS_DEFAULT, chance } = fault;
    if (kind === "all crash") return this.killAll(victims, new Prng(`all/${chance}`));
    const index = victims[0]!;
    if (kind === "torn") {
      cluster.machines[index]!.disk.crashAtCall(calls);
      return this.backWhenDown(fault, index, () => cluster.powerLoss(index));
    }
    if (kind === "crash") cluster.crash(index);
    else cluster.powerLoss(index, fault.isJournaled === true ? "metadata-ordered" : "strict");
    this.backLater(index, forMs);
  }

  private killAll(order: readonly number[], prng: Prng): void {
    const { cluster } = this;
    const others = cluster.present.filter((i) => !order.includes(i));
    for (const index of [...order, ...others]) {
      if (!cluster.isUp(index)) continue;
      if (prng.chance(0.5)) cluster.crash(index);
      else cluster.powerLoss(index);
      this.backLater(index, prng.between(100, RETURN_MS_MAX));
    }
  }

  private keepDown({ forMs }: Fault, index: number): void {
    const { cluster, troubles } = this;
    cluster.powerLoss(index);
    troubles.held.add(index);
    // The events of one instant run in random order, and a node that is held does not come back.
    cluster.after(forMs - 1, () => troubles.held.delete(index));
    this.backLater(index, forMs);
  }

  private backLater(index: number, forMs: number): void {
    this.troubles.disturbed(index, forMs);
    this.cluster.after(forMs, () => this.troubles.bringBack(index));
  }

  /** The node will soon go down by itself. Until then no other fault touches it. */
  private backWhenDown({ forMs }: Fault, index: number, whenDown: () => void): void {
    const { cluster, troubles } = this;
    troubles.held.add(index);
    const disturbance = troubles.disturbed(index, Infinity);
    const look = (): void => {
      const isDue = !cluster.isUp(index);
      if (!isDue && !this.isOver) return cluster.after(LOOK_EVERY_MS, look);
      disturbance.untilMs = cluster.nowMs;
      troubles.held.delete(index);
      if (!isDue) return;
      whenDown();
      this.backLater(index, forMs);
    };
    look();
  }

  private slow({ kind, forMs, delayMs = DELAY_MS_DEFAULT }: Fault, index: number): void {
    const { cluster, troubles } = this;
    troubles.disturbed(index, forMs);
    if (kind === "pause") return cluster.machines[index]!.pause(forMs);
    if (kind === "sleep") return cluster.machines[index]!.sleep(forMs);
    const machine = cluster.machines[index]!;
    machine.slowDown(delayMs);
    cluster.after(forMs, () => machine.slowDown(0));
  }

  private stutter(fault: Fault, index: number, untilMs: number): void {
    const { cluster, troubles } = this;
    const { delayMs = DELAY_MS_DEFAULT } = fault;
    if (this.isOver || cluster.nowMs >= untilMs) return;
    if (cluster.isUp(index)) {
      troubles.disturbed(index, delayMs);
      cluster.machines[index]!.pause(delayMs);
    }
    cluster.after(STUTTER_EVERY_MS, () => this.stutter(fault, index, untilMs));
  }

  /** The flood ends with the process that it targets. */
  private flood({ forMs, delayMs = DELAY_MS_DEFAULT }: Fault, index: number): void {
    const { cluster, troubles } = this;
    const [node, untilMs] = [cluster.node(index), cluster.nowMs + forMs];
    const isAlive = (): boolean => cluster.isStarted(index) && cluster.node(index) === node;
    const disturbance = troubles.disturbed(index, forMs);
    const isOver = (): boolean => this.isOver || cluster.nowMs >= untilMs || !isAlive();
    // The CPU time that the flood has charged may stall the node beyond the flood's end.
    const endStall = (): void => {
      disturbance.untilMs = Math.max(disturbance.untilMs, cluster.nowMs);
    };
    void flood(cluster, index, delayMs, isOver).then(() => {
      if (isAlive()) cluster.machines[index]!.clock.after(0, endStall);
    });
  }

  private setClock({ kind, forMs, offsetMs = 0, driftPpm = 0 }: Fault, index: number): void {
    const { cluster } = this;
    const { clock } = cluster.machines[index]!;
    if (kind === "clock drift") {
      clock.setDrift(driftPpm);
      return cluster.after(forMs, () => cluster.machines[index]!.clock.setDrift(0));
    }
    // The quartz itself is off by milliseconds only.
    const wrongMs = clock.wallMs() - (WALL_START_MS + cluster.nowMs);
    clock.step(Math.round(offsetMs - wrongMs));
  }

  /** Half of the operators restart the node when they have corrected its clock. */
  private bootWithWrongClock({ forMs, offsetMs = 0, chance }: Fault, index: number): void {
    const { cluster, troubles } = this;
    const machine = cluster.machines[index]!;
    cluster.powerLoss(index);
    machine.clock.step(offsetMs);
    cluster.restart(index);
    troubles.held.add(index);
    troubles.wrongClockCount++;
    troubles.disturbed(index, forMs);
    cluster.after(forMs, () => {
      machine.clock.step(-offsetMs);
      if (cluster.isUp(index) && new Prng(`clock/${chance}`).chance(0.5)) cluster.crash(index);
      troubles.held.delete(index);
      troubles.wrongClockCount--;
      troubles.bringBack(index);
    });
  }

  // Disks.

  private spoilDisk(fault: Fault, index: number): void {
    const { cluster, troubles } = this;
    const { kind, forMs, delayMs = DELAY_MS_DEFAULT } = fault;
    const { disk } = cluster.machines[index]!;
    switch (kind) {
      case "slow disk":
        disk.faults.syncDelayMs = { min: delayMs / 2, max: delayMs };
        return cluster.after(forMs, () => {
          disk.faults.syncDelayMs = SYNC_DELAY_MS;
        });
      case "full disk":
        disk.faults.quotaBytes = disk.image.usedBytes() + ROOM_BYTES;
        return cluster.after(forMs, () => {
          disk.faults.quotaBytes = ROOMY_BYTES;
          troubles.bringBack(index);
        });
      case "few descriptors":
        disk.faults.openFilesMax = FEW_FILES;
        return cluster.after(forMs, () => {
          disk.faults.openFilesMax = Infinity;
          troubles.bringBack(index);
        });
      case "sync error":
        return this.failSync(fault, index);
      default:
        // Only a restart helps.
        troubles.held.add(index);
        troubles.disturbed(index, forMs);
        disk.faults.syncDelayMs = "never";
        return cluster.after(forMs, () => {
          if (cluster.isUp(index)) cluster.powerLoss(index);
          troubles.held.delete(index);
          troubles.bringBack(index);
        });
    }
  }

  /**
   * The failure must stop the node. The machine may then lose power, and with it the data that is only in the page
   * cache.
   */
  private failSync(fault: Fault, index: number): void {
    const { cluster } = this;
    const { calls = CALLS_DEFAULT, sync = "sync", error = "io", chance } = fault;
    const losesPower = new Prng(`sync/${chance}`).chance(0.5);
    cluster.machines[index]!.disk.faults.failNth(sync, calls, error);
    cluster.mayFail.add(index);
    let isUnderWay = true;
    this.backWhenDown(fault, index, () => {
      isUnderWay = false;
      cluster.mayFail.delete(index);
      if (losesPower) cluster.powerLoss(index);
    });
    cluster.after(SYNC_ERROR_MS_MAX, () => {
      if (isUnderWay && !this.isOver && cluster.isUp(index)) cluster.powerLoss(index);
    });
  }

  // Links.

  private cutOff(fault: Fault, victims: readonly number[]): void {
    const { cluster, troubles } = this;
    troubles.cut(fault.forMs);
    if (fault.kind === "flap") return this.flap(victims, cluster.nowMs + fault.forMs);
    cluster.after(fault.forMs, this.cut(fault, victims));
  }

  private cut({ kind, paths, drops = ["calls in"] }: Fault, victims: readonly number[]): Heal {
    const { cluster } = this;
    const { network } = cluster.world;
    const names = victims.map((index) => cluster.names[index]!);
    const others = cluster.names.filter((name) => !names.includes(name));
    switch (kind) {
      case "isolate":
        return network.isolate(names[0]!, cluster.names);
      case "long partition":
        return cluster.cutOff(victims);
      case "one way":
        return network.block(names[0]!, names[1] ?? others[0]!);
      case "cut link":
        return network.partition([names[0]!], [names[1] ?? others[0]!]);
      case "firewall":
        return raiseFirewall(network, names[0]!, names.length > 1 ? names.slice(1) : others, drops);
      case "bridge":
        // The middle node is in neither part, and reaches both.
        return network.partition(
          names.slice(0, names.length >> 1),
          names.slice((names.length >> 1) + 1),
        );
      case "link":
        network.disturb(pathFaultsOf(paths));
        return () => network.disturb({});
      case "lossy node":
      case "far node":
      case "wrong mtu":
        this.disturbPathsOf(names[0]!, pathFaultsOf(paths));
        return () => this.disturbPathsOf(names[0]!, {});
      default:
        return network.partition(names, others);
    }
  }

  private disturbPathsOf(name: string, faults: PathFaults): void {
    const { names, world } = this.cluster;
    for (const other of names.filter((one) => one !== name)) {
      world.network.path(name, other).faults = faults;
      world.network.path(other, name).faults = faults;
    }
  }

  private flap(victims: readonly number[], untilMs: number): void {
    const { cluster } = this;
    if (cluster.nowMs >= untilMs || victims.length < 2) return;
    const [a, b] = victims.map((index) => cluster.names[index]!);
    const heal = cluster.world.network.partition([a!], [b!]);
    cluster.after(FLAP_MS / 2, heal);
    cluster.after(FLAP_MS, () => this.flap(victims, untilMs));
  }
}

function pathFaultsOf(paths: Fault["paths"]): PathFaults {
  const { bytesPerSecond = 0, packetBytesMax, ...rest } = paths ?? {};
  return { ...rest, bytesPerSecond, ...(packetBytesMax !== undefined && { packetBytesMax }) };
}
