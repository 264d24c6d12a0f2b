/**
 * Commands of Redis through any node, while nodes die, stand still and are cut off. Invariants:
 *
 *   - no two acknowledged counts are the same
 *   - the count at rest has every acknowledged one, and of those without an answer at most one each
 *   - of those that create a key with NX one is told that it did, and the key keeps its value
 */
import { expect, test } from "bun:test";
import { rejectLater } from "../../../src/base/concurrency/waiter.ts";
import { Prng } from "../../../src/base/prng.ts";
import { PeerError } from "../../../src/cluster/peers/peer-messages.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { withOrdinary, formed } from "../../support/sim-requests.ts";

const CLIENTS = 6;
const DURATION_MS = 8000;
const GIVE_UP_MS = 5000;

const increment = { method: "POST", body: '["INCR","k"]' };
/** These run together. */
const PIPELINED = 5;
const increments = { method: "POST", body: JSON.stringify(Array(PIPELINED).fill(["INCR", "k"])) };

class Counted {
  readonly acknowledged: number[] = [];
  doubts = 0;

  async countMany(cluster: SimCluster, prng: Prng, untilMs: number): Promise<void> {
    while (cluster.nowMs < untilMs) {
      await cluster.sleep(prng.between(1, 80));
      const sent = cluster.send(prng.pick(cluster.present), "/redis/app/pipeline", increments);
      const heard = await Promise.race([sent, cluster.sleep(GIVE_UP_MS).then(() => "lost")]);
      if (heard === "refused") continue;
      const answers =
        typeof heard === "string" || heard.status !== 200 ? [] : JSON.parse(heard.text);
      const counts = answers.flatMap(({ result }) => result ?? []);
      this.acknowledged.push(...counts);
      this.doubts += PIPELINED - counts.length;
      // Nobody else comes in between.
      if (counts.length > 0) expect(counts).toEqual(answers.map((_, i) => counts[0] + i));
    }
  }

  async count(cluster: SimCluster, prng: Prng, untilMs: number): Promise<void> {
    while (cluster.nowMs < untilMs) {
      await cluster.sleep(prng.between(1, 80));
      const sent = cluster.send(prng.pick(cluster.present), "/redis/app", increment);
      const heard = await Promise.race([sent, cluster.sleep(GIVE_UP_MS).then(() => "lost")]);
      if (heard === "refused") continue;
      if (typeof heard === "string" || heard.status === 504) this.doubts++;
      else if (heard.status === 200) this.acknowledged.push(JSON.parse(heard.text).result);
      else expect([heard.status, heard.text]).toEqual([503, expect.any(String)]);
    }
  }
}

/** One thing at a time that goes wrong, and a while without. */
async function trouble(cluster: SimCluster, prng: Prng, untilMs: number): Promise<void> {
  const { network } = cluster.world;
  while (cluster.nowMs < untilMs) {
    await cluster.sleep(prng.between(200, 1500));
    const node = prng.pick(cluster.present);
    const forMs = prng.between(100, 2500);
    const kind = prng.below(4);
    if (kind === 0) cluster.machines[node]!.pause(forMs);
    else if (kind === 1) {
      const alone = cluster.names[node]!;
      const heal = network.partition(
        [alone],
        cluster.names.filter((name) => name !== alone),
      );
      await cluster.sleep(forMs);
      heal();
    } else {
      if (kind === 2) cluster.crash(node);
      else cluster.powerLoss(node);
      await cluster.sleep(forMs);
      cluster.restart(node);
    }
    await cluster.sleep(1500);
  }
}

function run(seed: number | string, way: "count" | "countMany" = "count"): void {
  const cluster = withOrdinary(formed(`commands ${seed}`, { nodes: 5 }), "app");
  const prng = new Prng(`commands ${seed}`);
  const counted = new Counted();
  const untilMs = cluster.nowMs + DURATION_MS;
  const clients = Array.from({ length: CLIENTS }, (_, i) =>
    counted[way](cluster, prng.fork(`${i}`), untilMs),
  );
  cluster.world.runUntil(
    Promise.all([...clients, trouble(cluster, prng.fork("trouble"), untilMs)]),
  );
  cluster.heal();
  cluster.quiesce();
  const { acknowledged, doubts } = counted;
  expect(acknowledged.length).toBeGreaterThan(100);
  expect(new Set(acknowledged).size).toBe(acknowledged.length);
  for (const node of cluster.present) {
    const { text } = cluster.request(node, "/redis/app/get/k");
    const count = Number(JSON.parse(text).result);
    expect(count).toBeGreaterThanOrEqual(acknowledged.length);
    expect(count).toBeLessThanOrEqual(acknowledged.length + doubts);
  }
}

// Both break where no quorum is read before a command runs, and the other owners take what has not seen all of theirs.
test.each([2, 3])("counts are exact through all of it (seed %i)", (seed) => run(seed));

test.each([4, 5])("so are those of pipelines (seed %i)", (seed) => run(seed, "countMany"));

