/**
 * Clients at both of two linked clusters read, write and delete the same keys, each write with the context of what it has read, while the line between
 * them is cut, nodes die, and deletions are collected. When all is calm again:
 *
 *   - both clusters have the same, at every owner
 *   - whatever was acknowledged is there, unless something that was written later had seen it
 *   - whatever an acknowledged write or deletion had seen is nowhere
 */
import { Prng } from "../../../src/base/prng.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KEYS = 12;
/** All that is under way ends within this time, and deletions are forgotten. */
const CALM_MS = 20_000;
/** Then clients leave the keys that they have, for others. */
const EPOCH_MS = 15_000;
const CLIENTS = 2;
const SIBLINGS_TYPE = "application/vnd.hutch.siblings+json";
/** The least that the relation of gc-delay allows, and a line that forgets quickly. */
const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  repairIntervalMs: "5s",
  linkTimeoutMs: "1s",
  linkCheckMs: "1s",
};

export interface LinkedRunOptions {
  readonly runMs?: number;
  readonly clusters?: readonly string[];
}

/** What is known of one key. */
class KeyStory {
  readonly acknowledged = new Set<string>();
  /** Something acknowledged has seen them. */
  readonly replaced = new Set<string>();
  /** Something has seen them of which nobody knows whether it was written. */
  readonly doubtful = new Set<string>();
}

/** What is wrong, "" for nothing. */
export function runLinked(seed: number, options: LinkedRunOptions = {}): string {
  return new LinkedRun(seed, options).run();
}

/**
 * The clusters are linked when the one has keys, which the other gets. It hears of their deletion long after `gc-delay`, and has them until then.
 * They must not come back.
 */
export function linkedLate(seed: number): string {
  const all = new LinkedClusters(`late/${seed}`, ["eu", "us"], FLAGS);
  const { world, sides } = all;
  const [eu, us] = sides as [SimCluster, SimCluster];
  const keys = Array.from({ length: KEYS }, (_, number) => `k${number}`);
  for (const key of keys) all.put(eu, key, "old");
  world.run(CALM_MS);
  all.link();
  world.run(CALM_MS);
  const missing = keys.filter((key) => all.get(us, key).text !== "old");
  if (missing.length > 0) return `${missing.join()} did not come to the other cluster`;
  const heal = all.cut();
  for (const key of keys) all.delete(eu, key, all.get(eu, key).headers.get("X-Causal-Context")!);
  world.run(CALM_MS);
  heal();
  world.run(CALM_MS);
  const back = keys.filter((key) => sides.some((side) => all.get(side, key).status !== 404));
  return back.length === 0 ? "" : `${back.join()} are deleted, and there`;
}

class LinkedRun {
  readonly #all: LinkedClusters;
  readonly #prng: Prng;
  readonly #stories = new Map<string, KeyStory>();
  readonly #runMs: number;
  #isOver = false;
  #value = 0;

  constructor(seed: number, { runMs = 60_000, clusters = ["eu", "us"] }: LinkedRunOptions) {
    this.#all = new LinkedClusters(`linked/${seed}`, clusters, FLAGS);
    this.#prng = new Prng(`linked/${seed}`);
    this.#runMs = runMs;
  }

