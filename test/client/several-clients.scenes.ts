/**
 * The model test with several clients on a healthy cluster. Each client knows only its own node. They race on one key
 * at a time, with every writing method and in every kind of bucket, and lose nothing to each other.
 */
import { utf8 } from "../../src/base/bytes.ts";
import { messageOf } from "../../src/base/errors.ts";
import { type Bucket, type Entry, HutchClient } from "../../src/client/index.ts";
import { isRefused } from "../../src/client/values/errors.ts";
import { simulatedPlatform } from "../support/client-platform.ts";
import { SHOP } from "../support/linked-clusters.ts";
import { GC_DELAY_MS, OutageCluster } from "../support/outage-cluster.ts";
import type { Scenes } from "../planted/scenes.ts";

const KINDS = ["plain", "latest", "sibling", "large", "strong", "cache", SHOP];
const ROUNDS = 3;

type Numbers = Bucket<number>;

/** One key, and a handle of each client in random order. */
interface Race {
  readonly kind: string;
  readonly key: string;
  readonly handles: readonly [Numbers, Numbers, ...Numbers[]];
  readonly run: SeveralClients;
  /** Reads the key with another handle. */
  entry(): Promise<Entry<number>>;
}

function expectSame(found: unknown, wanted: unknown, what: string): void {
  const [a, b] = [JSON.stringify(found), JSON.stringify(wanted)];
  if (a !== b) throw new Error(`${what}: ${a}, want ${b}`);
}

function valuesOf(entry: Entry<number>): (number | undefined)[] {
  return (entry.kind === "siblings" ? entry.siblings : [entry]).map(({ value }) => value);
}

async function countAccepted(writes: readonly Promise<unknown>[]): Promise<number> {
  const refused = (thrown: unknown) => (isRefused(thrown) ? false : Promise.reject(thrown));
  const outcomes = await Promise.all(writes.map((write) => write.then(() => true, refused)));
  return outcomes.filter(Boolean).length;
}

/** An error of the store fails the race. */
const STRICT = {
  onError(thrown: unknown): never {
    throw thrown;
  },
};

type Condition = { readonly context?: string; readonly ifMatch?: string };
type Put = (bucket: Numbers, key: string, value: number, given?: Condition) => Promise<unknown>;

const PUTS: readonly Put[] = [
  (bucket, key, value, given) => bucket.put(key, value, given),
  (bucket, key, value, given) => bucket.upload(key, utf8(`${value}`), given),
  async (bucket, key, value, given) => {
    const [result] = await bucket.batch([{ op: "put", key, value, ...given }]);
    if (result!.kind === "failed") throw result!.error;
  },
];

