/**
 * One nemesis run: five real nodes, clients and faults at once; then everything heals, comes to rest, and the evidence is saved.
 *
 *   network, disks -> nodes form a cluster -> buckets -> clients and faults -> heal, restart -> rest -> read every key at ALL -> save
 *
 * It lives in its own directory, whose name says whose it is (`scratch.ts`); what it leaves there others remove. What is to be kept goes to `out`.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Waited } from "../../../src/checkers/calm.ts";
import { History, type Violation } from "../../../src/checkers/history.ts";
import { ClientRun, type ClientWorld } from "../../../src/simulator/clients.ts";
import type { Abilities, Place } from "./abilities.ts";
import { SmallDisk } from "./disks.ts";
import { Endurance } from "./endurance/endurance.ts";
import { saveEvidence } from "./history-file.ts";
import type { AtRest, Evidence } from "./judge.ts";
import { BUCKETS, drawClients, drawSoleWriters } from "./load.ts";
import { Machine } from "./machine.ts";
import { NamespaceNetwork } from "./namespaces.ts";
import { Nemesis } from "./nemesis.ts";
import { LoopbackNetwork, type Network } from "./network.ts";
import { GRAY_KINDS, type Plan } from "./plan.ts";
import { PowerLossDisk } from "./power-loss-disk.ts";
import { RealWorld } from "./real-world.ts";
import {
  explainAll,
  hintsAtRest,
  makeBuckets,
  readAll,
  ringsOf,
  untilAllUp,
  untilRecovered,
} from "./rest.ts";
import { StallWatch } from "./stalls.ts";
import { StrongRounds } from "./strong-rounds.ts";
import { SyncFaults } from "./sync-faults.ts";
import { required } from "../prerequisites.ts";

export interface RunOptions {
  readonly run: string;
  readonly directory: string;
  readonly place: Place;
  readonly abilities: Abilities;
  readonly plan: Plan;
  /** See `endurance/endurance.ts`. */
  readonly isEndurance: boolean;
  readonly operationsPerSecond: number;
  /** For every node, behind what it gets anyway. */
  readonly args: readonly string[];
  /** Plan, history and logs are kept here. */
  readonly out: string;
}

export interface RunResult {
  readonly history: History;
  readonly machines: readonly Machine[];
  readonly nemesis: Nemesis;
  readonly waits: readonly Waited[];
  readonly stalls: StallWatch;
}

const POWER_LOSS_MIB = 64;
const TELL_EVERY_MS = 10_000;
const STRONG_CLIENTS = { usual: 5, endurance: 2 };

/** @param tell hears a line for each thing that happens */
export async function runNemesis(
  options: RunOptions,
  tell: (line: string) => void,
): Promise<RunResult> {
  mkdirSync(options.out, { recursive: true });
  writeFileSync(join(options.out, "plan.json"), `${JSON.stringify(options.plan, null, 1)}\n`);
  const network = await openNetwork(options);
  try {
    return await new Run(options, network, tell).whole();
  } finally {
    await network.close();
  }
}

function openNetwork({ place, plan, run, abilities }: RunOptions): Promise<Network> {
  if (place === "loopback") return LoopbackNetwork.open(plan.nodes);
  const hasRelay = abilities.packetRelay === undefined;
  const hasLimits = abilities.trafficControl === undefined;
  return NamespaceNetwork.open(run, plan.nodes, { hasRelay, hasLimits });
}

class Run {
  private readonly options: RunOptions;
  private readonly network: Network;
  private readonly tell: (line: string) => void;
  private readonly history = new History();
  private readonly waits: Waited[] = [];
  private readonly observed: Violation[] = [];
  private readonly endurance: Endurance | undefined;
  private atRest: AtRest = { explained: [], rings: [], hints: [] };
  private readonly originMs = performance.now();
  private readonly stalls = new StallWatch(() => this.nowMs());