  #storyOf(key: string): KeyStory {
    const story = this.#stories.get(key) ?? new KeyStory();
    this.#stories.set(key, story);
    return story;
  }

  run(): string {
    const { world, sides } = this.#all;
    // Two who know of nothing yet must not replace each other.
    this.#all.link({ blindPut: "sibling" });
    const clients = sides.flatMap((side) =>
      Array.from({ length: CLIENTS }, (_, at) =>
        this.#client(side, this.#prng.fork(`${side.seed} ${at}`)),
      ),
    );
    const others = sides.map((side) =>
      this.#forgetOthers(side, this.#prng.fork(`${side.seed} others`)),
    );
    const faults = this.#breakThings();
    world.runUntil(faults);
    this.#isOver = true;
    world.runUntil(Promise.all([...clients, ...others]));
    for (const side of sides) {
      side.heal();
      for (const index of side.present) if (!side.isUp(index)) side.restart(index);
    }
    for (const side of sides) side.quiesce();
    for (const side of sides) this.#all.waitFor(side, ["up"]);
    world.run(CALM_MS);
    return this.#judge();
  }

  async #client(side: SimCluster, prng: Prng): Promise<void> {
    while (!this.#isOver) {
      await side.sleep(prng.between(5, 400));
      const key = `k${Math.floor(side.nowMs / EPOCH_MS)}.${prng.below(KEYS)}`;
      const path = `/v1/kv/${SHOP}/${key}`;
      const headers = { Accept: SIBLINGS_TYPE };
      const read = await side.send(prng.pick(side.present), path, { headers });
      if (typeof read === "string" || (read.status !== 200 && read.status !== 404)) continue;
      const context = read.headers.get("X-Causal-Context") ?? "";
      const seen = read.status === 200 ? valuesIn(read.text) : [];
      const isDelete = seen.length > 0 && prng.chance(0.4);
      const value = `${side.names[0]}.${this.#value++}`;
      const level = prng.chance(0.2) ? "EACH_QUORUM" : "QUORUM";
      const sent = { "X-Consistency": level, "X-Causal-Context": context, "X-Timeout": "1500ms" };
      const init = isDelete
        ? { method: "DELETE", headers: sent }
        : { method: "PUT", headers: sent, body: value };
      const heard = await side.send(prng.pick(side.present), path, init);
      const story = this.#storyOf(key);
      const status = typeof heard === "string" ? (heard === "refused" ? 503 : 504) : heard.status;
      if (status === 204) {
        if (!isDelete) story.acknowledged.add(value);
        for (const each of seen) story.replaced.add(each);
      } else if (status === 504) for (const each of seen) story.doubtful.add(each);
    }
  }

  /** Deletions of a bucket that is not linked are forgotten, and the floors of all partitions rise. */
  async #forgetOthers(side: SimCluster, prng: Prng): Promise<void> {
    while (!this.#isOver) {
      await side.sleep(100);
      const path = `/v1/kv/own/${prng.below(200)}`;
      const headers = { "X-Timeout": "500ms" };
      await side.send(prng.pick(side.present), path, { method: "PUT", headers, body: "x" });
      await side.send(prng.pick(side.present), path, { method: "DELETE", headers });
    }
  }

  async #breakThings(): Promise<void> {
    const prng = this.#prng.fork("faults");
    const [first] = this.#all.sides as [SimCluster];
    const endMs = first.nowMs + this.#runMs;
    while (first.nowMs < endMs) {
      await first.sleep(prng.between(500, 4000));
      const side = prng.pick(this.#all.sides);
      const other = prng.pick(this.#all.sides.filter((each) => each !== side));
      const index = prng.pick(side.present);
      const kind = prng.below(6);
      if (kind === 0) await this.#cut(side, other, prng.between(200, 20_000));
      else if (kind === 1) await this.#cutOneWay(side, other, prng.between(200, 10_000));
      else if (kind === 5) await this.#loseQuorum(side, prng);
      else if (kind <= 3 && side.isStarted(index)) {
        if (kind === 2) side.crash(index);
        else side.powerLoss(index);
        await first.sleep(prng.between(200, 5000));
        side.restart(index);
      } else await first.sleep(3000);
    }
  }

  /** The line is there, and what comes over it cannot be taken. */
  async #loseQuorum(side: SimCluster, prng: Prng): Promise<void> {
    const lost = side.present.filter((index) => side.isStarted(index)).slice(1);
    for (const index of lost) side.crash(index);
    await side.sleep(prng.between(1000, 8000));
    for (const index of lost) side.restart(index);
  }

  async #cut(side: SimCluster, other: SimCluster, forMs: number): Promise<void> {
    const heal = this.#all.cut(side, other);
    await side.sleep(forMs);
    heal();
  }

  async #cutOneWay(side: SimCluster, other: SimCluster, forMs: number): Promise<void> {
    const { network } = this.#all.world;
    const heals = side.names.flatMap((from) => other.names.map((to) => network.block(from, to)));
    await side.sleep(forMs);
    for (const heal of heals) heal();
  }

  #judge(): string {
    for (const [key, { acknowledged, replaced, doubtful }] of this.#stories) {
      const hashes = this.#all.sides.map((side) => side.stateOf(0, SHOP, key).join());
      const isCollecting = hashes.some((hash) => /(^|,)(,|$)/.test(hash));
      if (new Set(hashes.flatMap((hash) => hash.split(","))).size > 1 && !isCollecting)
        return `${key} is not the same everywhere: ${hashes.join(" | ")}`;
      for (const side of this.#all.sides)
        for (const index of side.present) {
          const headers = { Accept: SIBLINGS_TYPE };
          const { status, text } = side.request(index, `/v1/kv/${SHOP}/${key}`, { headers });
          const shown = status === 200 ? valuesIn(text) : [];
          const back = shown.find((value) => replaced.has(value));
          if (back !== undefined) return `${key}: ${back} is back at ${side.names[index]}`;
          const lost = [...acknowledged].find(
            (value) => !replaced.has(value) && !doubtful.has(value) && !shown.includes(value),
          );
          if (lost !== undefined)
            return `${key}: ${lost} is lost at ${side.names[index]}, which has ${shown.join() || status}`;
        }
    }
    return "";
  }
}

interface Envelope {
  readonly siblings: readonly { readonly value?: string; readonly deleted?: boolean }[];
}

function valuesIn(text: string): string[] {
  const { siblings } = JSON.parse(text) as Envelope;
  return siblings.flatMap(({ value, deleted }) =>
    deleted === true || value === undefined ? [] : [value],
  );
}

export const NAMED_SCENES: Scenes = {
  linked: (seed) => linkedLate(seed) || runLinked(seed),
};