const RACES: Readonly<Record<string, (race: Race) => Promise<void>>> = {
  async "every update counts"({ key, handles, entry }) {
    await handles[0].put(key, 0);
    const count = await countAccepted(handles.map((each) => each.update(key, (n) => n! + 1)));
    expectSame(valuesOf(await entry()), [count], "the sum");
  },

  async "every increment counts"({ kind, key, handles, entry }) {
    // Such a bucket has no CRDTs.
    if (kind === "latest") return;
    await Promise.all(handles.map((each) => each.patch(key, { increment: 1 })));
    expectSame(valuesOf(await entry()), [handles.length], "the sum");
  },

  async "one compare-and-swap wins"({ key, handles, run }) {
    const { context, etag: ifMatch } = await handles[0].put(key, 0);
    const remove: Put = (bucket, _key, _value, given) => bucket.delete(key, given);
    const writes = handles.map((each) =>
      run.prng.pick([...PUTS, remove])(each, key, 1, { context, ifMatch }),
    );
    expectSame(await countAccepted(writes), 1, "the winners");
  },

  async "added values get keys of their own"({ handles }) {
    const added = await Promise.all(handles.map((each, at) => each.add(at)));
    const values = await Promise.all(added.map(({ key }) => handles[0].get(key)));
    expectSame(values, [...handles.keys()], "the values");
  },

  async "one client gets a lease"({ kind, key, handles }) {
    if (kind !== "strong") return;
    const leases = await Promise.all(handles.map((each) => each.lease(key)));
    for (const lease of leases) await lease?.release();
    expectSame(leases.filter(Boolean).length, 1, "the holders");
  },

  async "initialisers agree"({ key, handles, run, entry }) {
    if (run.prng.chance(0.5)) await handles[0].put(key, -1).then(() => handles[0].delete(key));
    const values = await Promise.all(
      handles.map((each, at) => each.getOrSet(key, () => at, STRICT)),
    );
    expectSame([...new Set(values)], valuesOf(await entry()), "the results");
  },

  async "getOrSet keeps the write of another client"({ key, handles: [a, b], run, entry }) {
    const compute = () =>
      run.prng
        .pick(PUTS)(b, key, 1)
        .then(() => 2);
    const value = await a.getOrSet(key, compute, STRICT);
    expectSame([value, ...valuesOf(await entry())], [1, 1], "the result and the value");
  },

  async "getOrSet keeps a write of its own client"({ key, handles: [a], run, entry }) {
    const wanted = run.prng.chance(0.5) ? 1 : undefined;
    let writing: Promise<unknown> | undefined;
    const compute = (): number => {
      writing = wanted ? run.prng.pick(PUTS)(a, key, wanted) : a.delete(key);
      return 2;
    };
    await a.getOrSet(key, compute, STRICT);
    await writing;
    expectSame(valuesOf(await entry()), [wanted], "the value");
  },

  async "getOrSet keeps siblings"({ kind, key, handles: [a, b], entry }) {
    if (kind === "strong" || kind === "cache") return;
    const { context } = await a.put(key, 0);
    await Promise.all([a.put(key, 1, { context }), b.put(key, 2, { context })]);
    const before = valuesOf(await entry());
    expectSame(await a.getOrSet(key, () => 3, STRICT), before[0], "the result");
    expectSame(valuesOf(await entry()), before, "the values");
  },

  async "a touch holds beside updates"({ key, handles: [a, ...others], run, entry }) {
    const touch = async (hours: number): Promise<void> => {
      await run.cluster.sleep(run.prng.between(0, 8));
      const ttl = `${hours}h`;
      await (run.prng.chance(0.5) ? a.touch(key, { ttl }) : a.get(key, { touch: ttl }));
    };
    await a.put(key, 0, { ttl: "1m" });
    for (let hours = 1; hours <= 32; hours *= 2) {
      const updates = others.slice(0, 2).map((each) => each.update(key, (n) => n! + 1));
      await Promise.all([touch(hours), countAccepted(updates)]);
      const after = await entry();
      const endMs = after.kind === "value" ? Date.parse(after.expiresAt!) : NaN;
      const leftMs = endMs - run.cluster.machines[0]!.clock.wallMs();
      expectSame(Math.round(leftMs / 3_600_000), hours, "the hours that are left");
    }
  },

  async "an expiry is no other writer"({ kind, key, handles: [a, b], run, entry }) {
    await a.get(key);
    const { context } = await a.put(key, 1, { ttl: 1 });
    await run.cluster.sleep(3000);
    expectSame(await b.get(key), undefined, "the expired value");
    await a.put(key, 2, kind === "sibling" ? { context } : {});
    expectSame(valuesOf(await entry()), [2], "the value");
  },

  async "a collected tombstone is no other writer"({ kind, key, handles: [a], run, entry }) {
    if (kind !== "strong" || !key.startsWith("0/")) return;
    // A value tells the handle that its bucket is no cache.
    await a.get((await a.add(0)).key);
    await a.get(key);
    await a.put(key, 1, { ttl: 1 });
    await run.cluster.sleep(3 * GC_DELAY_MS);
    await a.put(key, 2);
    expectSame(valuesOf(await entry()), [2], "the value");
  },

  async "an explicit condition decides"({ kind, key, handles: [a, b], run, entry }) {
    // A put without a context replaces nothing there.
    if (kind === "sibling") return;
    await a.get(key);
    const { etag } = await b.put(key, 1);
    await a.put(key, 2, { ifMatch: run.prng.pick([etag, "*"]) });
    await b.delete(key);
    await a.put(key, 3, { ifNoneMatch: "*" });
    await a.put(key, 5, { ifMatch: (await b.put(key, 4)).etag });
    expectSame(await countAccepted([a.put(key, 6, { ifMatch: etag })]), 0, "the stale writes");
    expectSame(valuesOf(await entry()), [5], "the value");
  },

  async "a deletion by prefix outlasts getOrSet"({ kind, key, handles: [a], entry }) {
    // A cache has no listing, and a node runs only a few deletions at once.
    if (kind === "cache" || !key.startsWith("0/")) return;
    const compute = async () => (await (await a.deletePrefix(key)).done()).deleted;
    await a.getOrSet(key, compute, STRICT);
    expectSame(valuesOf(await entry()), [undefined], "the value");
  },
};

class SeveralClients extends OutageCluster {
  /** By node. */
  readonly clients: readonly HutchClient[];

  constructor(seed: number) {
    super("several clients", 3 + (seed % 2), { seed, isLinked: true });
    this.makeBucket("sibling", { blindPut: "sibling" });
    this.makeBucket("cache", { cache: { bytesMax: "4MiB" } });
    this.cluster.quiesce();
    const platform = simulatedPlatform(this.cluster, this.prng, (url, init) =>
      this.#send(url, init),
    );
    this.clients = this.cluster.present.map((node) => {
      const urls = [`http://localhost:${node + 1}`];
      return new HutchClient({
        urls,
        coalesce: this.prng.chance(0.5),
        timeoutMs: 60_000,
        platform,
      });
    });
  }

  /** Returns what is wrong in each race that has failed. */
  runRaces(): string[] {
    const wrong: string[] = [];
    for (const [name, race] of Object.entries(RACES)) {
      const inBucket = async (kind: string): Promise<void> => {
        try {
          for (let round = 0; round < ROUNDS; round++)
            await race(this.#raceOn(kind, `${round}/${name}`));
        } catch (thrown) {
          wrong.push(`${name}, in ${kind}: ${messageOf(thrown)}`);
        }
      };
      this.cluster.world.runUntil(Promise.all(KINDS.map(inBucket)));
    }
    return wrong;
  }

  #raceOn(kind: string, key: string): Race {
    const all = this.clients.map((client) => client.bucket<number>(kind));
    const [a, b] = [0, 1].map(() => all.splice(this.prng.below(all.length), 1)[0]);
    const entry = () => this.prng.pick(this.clients).bucket<number>(kind).getEntry(key);
    return { kind, key, handles: [a!, b!, ...all], run: this, entry };
  }

  async #send(url: string, { method, headers, body }: RequestInit): Promise<Response> {
    const { port, pathname, search } = new URL(url);
    await this.cluster.sleep(this.prng.between(0, 2));
    const init = { method, headers, body } as RequestInit;
    const heard = await this.cluster.send(Number(port) - 1, pathname + search, init);
    if (typeof heard === "string") throw new Error(heard);
    return new Response(heard.text || null, heard);
  }
}

/** Returns what is wrong, or "". */
export function runSeveralClients(seed: number): string {
  return new SeveralClients(seed).runRaces().join("; ");
}

export const NAMED_SCENES: Scenes = {
  "several clients": (seed) => runSeveralClients(seed),
};