  constructor(options: RunOptions, network: Network, tell: (line: string) => void) {
    this.options = options;
    this.network = network;
    const { isEndurance, directory, plan } = options;
    this.endurance = isEndurance ? new Endurance(directory, plan, () => this.nowMs()) : undefined;
    this.tell = (line) => tell(`${(this.nowMs() / 1000).toFixed(1).padStart(7)} s  ${line}`);
  }

  private nowMs(): number {
    return performance.now() - this.originMs;
  }

  async whole(): Promise<RunResult> {
    const machines = await this.makeMachines();
    const world = new RealWorld(machines, this.originMs);
    const nemesis = await this.through(machines, world).finally(() => this.close(machines));
    const { history, waits, stalls } = this;
    return { history, machines, nemesis, waits, stalls };
  }

  private async through(machines: readonly Machine[], world: RealWorld): Promise<Nemesis> {
    const { endurance, options } = this;
    for (const machine of machines) machine.start();
    await untilAllUp(world, machines);
    await makeBuckets(world);
    const clientWorld = endurance?.documents.around(world) ?? world;
    const clientCount = STRONG_CLIENTS[options.isEndurance ? "endurance" : "usual"];
    const strong = new StrongRounds(clientWorld, options.plan.seed, clientCount);
    await strong.prepare();
    await endurance?.prepare(world, machines);
    this.tell("the cluster has formed; clients and faults begin");
    const nemesis = await this.underFire(machines, clientWorld, strong);
    this.tell("all healed; the cluster comes to rest");
    for (const machine of machines) machine.start("the end");
    await this.noting("run", untilAllUp(world, machines));
    await this.noting("run", this.readAtRest(world, clientWorld));
    await this.noting("strong bucket", strong.end());
    await this.noting("run", endurance?.end(world));
    await this.noting("L8", untilRecovered(world));
    await saveEvidence(this.evidence(machines, nemesis, strong), options.out);
    this.tell("the evidence is saved");
    return nemesis;
  }

  /** A part that fails is a violation. The run goes on, so that its evidence is not lost. */
  private async noting(invariant: string, part: Promise<void> | undefined): Promise<void> {
    try {
      await part;
    } catch (thrown) {
      this.observed.push({ invariant, message: String(thrown), key: "" });
      this.tell(`failed: ${String(thrown)}`);
    }
  }

  private async readAtRest(world: RealWorld, clientWorld: ClientWorld): Promise<void> {
    const hints = await hintsAtRest(world);
    this.tell("at rest; every key is read at ALL");
    const finals = await readAll(clientWorld, this.history);
    const explained = [...(await explainAll(world, finals))];
    this.atRest = { hints, explained, rings: [...(await ringsOf(world))] };
    this.tell(`${finals.length} keys are read`);
  }

  private evidence(machines: readonly Machine[], nemesis: Nemesis, strong: StrongRounds): Evidence {
    const disturbances = Object.fromEntries(
      machines.map((machine) => [
        machine.name,
        // JSON has no infinity.
        machine.disturbances.map(({ fromMs, toMs }) => ({
          fromMs,
          toMs: Math.min(toMs, this.nowMs()),
        })),
      ]),
    );
    return {
      ...this.atRest,
      history: this.history,
      disturbances,
      faults: nemesis.spans,
      waits: this.waits,
      strong: strong.calls(),
      isGray: this.options.plan.faults.every(({ kind }) => GRAY_KINDS.includes(kind)),
      observed: [
        ...this.observed,
        ...nemesis.failures.map((message) => ({ invariant: "run", message, key: "" })),
        ...machines.flatMap((machine) => [...machine.violations, ...machine.failedJobs()]),
      ],
      endurance: this.endurance?.evidence([
        ...nemesis.spans,
        ...Object.values(disturbances).flat(),
      ]),
    };
  }