test("of all that create a key one wins, and its value stays", () => {
  const cluster = withOrdinary(formed("creators", { nodes: 5 }), "app");
  const prng = new Prng("creators");
  const untilMs = cluster.nowMs + DURATION_MS;
  const winners = new Map();
  const create = async (name: string, own: Prng): Promise<void> => {
    while (cluster.nowMs < untilMs) {
      // All come to the same key at about the same time.
      const key = `lock${Math.floor(cluster.nowMs / 40)}`;
      const body = JSON.stringify(["SET", key, name, "NX"]);
      const sent = cluster.send(own.pick(cluster.present), "/redis/app", { method: "POST", body });
      const heard = await Promise.race([sent, cluster.sleep(GIVE_UP_MS).then(() => "lost")]);
      if (typeof heard !== "string" && heard.text.includes('"OK"')) {
        expect(winners.get(key)).toBeUndefined();
        winners.set(key, name);
      }
      await cluster.sleep(own.between(1, 20));
    }
  };
  const creators = Array.from({ length: CLIENTS }, (_, i) => create(`c${i}`, prng.fork(`${i}`)));
  const all = [...creators, trouble(cluster, prng.fork("trouble"), untilMs)];
  cluster.world.runUntil(Promise.all(all));
  cluster.heal();
  cluster.quiesce();
  expect(winners.size).toBeGreaterThan(50);
  for (const [key, name] of winners) {
    const { text } = cluster.request(cluster.present[0]!, `/redis/app/get/${key}`);
    expect([key, JSON.parse(text).result]).toEqual([key, name]);
  }
});

/** Each node counts on one key, whose first owner is in trouble that gossip does not notice. Seed 2 found a second minter. */
function countBesideTrouble(seed: number, strong: boolean, trouble: "link" | "slow") {
  const cluster = formed(`one link ${seed}`, {
    nodes: 3,
    flags: strong ? { gcDelayMs: "1h" } : {},
  });
  const body = JSON.stringify({ strong });
  expect(cluster.request(0, "/v1/buckets/app", { method: "PUT", body }).status).toBeLessThan(300);
  const [first, ...others] = cluster.ownersOf("app", "k") as [number, number, number];
  const { names, world } = cluster;
  if (trouble === "slow") cluster.machines[first]!.slowDown(12);
  else world.network.partition([names[first]!], [names[others[seed % 2]!]!]);
  const counted = new Counted();
  const prng = new Prng(`one link ${seed}`);
  const untilMs = cluster.nowMs + DURATION_MS;
  const clients = Array.from({ length: CLIENTS }, (_, i) =>
    counted.count(cluster, prng.fork(`${i}`), untilMs),
  );
  world.runUntil(Promise.all(clients));
  return counted.acknowledged;
}

for (const strong of [false, true])
  for (const trouble of ["link", "slow"] as const)
    test.each([1, 2])(
      `no count comes twice (strong: ${strong}, trouble: ${trouble}, seed %i)`,
      (seed) => {
        const counts = countBesideTrouble(seed, strong, trouble);
        expect(counts.length).toBeGreaterThan(20);
        expect(new Set(counts).size).toBe(counts.length);
      },
    );

test.each([{ strong: false }, { strong: true }, { cache: { bytesMax: "1MiB" } }])(
  "a command waits for a link that is reopened soon: %j",
  (properties) => {
    const { cluster, count, refuseFor } = besideRefusingLinks(properties);
    for (const node of cluster.present) {
      refuseFor(node, 300);
      expect(count(node)).toEqual({ result: node + 1 });
    }
  },
);

test("a command whose link stays broken fails in time for a retry on another node", () => {
  const { cluster, count, refuseFor } = besideRefusingLinks({ strong: false });
  const [, second, third] = cluster.ownersOf("app", "k");
  refuseFor(second, 60_000);
  const startMs = cluster.nowMs;
  expect(count(second).error).toContain("has the key and is up, but this node cannot reach it");
  expect(cluster.nowMs - startMs).toBeLessThan(1100);
  expect(count(third)).toEqual({ result: 1 });
});

/** The link to the key's first replica refuses calls, as it does in a backoff or with an open circuit breaker. */
function besideRefusingLinks(properties: object) {
  const cluster = formed("refusing links", { flags: { gcDelayMs: "1h" } });
  cluster.request(0, "/v1/buckets/app", { method: "PUT", body: JSON.stringify(properties) });
  cluster.world.run(1000);
  const first = cluster.clusterOf(cluster.ownersOf("app", "k")[0]).local.id;
  const refuseFor = (node: number, ms: number) => {
    const { peers } = cluster.clusterOf(node).local;
    const send = peers.send.bind(peers);
    const untilMs = cluster.nowMs + ms;
    peers.send = (target, request, timeoutMs, priority, waiter) =>
      target === first && cluster.nowMs < untilMs
        ? rejectLater(waiter, new PeerError("not-sent", "unreachable", target))
        : send(target, request, timeoutMs, priority, waiter);
  };
  const count = (node: number) => JSON.parse(cluster.request(node, "/redis/app", increment).text);
  return { cluster, count, refuseFor };
}
