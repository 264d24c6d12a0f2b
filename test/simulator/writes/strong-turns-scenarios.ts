/** Strong writes that share a turn, at their leader and at the other replicas. Each throws what is wrong. */
import { expect } from "bun:test";
import { HutchError } from "../../../src/base/errors.ts";
import { promised } from "../../../src/base/concurrency/waiter.ts";
import { type Dotted, decodeSingle } from "../../../src/causality/record.ts";
import { TERM_STEPS, groupOf, termOf } from "../../../src/causality/timeline.ts";
import type { LocalNode } from "../../../src/cluster/local/node/local-node.ts";
import type { PeerReply } from "../../../src/cluster/peers/peer-messages.ts";
import { bodyOf } from "../../../src/cluster/peers/topics.ts";
import { encodedSingle } from "../../../src/cluster/keys/strong/strong-copy.ts";
import {
  REPLICA_REPLY,
  STRONG_QUESTION,
} from "../../../src/cluster/keys/strong/strong-messages.ts";
import {
  ARRIVAL_MS,
  type Call,
  HeldTurns,
  placeOf,
  putOf,
  statusesOf,
} from "../../support/held-turns.ts";

const LEADER = 0;
const REPLICA = 1;

/** Node 0 leads the keys, and has written "0" to each in its present term. */
function ledKeys(name: string, count: number): { cluster: HeldTurns; keys: string[] } {
  const cluster = new HeldTurns(name);
  const made = cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
  expect(made.status).toBe(200);
  cluster.world.run(5000);
  const keys = cluster.keysOf(LEADER, count, "k", "s");
  for (const key of keys) expect(cluster.call(LEADER, putOf(key, "0", {}, "s")).status).toBe(204);
  cluster.world.run(ARRIVAL_MS);
  return { cluster, keys };
}

const incrementOf = (key: string): Call => ({
  path: `/v1/kv/s/${key}`,
  method: "PATCH",
  body: '{"increment":1}',
});

const copyAt = (local: LocalNode, key: string): Dotted =>
  decodeSingle(local.data.replica.read(placeOf(local, key, "s"))!.value.slice())!;

/** The number of records in each batch that the node applies from now on. */
function batchSizesOf({ data }: LocalNode): number[] {
  const { writer } = data.replica;
  const sizes: number[] = [];
  const apply = writer.apply.bind(writer);
  writer.apply = (batch, changed, hasOwnDot) => {
    sizes.push(changed.length);
    return apply(batch, changed, hasOwnDot);
  };
  return sizes;
}

function refuseNextBatch({ store }: LocalNode): void {
  const apply = store.apply.bind(store);
  store.apply = () => {
    store.apply = apply;
    throw new HutchError("disk-full", "Cannot start a new log segment", { retry: "safe" });
  };
}

/** Sends a replica its own versions with higher counters, in one turn. Returns its votes, or the codes of its errors. */
function acceptInOneTurn(
  cluster: HeldTurns,
  raised: readonly (readonly [key: string, by: number])[],
): (boolean | string)[] {
  const local = cluster.local(REPLICA);
  const { strong } = cluster.clusterOf(REPLICA).clients;
  const votes = raised.map(([key, by]) => {
    const copy = copyAt(local, key);
    const record = encodedSingle({ ...copy, counter: copy.counter + by });
    const { internalKey } = placeOf(local, key, "s");
    const body = STRONG_QUESTION.encode({ kind: "accept", internalKey, record });
    return promised<PeerReply>((waiter) =>
      strong.answer({ kind: "strong", body }, cluster.local(LEADER).id, 1000, waiter),
    ).then(
      (reply) => REPLICA_REPLY.decode(bodyOf(reply, "strong")).isYes,
      (thrown: HutchError) => thrown.code,
    );
  });
  return cluster.world.runUntil(Promise.all(votes));
}

