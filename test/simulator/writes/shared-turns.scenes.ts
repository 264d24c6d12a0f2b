/** Several writes of one key in one turn, beside those of other keys: local, forwarded, and as merges. */
import { expect } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { STEADY_AFTER_MS } from "../../../src/cluster/local/node/steadiness.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { differencesIn } from "../../../src/simulator/contents.ts";
import { type Call, HeldTurns, putOf, statusesOf } from "../../support/held-turns.ts";
import { firstFailure } from "../../support/first-failure.ts";
import { TURN_SCENARIOS } from "./shared-turns-scenarios.ts";
import type { Scenes } from "../../planted/scenes.ts";

/** Around the limits of the short reply and of a shared batch. */
const SIZES = [8, 8, 8, 100, 1023, 1024, 2000, 4096, 4097, 6000];

/** The writes of one key. */
interface Burst {
  readonly calls: readonly Call[];
  /** Checks the responses, and returns the values that the key must have. */
  outcome(answers: readonly Answer[]): readonly string[];
}
type Draw = (key: string, values: readonly string[], cluster: HeldTurns) => Burst;

const allStored = (calls: readonly Call[], left: readonly string[]): Burst => ({
  calls,
  outcome(answers) {
    expect(statusesOf(answers)).toEqual(calls.map(() => 204));
    return left;
  },
});

const overwrites: Draw = (key, values) =>
  allStored(
    values.map((value) => putOf(key, value, {}, "plain")),
    values.slice(-1),
  );

const deletedLast: Draw = (key, values, cluster) =>
  allStored(
    [...overwrites(key, values, cluster).calls, { path: `/v1/kv/plain/${key}`, method: "DELETE" }],
    [],
  );

const siblings: Draw = (key, values) =>
  allStored(
    values.map((value) => putOf(key, value)),
    values,
  );

/** The deletion removes only the value that it has read. */
const deletedAmongSiblings: Draw = (key, values, cluster) => {
  const context = cluster.call(0, putOf(key, "old")).headers.get("X-Causal-Context")!;
  const deletion = {
    path: `/v1/kv/b/${key}`,
    method: "DELETE",
    headers: { "X-Causal-Context": context },
  };
  return allStored(siblings(key, values, cluster).calls.toSpliced(1, 0, deletion), values);
};

const conditions: Draw = (key, values) => ({
  calls: values.map((value) => putOf(key, value, { "If-None-Match": "*" })),
  outcome(answers) {
    const winners = values.filter((_, at) => answers[at]!.status !== 412);
    expect(winners.length, "one condition holds").toBe(1);
    return winners;
  },
});

const incrementOf = (key: string, headers = {}): Call => ({
  path: `/v1/kv/b/${key}`,
  method: "PATCH",
  body: '{"increment":1}',
  headers,
});

const increments: Draw = (key, values) => ({
  calls: values.map(() => incrementOf(key)),
  outcome(answers) {
    expect(answers.map(({ text }) => text).sort()).toEqual(values.map((_, at) => `${at + 1}`));
    return [`${values.length}`];
  },
});

const retriedIncrements: Draw = (key, values) => ({
  calls: values.map((_, at) =>
    incrementOf(key, { "Idempotency-Key": key, "X-Attempt": `${at + 1}` }),
  ),
  outcome(answers) {
    expect(answers.map(({ text }) => text)).toEqual(values.map(() => "1"));
    return ["1"];
  },
});

/** A proxy has repeated a first attempt, so no copy takes the detour of a retry. */
const repeatedPuts: Draw = (key, values) => ({
  calls: values.map(() => putOf(key, values[0]!, { "Idempotency-Key": key, "X-Attempt": "1" })),
  outcome(answers) {
    expect(statusesOf(answers)).toEqual(values.map(() => 204));
    const contexts = new Set(answers.map(({ headers }) => headers.get("X-Causal-Context")));
    expect(contexts.size, "one version is assigned").toBe(1);
    return values.slice(0, 1);
  },
});

const batched: Draw = (key, values) => {
  const ops = values.map((value) => ({ op: "put", bucket: "b", key, value }));
  const headers = { "Content-Type": "application/json" };
  return {
    calls: [{ path: "/v1/batch", method: "POST", headers, body: JSON.stringify({ ops }) }],
    outcome([answer]) {
      expect(JSON.parse(answer!.text)).toMatchObject({ results: ops.map(() => ({ status: 204 })) });
      return values;
    },
  };
};

const bystander: Draw = (key) => allStored([putOf(key, key)], [key]);

