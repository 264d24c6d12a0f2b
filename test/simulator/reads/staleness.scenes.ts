/**
 * Checks reads with bounded staleness, sent to nodes directly and through the real client, under network partitions,
 * pauses, sleep and clock steps.
 *
 * One writer increments counters, so every quorum read returns at least the number of increments that were acknowledged
 * before it began. A read with a bound therefore has to return at least:
 *
 *   the bound      the increments that were acknowledged its bound before it began
 *   own writes     those that were acknowledged up to the last one through the same client or node
 *
 * A value with a TTL must not be returned by a read that begins after its expiry.
 */
import { HutchError, messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { HutchClient, type Platform } from "../../../src/client/index.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NODES = 4;
const BUCKETS = ["plain", "strong"];
const BOUNDS_MS = [50, 200, 1000];
const RUN_MS = 8000;
/** Wall clocks show whole milliseconds. */
const CLOCK_MS = 1;
const JSON_TYPE = { "Content-Type": "application/json" };

/** A node, or a client with a cache of its own. A request without a result gives `undefined`. */
interface Route {
  readonly name: string;
  read(bucket: string, key: string, boundMs: number): Promise<number | undefined>;
  increment(bucket: string): Promise<boolean>;
  /** By bucket, the number of increments up to the last one through this route. */
  readonly own: Map<string, number>;
}

/** An application's machine, which can sleep and whose wall clock can step. */
class Machine {
  sleptMs = 0;
  steppedMs = 0;
  wakesAtMs = 0;
}

/** Returns what is wrong, or "". */
export function runStaleness(seed: number): string {
  return new StalenessRun(seed).run();
}

class StalenessRun {
  readonly cluster: SimCluster;
  readonly prng: Prng;
  readonly machine = new Machine();
  readonly routes: Route[];
  /** By bucket, the times of the acknowledgements. */
  readonly acknowledged = new Map(BUCKETS.map((bucket) => [bucket, [] as number[]]));
  readonly counts = { reads: 0, stale: 0 };
  wrong = "";
  endMs = 0;

  constructor(seed: number) {
    // Each node judges expiry by its own clock, so the clocks begin equal.
    const clocks = Array.from({ length: NODES }, () => ({ offsetMs: 0, driftPpm: 0 }));
    this.cluster = new SimCluster(`staleness/${seed}`, { nodes: NODES, clocks }).form();
    this.prng = new Prng(`staleness/${seed}`);
    const nodes = Array.from({ length: NODES }, (_, index) => this.nodeRoute(index));
    this.routes = [...nodes, this.clientRoute()];
  }

  run(): string {
    const { cluster } = this;
    const properties = { plain: { strict: true }, strong: { strong: true } };
    for (const [name, own] of Object.entries(properties)) {
      const init = { method: "PUT", headers: JSON_TYPE, body: JSON.stringify(own) };
      const { status, text } = cluster.request(0, `/v1/buckets/${name}`, init);
      if (status !== 200) return `bucket ${name}: ${text}`;
    }
    cluster.world.run(1000);
    // Replies take long enough for writes to end during a read.
    for (const from of cluster.names)
      for (const to of cluster.names)
        if (from !== to)
          cluster.world.network.path(from, to).faults = { delayMs: this.prng.pick([1, 1, 30]) };
    this.together(BUCKETS.map((bucket) => this.expire(bucket)));
    this.endMs = cluster.nowMs + RUN_MS;
    const readers = this.routes.flatMap((route) =>
      BUCKETS.map((bucket) => [route, bucket] as const),
    );
    this.together([
      this.disturb(),
      ...BUCKETS.map((bucket) => this.write(bucket)),
      ...[...readers, ...readers].map(([route, bucket]) => this.read(route, bucket)),
    ]);
    const { reads, stale } = this.counts;
    return this.wrong || (stale > 0 ? "" : `none of ${reads} reads was stale`);
  }

  together(works: readonly Promise<void>[]): void {
    const all = Promise.all(works).catch((thrown) => void (this.wrong ||= messageOf(thrown)));
    this.cluster.world.runUntil(all);
  }

  get isOn(): boolean {
    return this.wrong === "" && this.cluster.nowMs < this.endMs;
  }

  /** Runs before the faults, because a wrong clock delays the expiry for every read. */
  async expire(bucket: string): Promise<void> {
    const { cluster } = this;
    await cluster.send(0, `/v1/kv/${bucket}/brief?ttl=1s`, { method: "PUT", body: "1" });
    const expiredMs = cluster.nowMs + 1000 + CLOCK_MS;
    const follow = async (route: Route): Promise<void> => {
      let wasSeen = false;
      while (cluster.nowMs < expiredMs + 300) {
        const startMs = cluster.nowMs;
        const isThere = (await route.read(bucket, "brief", 10_000)) === 1;
        wasSeen ||= isThere;
        if (isThere && startMs > expiredMs)
          this.wrong ||= `${route.name} returned a value of ${bucket} at ${startMs}, which expired by ${expiredMs}`;
        await cluster.sleep(this.prng.between(20, 80));
      }
      if (!wasSeen) this.wrong ||= `${route.name} never returned the value of ${bucket}`;
    };
    await Promise.all(this.routes.map(follow));
  }

  async write(bucket: string): Promise<void> {
    const times = this.acknowledged.get(bucket)!;
    while (this.isOn) {
      const route = this.prng.pick(this.routes);
      if (await route.increment(bucket)) route.own.set(bucket, times.push(this.cluster.nowMs));
      await this.cluster.sleep(this.prng.between(0, 100));
    }
  }

  async read(route: Route, bucket: string): Promise<void> {
    const { cluster, prng, machine } = this;
    const times = this.acknowledged.get(bucket)!;
    while (this.isOn) {
      await cluster.sleep(prng.between(0, 40));
      if (route.name === "the client" && cluster.nowMs < machine.wakesAtMs) continue;
      const [boundMs, startMs, latest] = [prng.pick(BOUNDS_MS), cluster.nowMs, times.length];
      const least = times.filter((atMs) => atMs < startMs - boundMs - CLOCK_MS).length;
      const own = route.own.get(bucket) ?? 0;
      const count = await route.read(bucket, "count", boundMs);
      if (count === undefined) continue;
      this.counts.reads++;
      if (count < latest) this.counts.stale++;
      const told = `${route.name} read ${count} of ${bucket} at ${startMs} with a bound of ${boundMs} ms`;
      if (count < least)
        this.wrong ||= `${told}, but ${count + 1} was acknowledged at ${times[count]}`;
      if (count < own) this.wrong ||= `${told}, after it had written ${own}`;
    }
  }

  /** A step back during sleep would hide the sleep from both clocks, so each fault ends before the next. */
  async disturb(): Promise<void> {
    const { cluster, prng, machine } = this;
    while (this.isOn) {
      const index = prng.below(NODES);
      const node = cluster.machines[index]!;
      const forMs = prng.between(300, 1200);
      const stepMs = prng.pick([-3000, 3000]);
      const faults = [
        () => cluster.after(forMs, cluster.cutOff([index])),
        () => node.pause(forMs),
        () => node.sleep(forMs),
        () => node.clock.step(stepMs),
        () => void (machine.steppedMs += stepMs),
        () => {
          machine.wakesAtMs = cluster.nowMs + forMs;
          machine.sleptMs += forMs;
        },
      ];
      const fault = prng.below(faults.length);
      faults[fault]!();
      // The caches must not hold results from before a step back when the next fault is sleep.
      await cluster.sleep(stepMs < 0 && (fault === 3 || fault === 4) ? 1100 : forMs + 50);
    }
  }

  nodeRoute(index: number): Route {
    const { cluster, prng } = this;
    return {
      name: cluster.names[index]!,
      own: new Map(),
      async read(bucket, key, boundMs) {
        const path = `/v1/kv/${bucket}/${key}`;
        const heard = await (prng.chance(0.5)
          ? cluster.send(index, `${path}?max-staleness=${boundMs}ms`)
          : cluster.send(index, path, { headers: { "X-Max-Staleness": `${boundMs}ms` } }));
        if (typeof heard === "string") return undefined;
        return heard.status === 200 ? Number(heard.text) : heard.status === 404 ? 0 : undefined;
      },
      async increment(bucket) {
        const init = { method: "PATCH", headers: JSON_TYPE, body: '{"increment":1}' };
        const heard = await cluster.send(index, `/v1/kv/${bucket}/count`, init);
        return typeof heard !== "string" && heard.status === 200;
      },
    };
  }

  clientRoute(): Route {
    const urls = this.cluster.names.map((_, index) => `http://localhost:${index + 1}`);
    const client = new HutchClient({ urls, routing: "any", platform: this.platform() });
    const failed = (thrown: unknown): undefined => {
      if (!(thrown instanceof HutchError)) throw thrown;
      return undefined;
    };
    return {
      name: "the client",
      own: new Map(),
      read: (bucket, key, maxStalenessMs) =>
        client
          .bucket<number>(bucket)
          .get(key, { maxStalenessMs })
          .then((count) => count ?? 0, failed),
      increment: async (bucket) =>
        (await client.bucket(bucket).patch("count", { increment: 1 }).catch(failed)) !== undefined,
    };
  }

  platform(): Platform {
    const { cluster, prng, machine } = this;
    let keyCount = 0;
    return {
      async send(url, { method, headers, body }) {
        const { port, pathname } = new URL(url);
        const heard = await cluster.send(Number(port) - 1, pathname, {
          method,
          headers,
          body,
        } as RequestInit);
        await cluster.sleep(prng.pick([0, 0, 60]) + Math.max(0, machine.wakesAtMs - cluster.nowMs));
        if (typeof heard === "string") throw new Error(heard);
        return new Response(heard.text || null, heard);
      },
      nowMs: () => Math.max(cluster.nowMs, machine.wakesAtMs) - machine.sleptMs,
      wallMs: () => Math.floor(cluster.nowMs + machine.steppedMs),
      random: () => prng.below(1000) / 1000,
      alarm(ms, ring) {
        let isSet = true;
        cluster.after(ms, () => isSet && ring());
        return () => void (isSet = false);
      },
      newIdempotencyKey: () => `key-${++keyCount}`,
    };
  }
}

export const NAMED_SCENES: Scenes = {
  staleness: (seed) => runStaleness(seed),
};
