/**
 * Clients of a cache in a simulated cluster that goes through troubles of one kind after the other. When the nodes agree
 * again about who is there, nobody may be shown what an acknowledged write came after, and what is written then is there.
 */
import { Prng } from "../../../../src/base/prng.ts";
import { Changes } from "../../../../src/simulator/changes.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { drawPlan } from "../../../../src/simulator/draw-plan.ts";
import { Nemesis } from "../../../../src/simulator/nemesis.ts";
import { SimOperator } from "../../../../src/simulator/operator.ts";
import type { FaultKind } from "../../../../src/simulator/plan.ts";
import { runCacheScenarios } from "./cache-scenarios.ts";
import type { Scenes } from "../../../planted/scenes.ts";

const CLIENTS = 4;
const KEYS = Array.from({ length: 24 }, (_, index) => `k${index}`);
const TROUBLES = 3;
const TROUBLE_MS = 6000;
/** By then all have heard who is first in line. */
const NEWS_MS = 8000;
const WAIT_MS_MAX = 120_000;
const GIVE_UP_MS = 2000;
const ATTEMPTS = 5;
const LINK_MS = 1000;
const KNOWN: ReadonlySet<number> = new Set([200, 404]);
const HEADERS = { "X-Timeout": "1s" };

interface Write {
  /** `undefined` for a deletion. */
  readonly value: string | undefined;
  readonly startMs: number;
  /** Infinity where nobody was told that it is done. */
  readonly endMs: number;
}

class Wrong extends Error {}

class CacheClients {
  readonly figures = { writes: 0, reads: 0, hits: 0 };
  private readonly cluster: SimCluster;
  private readonly writes = new Map<string, Write[]>(KEYS.map((key) => [key, []]));
  private count = 0;

  constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  private get nodes(): readonly number[] {
    return this.cluster.present.filter((index) => this.cluster.isStarted(index));
  }

  async run(prng: Prng, forMs: number): Promise<void> {
    const untilMs = this.cluster.nowMs + forMs;
    const client = async (own: Prng): Promise<void> => {
      while (this.cluster.nowMs < untilMs) {
        await this.cluster.sleep(own.between(1, 60));
        const [node = 0, key] = [own.pick(this.nodes), own.pick(KEYS)];
        if (own.chance(0.3)) await this.read(node, key);
        else await this.write(node, key, own.chance(0.2));
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, (_, i) => client(prng.fork(`${i}`))));
  }

  private async write(node: number, key: string, isDeletion = false): Promise<string | undefined> {
    const value = isDeletion ? undefined : `${++this.count}`;
    const startMs = this.cluster.nowMs;
    const method = isDeletion ? "DELETE" : "PUT";
    const heard = await this.send(node, key, { method, ...(value && { body: value }) });
    const isDone = heard?.status === 204;
    const endMs = isDone ? this.cluster.nowMs : Infinity;
    this.writes.get(key)!.push({ value, startMs, endMs });
    this.figures.writes++;
    return isDone ? value : undefined;
  }

  private async read(node: number, key: string, attempts = 0): Promise<string | undefined> {
    let heard = await this.send(node, key, {});
    // A link that a fault has cut is given up some seconds later.
    for (let attempt = 0; attempt < attempts && !KNOWN.has(heard?.status ?? 0); attempt++) {
      await this.cluster.sleep(LINK_MS);
      heard = await this.send(node, key, {});
    }
    this.figures.reads++;
    if (heard?.status !== 200) return undefined;
    this.figures.hits++;
    return heard.text;
  }

  private async send(node: number, key: string, sent: object) {
    const lost = this.cluster.sleep(GIVE_UP_MS).then(() => "lost" as const);
    const answer = this.cluster.send(node, `/v1/kv/c/${key}`, { ...sent, headers: HEADERS });
    const heard = await Promise.race([answer, lost]);
    return typeof heard === "string" ? undefined : heard;
  }

  /** The nodes agree about who is there. Throws `Wrong`. */
  async judge(): Promise<void> {
    for (const key of KEYS) for (const node of this.nodes) await this.judgeRead(node, key);
    for (const key of KEYS)
      for (const node of this.nodes) {
        const value = await this.write(node, key);
        if (value === undefined) throw new Wrong(`${key} cannot be written at node ${node}`);
        for (const reader of this.nodes)
          if ((await this.read(reader, key, ATTEMPTS)) !== value)
            throw new Wrong(`${key}, written at node ${node}, is not at node ${reader}`);
      }
  }

  private async judgeRead(node: number, key: string): Promise<void> {
    const writes = this.writes.get(key)!;
    const known = writes.length;
    const value = await this.read(node, key, ATTEMPTS);
    const shown = writes.find((write) => write.value === value);
    if (value === undefined || shown === undefined) return;
    const later = writes.slice(0, known).find(({ startMs, endMs }) => {
      return startMs > shown.endMs && endMs < Infinity;
    });
    if (later !== undefined)
      throw new Wrong(`${key} is ${value} at node ${node}, and ${later.value} came after it`);
  }
}