const DRAWS = Object.entries({
  plain: [overwrites, deletedLast],
  b: [
    siblings,
    deletedAmongSiblings,
    conditions,
    increments,
    retriedIncrements,
    repeatedPuts,
    batched,
    bystander,
    bystander,
    bystander,
  ],
}).flatMap(([bucket, draws]) => draws.map((draw) => ({ bucket, draw })));

/** Notes whether a node puts several records into a batch, and changes a key twice in one turn. */
function watchSharing(cluster: HeldTurns, index: number) {
  const { replica } = cluster.local(index).data;
  const { deciding } = cluster.local(index).work;
  const { writer } = replica;
  const seen = { isBatchShared: false, isKeyRepeated: false };
  const [apply, run] = [writer.apply.bind(writer), deciding.run.bind(deciding)];
  let keys: string[] = [];
  writer.apply = (batch, changed, hasOwnDot) => {
    seen.isBatchShared ||= changed.length > 1;
    keys.push(...changed.map(({ internalKey }) => internalKey.toHex()));
    return apply(batch, changed, hasOwnDot);
  };
  deciding.run = () => {
    keys = [];
    run();
    seen.isKeyRepeated ||= new Set(keys).size < keys.length;
  };
  return seen;
}

/** A random order that keeps the order within each burst. */
function interleaved(bursts: readonly Burst[], prng: Prng): Call[] {
  let queues = bursts.map(({ calls }) => [...calls]);
  const calls: Call[] = [];
  while (queues.length > 0) {
    calls.push(prng.pick(queues).shift()!);
    queues = queues.filter((queue) => queue.length > 0);
  }
  return calls;
}

/** Returns the check that nothing acknowledged is lost. */
function round(cluster: HeldTurns, prng: Prng, way: "local" | "forwarded" | "merged"): () => void {
  const coordinator = prng.below(3);
  const other = (coordinator + 1 + prng.below(2)) % 3;
  const bursts = DRAWS.map(({ bucket, draw }, at) => {
    const key = cluster.keysOf(coordinator, 1, `${way}-${draw.name}-${at}-`, bucket)[0]!;
    const values = Array.from({ length: prng.between(2, 5) }, (_, i) =>
      `v${i}`.padEnd(prng.pick(SIZES)),
    );
    return { bucket, key, ...draw(key, values, cluster) };
  });
  const calls = interleaved(bursts, prng);
  const held = way === "merged" ? other : coordinator;
  const seen = watchSharing(cluster, held);
  const listed = cluster.list(way === "forwarded" ? other : coordinator, calls, held);
  cluster.release(held);
  const answers = cluster.answers(listed);
  const outcomes = bursts.map((burst) =>
    burst.outcome(burst.calls.map((call) => answers[calls.indexOf(call)]!)),
  );
  return () => {
    expect(seen, way).toEqual({ isBatchShared: true, isKeyRepeated: true });
    for (const [at, { key, bucket }] of bursts.entries())
      expect(cluster.valuesOf(key, bucket), key).toEqual(
        outcomes[at]!.map((value) => value.trim()),
      );
  };
}

export function burstsOfOneKey(seed: number): void {
  const prng = new Prng(`shared turns/${seed}`);
  const cluster = new HeldTurns(`shared turns/${seed}`, 3, {
    memtableBytes: prng.pick(["128KiB", "1MiB"]),
    walSegmentBytes: "2MiB",
  });
  // The first PATCH raises the format of the stores, which is a detour.
  cluster.call(0, incrementOf("first"));
  // So is the read of a blind put at a node that has just started. Concurrent calls that take it keep no order.
  cluster.world.run(STEADY_AFTER_MS);
  const [early, late] = prng.chance(0.5)
    ? (["local", "forwarded"] as const)
    : (["forwarded", "local"] as const);
  const checks = [round(cluster, prng, "merged"), round(cluster, prng, early)];
  cluster.world.run(500);
  expect(differencesIn(cluster), "replicas and Merkle trees, before any read repair").toEqual([]);
  for (const check of checks) check();
  checks.push(round(cluster, prng, late));
  for (const index of cluster.present) cluster.powerLoss(index);
  for (const index of cluster.present) cluster.restart(index);
  cluster.quiesce();
  for (const check of checks) check();
  cluster.expectTreesMatch();
}

export const NAMED_SCENES: Scenes = {
  "shared turns": Object.fromEntries(
    TURN_SCENARIOS.map((scenario) => [
      scenario.name,
      (seed: number) => firstFailure([scenario, burstsOfOneKey], seed),
    ]),
  ),
};