  private async makeMachines(): Promise<Machine[]> {
    const { plan, directory, abilities, out, args, isEndurance } = this.options;
    const smallDisk =
      !isEndurance && abilities.smallDisk === undefined
        ? await SmallDisk.make(join(directory, "small"))
        : undefined;
    const powerLossDisk =
      !isEndurance && abilities.powerLoss === undefined
        ? PowerLossDisk.make({ mib: POWER_LOSS_MIB, name: "nemesis" })
        : undefined;
    const faketime =
      !isEndurance && abilities.clocks === undefined ? required("libfaketime") : undefined;
    return plan.clocksMs.map((clockMs, index) => {
      const own = {
        smallDisk: index === plan.smallDisk ? smallDisk : undefined,
        powerLossDisk: index === plan.powerLossDisk ? powerLossDisk : undefined,
      };
      const hasShim = plan.shimmed.includes(index) && abilities.syncFaults === undefined;
      const mountPoint = (own.smallDisk ?? own.powerLossDisk)?.mountPoint ?? directory;
      const dataDir = join(mountPoint, `n${index + 1}`);
      return new Machine({
        index,
        network: this.network,
        dataDir,
        logPath: join(out, `n${index + 1}.log`),
        nowMs: () => this.nowMs(),
        tell: this.tell,
        clockMs,
        hasTls: isEndurance,
        args: [...(this.endurance?.argsOf(index) ?? []), ...args],
        faketime,
        ...own,
        syncFaults: hasShim ? SyncFaults.make({ under: dataDir }) : undefined,
      });
    });
  }

  /** Clients and faults until the plan's time is over. */
  private async underFire(
    machines: readonly Machine[],
    world: ClientWorld,
    strong: StrongRounds,
  ): Promise<Nemesis> {
    const { plan, operationsPerSecond } = this.options;
    const nowMs = (): number => this.nowMs();
    const { network, tell, history, waits } = this;
    const nemesis = new Nemesis({ plan, machines, network, nowMs, tell });
    const startMs = nowMs();
    const untilMs = startMs + plan.durationMs;
    const wasDisturbed = (node: number, sinceMs: number): boolean =>
      machines[node]!.wasDisturbed(sinceMs) || this.stalls.wasStalled(sinceMs);
    const plans = drawClients(
      plan.seed,
      plan.durationMs,
      operationsPerSecond,
      () => nowMs() - startMs,
    );
    const shared = { world, history, buckets: BUCKETS, untilMs, waits, wasDisturbed };
    const parts = [
      ...[...plans, ...drawSoleWriters(plan.seed, plan.durationMs)].map((own) =>
        new ClientRun({ ...shared, plan: own }).run(),
      ),
      strong.run(untilMs),
      this.endurance?.redis.run(untilMs),
      this.endurance?.watch(machines, untilMs),
    ];
    const teller = setInterval(() => tell(this.progress(machines)), TELL_EVERY_MS);
    this.stalls.start();
    nemesis.start();
    await Promise.all(parts.map((part) => this.noting("run", part)));
    await nemesis.end();
    this.stalls.stop();
    clearInterval(teller);
    return nemesis;
  }

  private progress(machines: readonly Machine[]): string {
    const { operations } = this.history;
    const ok = operations.filter(({ outcome }) => outcome === "ok").length;
    const share = ((100 * ok) / Math.max(1, operations.length)).toFixed(0);
    const away = machines.filter(({ isHeld, isReady }) => isHeld || !isReady);
    const names = away.map(({ name }) => name).join(" ") || "none";
    const line = `${operations.length} operations, ${share} % ok; away: ${names}`;
    return this.endurance === undefined ? line : `${line}; ${this.endurance.progress()}`;
  }

  private async close(machines: readonly Machine[]): Promise<void> {
    this.endurance?.redis.close();
    await Promise.all(machines.map((machine) => machine.kill()));
    for (const { options } of machines) {
      options.syncFaults?.close();
      await options.powerLossDisk?.close();
    }
  }
}