/** Local and forwarded writes share batches at all replicas, and leave nothing behind. */
function strongWritesShareBatches(seed: number): void {
  const { cluster, keys } = ledKeys(`strong batches/${seed}`, 6);
  for (const entry of [LEADER, REPLICA]) {
    const sizes = cluster.present.map((index) => batchSizesOf(cluster.local(index)));
    const calls = keys.map((key) => putOf(key, `through ${entry}`, {}, "s"));
    const listed = cluster.list(entry, calls, LEADER);
    cluster.release(LEADER);
    expect(statusesOf(cluster.answers(listed))).toEqual(keys.map(() => 204));
    cluster.world.run(ARRIVAL_MS);
    for (const index of cluster.present) {
      const { deadlines, foreground } = cluster.local(index).work;
      expect(sizes[index], "one batch has all versions").toEqual([keys.length]);
      expect(deadlines["waiting"].size, "a finished write has no deadline").toBe(0);
      expect(foreground.inFlight).toBe(0);
    }
  }
  cluster.expectTreesMatch();
}

/** Each write of a key sees the one before it, although that is in the open batch. */
function strongWritesOfOneKey(seed: number): void {
  const { cluster, keys } = ledKeys(`strong burst/${seed}`, 2);
  const [swapped, counted] = keys as [string, string]; // two were asked for
  const etag = cluster.call(LEADER, putOf(swapped, "old", {}, "s")).headers.get("ETag")!;
  const swaps = ["a", "b", "c"].map((value) => putOf(swapped, value, { "If-Match": etag }, "s"));
  const answers = cluster.inOneTurn(LEADER, [...swaps, ...swaps.map(() => incrementOf(counted))]);
  expect(statusesOf(answers)).toEqual([204, 412, 412, 200, 200, 200]);
  expect(answers.slice(swaps.length).map(({ text }) => text)).toEqual(["1", "2", "3"]);
  expect(cluster.call(REPLICA, { path: `/v1/kv/s/${swapped}` }).text).toBe("a");
  cluster.expectTreesMatch();
}

/** The refusal is certain, so the writes are offered again, and each is counted once. */
function leaderRefusesBatch(seed: number): void {
  const { cluster, keys } = ledKeys(`strong refusal/${seed}`, 3);
  const refuse = (): void => refuseNextBatch(cluster.local(LEADER));
  const answers = cluster.inOneTurn(LEADER, keys.map(incrementOf), refuse);
  expect(answers.map(({ text }) => text)).toEqual(["1", "1", "1"]);
  for (const key of keys) expect(cluster.call(LEADER, incrementOf(key)).text).toBe("2");
}

function replicaRefusesBatch(seed: number): void {
  const { cluster, keys } = ledKeys(`strong vote/${seed}`, 2);
  refuseNextBatch(cluster.local(REPLICA));
  const raised = keys.map((key) => [key, 100] as const);
  expect(acceptInOneTurn(cluster, raised)).toEqual(["disk-full", "disk-full"]);
}

/** A version that was overtaken does not replace the later one in the open batch. */
function versionsOutOfOrder(seed: number): void {
  const { cluster, keys } = ledKeys(`strong order/${seed}`, 1);
  const [key] = keys as [string]; // one was asked for
  const { counter } = copyAt(cluster.local(REPLICA), key);
  const raised = [200, 100].map((by) => [key, by] as const);
  expect(acceptInOneTurn(cluster, raised)).toEqual([true, true]);
  expect(copyAt(cluster.local(REPLICA), key).counter).toBe(counter + 200);
}

/** The version of a later term is stored with its promise, which ends the earlier term within the turn. */
function laterTermAmongVersions(seed: number): void {
  const { cluster, keys } = ledKeys(`strong promise/${seed}`, 2);
  const [other, key] = keys as [string, string]; // two were asked for
  const local = cluster.local(REPLICA);
  const later = termOf(copyAt(local, key).counter) + 1;
  const raised = [
    [other, 100],
    [key, TERM_STEPS],
    [key, 100],
  ] as const;
  expect(acceptInOneTurn(cluster, raised)).toEqual([true, true, false]);
  const group = groupOf(placeOf(local, key, "s").partition, 3);
  local.data.terms.takenBack(group);
  expect(local.data.terms.of(group).term, "the store has the promise").toBe(later);
}

export const STRONG_TURN_SCENARIOS = [
  strongWritesShareBatches,
  strongWritesOfOneKey,
  leaderRefusesBatch,
  replicaRefusesBatch,
  versionsOutOfOrder,
  laterTermAmongVersions,
];