class CacheRun {
  readonly clients: CacheClients;
  readonly told: string[] = [];
  private readonly cluster: SimCluster;
  private readonly prng: Prng;
  private readonly seed: string;

  constructor(seed: string) {
    this.seed = seed;
    this.prng = new Prng(seed);
    this.cluster = new SimCluster(seed, { nodes: this.prng.pick([3, 3, 4, 5]) }).form();
    this.clients = new CacheClients(this.cluster);
  }

  run(): void {
    const sent = { method: "PUT", body: `{"cache":{}}` };
    const made = this.cluster.request(0, "/v1/buckets/c", sent);
    if (made.status !== 200) throw new Wrong(`the cache was not made: ${made.text}`);
    // Not mixed: what a node acknowledges while it is cut off from all others is lost with it.
    const troubles: Readonly<Record<string, () => void>> = {
      crashes: () => this.break(["crash"]),
      pauses: () => this.break(["pause", "sleep"]),
      cuts: () => this.break(["isolate", "partition"]),
      "half cuts": () => this.break(["one way", "bridge", "flap"]),
      "twice away": () => this.twiceAway(),
      "there and back": () => this.thereAndBack(),
      "another ring": () => this.changeRing(),
    };
    for (let i = 0; i < TROUBLES; i++) {
      const name = this.prng.pick(Object.keys(troubles));
      this.told.push(name);
      troubles[name]!();
    }
  }

  private until(promise: Promise<unknown>): void {
    this.cluster.world.runUntil(promise, 10 * WAIT_MS_MAX);
  }

  private busy(): void {
    this.until(this.clients.run(this.prng.fork(`${this.cluster.nowMs}`), TROUBLE_MS));
  }

  private judge(): void {
    this.cluster.world.run(NEWS_MS);
    this.until(this.clients.judge());
  }

  private break(faults: readonly FaultKind[]): void {
    const { cluster } = this;
    const plan = drawPlan(`${this.seed}/${cluster.nowMs}`, {
      ...{ faults, changes: [], clients: 0, counters: 0, durationMs: TROUBLE_MS },
    });
    const nemesis = new Nemesis(cluster, plan);
    const { troubles } = nemesis;
    nemesis.schedule(plan.faults);
    this.busy();
    nemesis.end();
    cluster.heal();
    troubles.bringAllBack();
    this.told.push(...troubles.told);
    cluster.quiesce();
    this.judge();
  }

  /** The node that stands in the second time has done so before, and is asked for what it had then. */
  private twiceAway(): void {
    const { cluster } = this;
    const index = this.prng.pick(cluster.present);
    const { id } = cluster.clusterOf(index).local;
    const others = cluster.present.filter((other) => other !== index);
    for (let time = 0; time < 2; time++) {
      cluster.crash(index);
      if (time === 0) this.busy();
      const isKnown = (): boolean =>
        others.every((other) => !cluster.clusterOf(other).view.isUp(id));
      cluster.waitFor("all know that it is down", isKnown, WAIT_MS_MAX);
      this.judge();
      cluster.restart(index);
      this.busy();
      cluster.quiesce();
      this.judge();
    }
  }

  /** Partitions go to another node, and come back. */
  private thereAndBack(): void {
    const operator = new SimOperator(this.cluster);
    const index = this.prng.pick(this.cluster.present);
    for (const weight of [3, 1]) {
      this.until(Promise.all([operator.reweigh(index, weight), this.clients.run(this.prng, 2000)]));
      this.cluster.quiesce();
      this.judge();
    }
  }

  private changeRing(): void {
    const plan = drawPlan(`${this.seed}/${this.cluster.nowMs}`, {
      ...{
        faults: [],
        changes: ["join", "leave"],
        clients: 0,
        counters: 0,
        durationMs: TROUBLE_MS,
      },
    });
    const changes = new Changes(this.cluster, new Nemesis(this.cluster, plan).troubles);
    const changed = changes.run(plan.changes);
    this.busy();
    changes.end();
    this.until(changed);
    this.cluster.quiesce();
    this.judge();
  }
}

/** What is wrong, "" for nothing. @param tell hears how many calls there were */
export function runCaches(
  seed: number | string,
  tell: (figures: CacheClients["figures"]) => void = () => undefined,
): string {
  const run = new CacheRun(`caches/${seed}`);
  try {
    run.run();
  } catch (thrown) {
    if (!(thrown instanceof Wrong)) throw thrown;
    return `${thrown.message} (${run.told.join("; ")})`;
  }
  tell(run.clients.figures);
  return "";
}

export const NAMED_SCENES: Scenes = {
  caches: (seed) => runCacheScenarios(seed) || runCaches(seed),
};
