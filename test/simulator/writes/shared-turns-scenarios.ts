/** What can happen within a turn, or between the listing of a request and its turn. Each throws what is wrong. */
import { expect } from "bun:test";
import { utf8 } from "../../../src/base/bytes.ts";
import { HutchError } from "../../../src/base/errors.ts";
import { promised } from "../../../src/base/concurrency/waiter.ts";
import { joinActor } from "../../../src/causality/actor.ts";
import { hlcOfWallMs } from "../../../src/causality/hlc.ts";
import { plainValue } from "../../../src/causality/payload.ts";
import { decodeRecord, recordOf } from "../../../src/causality/record.ts";
import type { LocalNode } from "../../../src/cluster/local/node/local-node.ts";
import { takeState } from "../../../src/cluster/local/node/take-state.ts";
import type { MergeMessage, PeerReply } from "../../../src/cluster/peers/peer-messages.ts";
import { ClockCeiling } from "../../../src/cluster/local/replica/clock-ceiling.ts";
import { idempotencyKeyOf } from "../../../src/cluster/local/replica/idempotency.ts";
import { encodeState } from "../../../src/cluster/local/replica/join-states.ts";
import {
  SHARED_RECORDS_MAX,
  SHARING_BYTES_MAX,
} from "../../../src/cluster/local/replica/shared-batch.ts";
import { OMITTED_BYTES_MIN } from "../../../src/cluster/keys/request/forwarded-reply.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import {
  ALL,
  ARRIVAL_MS,
  HeldTurns,
  placeOf,
  putOf,
  statusesOf,
} from "../../support/held-turns.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import { SMALL, expectNothingDead, remove } from "../../support/sim-requests.ts";
import { STRONG_TURN_SCENARIOS } from "./strong-turns-scenarios.ts";

const PAUSE_MS = 1200;
const WAIT_MS = 20_000;
const LONG_VALUE = "long".padEnd(OMITTED_BYTES_MIN, "g");

/** A value of an actor that no node has. */
function mergeOf(
  local: LocalNode,
  key: string,
  counter = hlcOfWallMs(local.nowMs()),
): MergeMessage {
  const actor = joinActor("00000000000000a1", 1);
  const record = encodeState(
    recordOf({ actor, counter, payload: plainValue(counter, utf8("merged")) }),
  );
  const { internalKey } = placeOf(local, key);
  return {
    kind: "merge",
    internalKey,
    record,
    purpose: "repair",
    isConditional: false,
    side: undefined,
  };
}

const isStored = (local: LocalNode, key: string): boolean =>
  local.data.replica.read(placeOf(local, key)) !== undefined;

/** The first write fills the segment, and is rolled back inside `apply`. The other replicas acknowledge it. */
function rollbackInsideApply(seed: number): void {
  for (const bytes of [SHARING_BYTES_MAX, SHARING_BYTES_MAX + 1]) {
    const cluster = new HeldTurns(`late taint/${seed}`, 3, { walSegmentBytes: "4KiB" });
    const key = cluster.keysOf(0, 1)[0]!;
    const calls = [putOf(key, "one".padEnd(bytes)), putOf(key, "two")];
    const answers = cluster.inOneTurn(1, calls, () => cluster.failNextRotation(0));
    expect(statusesOf(answers)).toEqual([204, 204]);
    expect(cluster.valuesOf(key), "both writes were acknowledged").toEqual(["one", "two"]);
    expect(cluster.local(0).data.replica.writer.rollbackCount).toBe(1);
    cluster.expectTreesMatch();
  }
}

/** The commit of a shared batch finds the disk full, after the other replicas have been sent its writes. */
function rollbackAtCommit(seed: number): void {
  const cluster = new HeldTurns(`failed commit/${seed}`);
  const keys = cluster.keysOf(0, 2);
  const fill = (): void => cluster.machines[0]!.disk.faults.failNth("append", 1, "no-space");
  const answers = cluster.inOneTurn(
    0,
    keys.map((key) => putOf(key, "one")),
    fill,
  );
  expect(statusesOf(answers)).toEqual([204, 204]);
  expect(cluster.local(0).data.replica.writer.rollbackCount).toBe(1);
  for (const key of keys) {
    expect(cluster.call(0, putOf(key, "two")).status).toBe(204);
    expect(cluster.valuesOf(key), "both writes were acknowledged").toEqual(["one", "two"]);
  }
  cluster.expectTreesMatch();
}

/** The refusal is certain, so the next replica coordinates the writes, and nothing else of them exists. */
function applyThrows(seed: number): void {
  const cluster = new HeldTurns(`apply throws/${seed}`);
  const { store } = cluster.local(0);
  const { replica } = cluster.local(0).data;
  const { actor } = replica.name;
  const keys = cluster.keysOf(0, 3);
  const apply = store.apply.bind(store);
  const answers = cluster.inOneTurn(
    0,
    keys.map((key) => putOf(key, key, ALL)),
    () => {
      store.apply = () => {
        store.apply = apply;
        throw new HutchError("disk-full", "Cannot start a new log segment", { retry: "safe" });
      };
    },
  );
  expect(statusesOf(answers)).toEqual([204, 204, 204]);
  expect(replica.name.isRetired(actor), "the actor is tainted").toBe(false);
  for (const key of keys) {
    expect(JSON.stringify(cluster.explain(0, "b", key)), "nothing was sent").not.toContain(actor);
    expect(cluster.valuesOf(key)).toEqual([key]);
  }
  cluster.expectTreesMatch();
}

/** The admission of the third write rolls the first back, on which the second rests in the open batch. */
function rollbackUnderOpenBatch(seed: number): void {
  const cluster = new HeldTurns(`open batch/${seed}`, 1);
  const { store } = cluster.local(0);
  const admit = store.admit.bind(store);
  let count = 0;
  const answers = cluster.inOneTurn(
    0,
    [putOf("k", "one"), putOf("k", "two"), putOf("other", "x")],
    () => {
      cluster.failNextRotation(0);
      store.admit = (purpose) => {
        if (++count === 3) store["writePath"].tryFreeze();
        return admit(purpose);
      };
    },
  );
  expect(cluster.valuesOf("k"), "a refused write is not stored").toEqual([]);
  expect(statusesOf(answers)).toEqual([507, 507, 507]);
  cluster.expectTreesMatch();
}

function refusalAmongOthers(seed: number): void {
  const cluster = new HeldTurns(`one refusal/${seed}`, 1);
  const refused = [
    putOf("bad", "x", {
      "X-Causal-Context": cluster.call(0, putOf("else", "x")).headers.get("X-Causal-Context")!,
    }),
    putOf("else", "y", { "If-None-Match": "*" }),
  ];
  const answers = cluster.inOneTurn(0, [putOf("a", "a"), ...refused, putOf("z", "z")]);
  expect(statusesOf(answers)).toEqual([204, 400, 412, 204]);
  expect(["a", "bad", "else", "z"].map((key) => cluster.valuesOf(key))).toEqual([
    ["a"],
    [],
    ["x"],
    ["z"],
  ]);

  const local = cluster.local(0);
  const empty = new Uint8Array(0);
  const merges = [
    mergeOf(local, "m0"),
    { ...mergeOf(local, "m1"), record: Uint8Array.of(9) },
    { ...mergeOf(local, "m2"), side: { key: empty, value: empty } },
    mergeOf(local, "m3"),
  ].map((message) => promised<PeerReply>((waiter) => takeState(local, message, local.id, waiter)));
  const results = cluster.world.runUntil(Promise.allSettled(merges));
  expect(results.map(({ status }) => status === "fulfilled")).toEqual([true, false, false, true]);
  expect(results.map((_, at) => isStored(local, `m${at}`))).toEqual([true, false, false, true]);
  cluster.expectTreesMatch();
}

function syncsOfOneTurn(seed: number): void {
  const count = SHARED_RECORDS_MAX + 1;
  for (const fsync of ["always", "group"]) {
    const cluster = new HeldTurns(`syncs/${seed}`, 1, { fsync });
    const { store } = cluster.local(0);
    const { replica } = cluster.local(0).data;
    const { log } = store["writePath"];
    const before = log.syncCount;
    let batches = 0;
    replica.writer.observers.push({ changing: () => undefined, applying: () => void batches++ });
    cluster.inOneTurn(
      0,
      cluster.keysOf(0, count).map((key) => putOf(key, key)),
    );
    expect([batches, log.syncCount - before], `batches and syncs under fsync=${fsync}`).toEqual(
      fsync === "always" ? [count, count] : [2, 1],
    );
  }
}

/** The node notices the pause before it uses its replica for a listed request. */
function pauseAfterListing(seed: number): void {
  const cluster = new HeldTurns(`pause/${seed}`);
  const key = cluster.keysOf(0, 1)[0]!;
  const { replica } = cluster.local(0).data;
  const read = replica.read.bind(replica);
  const pauses = (): number => cluster.world.log.filter(({ event }) => event === "paused").length;
  for (const call of [putOf(key, "x"), { path: `/v1/kv/b/${key}` }]) {
    const before = pauses();
    let unawareReads = 0;
    replica.read = (place) => {
      if (pauses() === before) unawareReads++;
      return read(place);
    };
    const [answer] = cluster.inOneTurn(0, [call], () => cluster.machines[0]!.sleep(PAUSE_MS));
    expect(answer!.status, answer!.text).toBeLessThan(300);
    expect({ unawareReads, pauses: pauses() }).toEqual({ unawareReads: 0, pauses: before + 1 });
    cluster.quiesce();
  }
}

/** The frame is within its budget, so only the closing of its link drops it. */
function pauseAfterFrame(seed: number): void {
  const cluster = new HeldTurns(`paused frames/${seed}`);
  const local = cluster.local(0);
  for (const halt of [undefined, "pause", "sleep"] as const) {
    const key = `halted-${halt}`;
    cluster.hold(0);
    const sent = cluster.local(1).peers.call(local.id, mergeOf(local, key), WAIT_MS, "replica");
    cluster.world.run(ARRIVAL_MS);
    cluster.release(0);
    if (halt !== undefined) cluster.machines[0]![halt](PAUSE_MS);
    cluster.world.runUntil(Promise.allSettled([sent]));
    cluster.world.run(ARRIVAL_MS);
    expect(isStored(local, key), key).toBe(halt === undefined);
    cluster.quiesce();
  }
}

function fenceAfterListing(seed: number): void {
  const cluster = new HeldTurns(`fence/${seed}`);
  const local = cluster.local(0);
  const key = cluster.keysOf(0, 1)[0]!;
  const answers = cluster.inOneTurn(0, [putOf(key, "x"), putOf(key, "x", {}, "plain")], () =>
    local.buckets.fences.raise({ bucket: "b", proposer: local.id, attempt: local.tick() }),
  );
  expect(statusesOf(answers)).toEqual([503, 204]);
  expect(cluster.valuesOf(key)).toEqual([]);
  expect(local.work.foreground.inFlight, "writes that have not left the gate").toBe(0);
}

function stopAfterListing(seed: number): void {
  const cluster = new HeldTurns(`stop/${seed}`);
  const keys = [...cluster.keysOf(0, 2), ...cluster.keysOf(1, 2)];
  const listed = cluster.list(
    0,
    keys.map((key) => putOf(key, key)),
  );
  const stopped = cluster.clusterOf(0).clients.stop();
  cluster.release(0);
  cluster.world.runUntil(stopped);
  expect(cluster.local(0).work.foreground.inFlight).toBe(0);
  expect(statusesOf(cluster.answers(listed))).toEqual(keys.map(() => 204));
  expect(cluster.call(0, putOf("late", "x")).status).toBe(503);
}

/** A node joins while merges wait for a cold block. */
function ownershipLostBeforeMerge(seed: number): void {
  const cluster = new HeldTurns(`ownership/${seed}`);
  const local = cluster.local(0);
  const { store } = local;
  const keys = Array.from({ length: 48 }, (_, at) => `k${at}`);
  const whenCached = store.whenCached.bind(store);
  const fetched = Promise.withResolvers<void>();
  store.whenCached = () => fetched.promise;
  const merges = keys.map((key) =>
    promised<PeerReply>((waiter) => takeState(local, mergeOf(local, key), local.id, waiter)),
  );
  cluster.world.run(1);
  store.whenCached = whenCached;
  cluster.add();
  cluster.quiesce();
  fetched.resolve();
  const results = cluster.world.runUntil(Promise.allSettled(merges));
  const owned = keys.map((key) => local.view.holdersOf(placeOf(local, key)).includes(local.id));
  expect(owned).toContain(false);
  expect(
    results.map(({ status }) => status === "fulfilled"),
    "only a replica acknowledges",
  ).toEqual(owned);
  expect(keys.map((key) => isStored(local, key))).toEqual(owned);
}

function replicaSetsFollowView(seed: number): void {
  const cluster = new HeldTurns(`replica sets/${seed}`);
  const local = cluster.local(0);
  const expectCurrent = (): void => {
    for (let at = 0; at < 64; at++) {
      const place = placeOf(local, `k${at}`, at % 2 === 0 ? "b" : "pair");
      const set = local.cluster.replicaSets.of(place);
      expect(set.view === local.view, "the set is of the current view").toBe(true);
      expect(set.owners).toEqual(local.view.ownersOf(place));
      expect(set.holders).toEqual(local.view.holdersOf(place));
      expect(local.cluster.replicaSets.of(place) === set, "the set is kept").toBe(true);
    }
  };
  expectCurrent();
  expect(cluster.request(0, "/v1/buckets/pair", { method: "PATCH", body: '{"n":2}' }).status).toBe(
    200,
  );
  expectCurrent();
  const added = cluster.add();
  cluster.waitFor(
    "the node has joined",
    () => {
      expectCurrent();
      return cluster.isStarted(added) && cluster.isServing(added);
    },
    WAIT_MS,
  );
  cluster.quiesce();
  expectCurrent();
}

/** A state that supersedes the stored one is still suspect if it is older than a collected tombstone. */
function shortcutKeepsProvenance(seed: number): void {
  const cluster = new HeldTurns(`provenance/${seed}`, 3, SMALL);
  const local = cluster.local(0);
  const { partition } = placeOf(local, "k");
  const counter = hlcOfWallMs(local.nowMs());
  const send = (message: MergeMessage) =>
    cluster.world.runUntil(cluster.local(1).peers.call(local.id, message, 1000, "replica"));
  send(mergeOf(local, "k", counter));
  cluster.world.run(1000);
  let at = 0;
  while (placeOf(local, `dead${at}`).partition !== partition) at++;
  const context = cluster.call(0, putOf(`dead${at}`, "x", ALL)).headers.get("X-Causal-Context")!;
  remove(cluster, 0, `dead${at}`, { ...ALL, "X-Causal-Context": context });
  cluster.waitFor("the tombstone is collected", () => !isStored(local, `dead${at}`), 3 * WAIT_MS);
  expectNothingDead(cluster);
  const gate = local.data.replica.gate!;
  const consider = gate.consider.bind(gate);
  let considered = 0;
  gate.consider = (...merge) => (considered++, consider(...merge));
  send(mergeOf(local, "k", counter + 1));
  expect(considered, "suspect states").toBe(1);
}

/** Each replica can recognise the retry of an overwrite, whether its merge has shared a batch or not. */
function shortcutKeepsSideEntries(seed: number): void {
  const cluster = new HeldTurns(`side entries/${seed}`);
  const keys = cluster.keysOf(0, 3, "k", "plain");
  for (const id of ["first", "second"]) {
    const headers = { ...ALL, "Idempotency-Key": id, "X-Attempt": "1" };
    const listed = cluster.list(
      0,
      keys.map((key, at) => putOf(key, id.padEnd(3000 * at), headers, "plain")),
      1,
    );
    cluster.release(1);
    expect(statusesOf(cluster.answers(listed))).toEqual([204, 204, 204]);
    for (const local of cluster.present.map((index) => cluster.local(index)))
      for (const key of keys) {
        const sideKey = idempotencyKeyOf(placeOf(local, key, "plain").internalKey, id);
        expect(local.store.get(sideKey), `the side entry of ${key}`).toBeDefined();
      }
  }
}

/** Notes for each write that this node forwards whether its reply omits the value. */
function watchReplies({ peers }: LocalNode): boolean[] {
  const omitted: boolean[] = [];
  const send = peers.send.bind(peers);
  peers.send = (to, message, timeoutMs, priority, waiter) =>
    send(to, message, timeoutMs, priority, {
      resolve(reply) {
        if (reply.kind === "coordinated") omitted.push(reply.isValueOmitted);
        waiter.resolve(reply);
      },
      reject: (thrown) => waiter.reject(thrown),
    });
  return omitted;
}

const VARYING = /^(x-request-id|x-node)$/;
const shown = ({ status, text, headers }: Answer) => ({
  status,
  text,
  headers: [...headers].filter(([name]) => !VARYING.test(name)),
});

/** A replay at the coordinator gives the response that the forwarding node must have built. */
function shortReplyGivesSameResponse(seed: number): void {
  const cluster = new HeldTurns(`short reply/${seed}`);
  const omitted = watchReplies(cluster.local(1));
  for (const Prefer of ["return=minimal", "return=representation"]) {
    const [short, long] = cluster.keysOf(0, 2, Prefer.slice(-7));
    const writes = [
      [short!, LONG_VALUE.slice(1)],
      [long!, LONG_VALUE],
      [long!, `${LONG_VALUE} sibling`],
    ] as const;
    for (const [at, [key, value]] of writes.entries()) {
      const call = putOf(key, value, {
        ...ALL,
        Prefer,
        "X-TTL": "1h",
        "Idempotency-Key": `write-${at}`,
      });
      expect(shown(cluster.call(1, call))).toEqual(shown(cluster.call(0, call)));
    }
    expect(omitted.splice(0)).toEqual([false, true, false]);
  }
}

function shortReplyInLinkedBucket(seed: number): void {
  const linked = new LinkedClusters(`short link/${seed}`, ["eu", "us"], {}, 2).link();
  const [near, far] = [linked.sides[0]!, linked.sides[1]!];
  const entry = near.ownersOf(SHOP, "k")[1]!;
  const omitted = watchReplies(near.clusterOf(entry).local);
  expect(linked.put(near, "k", LONG_VALUE, { "X-Consistency": "EACH_QUORUM" }, entry).status).toBe(
    204,
  );
  expect(omitted).toEqual([true]);
  expect(linked.get(far, "k").text === LONG_VALUE, "the linked cluster has the value").toBe(true);
}

/** The batch that has raised the clock's ceiling is rolled back inside `apply`, so the next one has to raise it. */
function ceilingAfterRollback(seed: number): void {
  const cluster = new HeldTurns(`ceiling/${seed}`, 1, { walSegmentBytes: "4KiB" });
  const calls = [putOf("lost", "x".repeat(SHARING_BYTES_MAX + 1)), putOf("kept", "x")];
  const answers = cluster.inOneTurn(0, calls, () => cluster.failNextRotation(0));
  expect(statusesOf(answers)).toEqual([507, 204]);
  const local = cluster.local(0);
  const [entry] = decodeRecord(local.data.replica.read(placeOf(local, "kept"))!.value);
  const { stored } = new ClockCeiling(local.store, local.logger);
  expect(stored, "the stored ceiling covers an acknowledged dot").toBeGreaterThanOrEqual(
    entry!.counterMax,
  );
}

/** Two compare-and-swaps share a turn. The first is rolled back at the leader, and a majority commits it. */
function strongRollbackInsideApply(seed: number): void {
  const cluster = new HeldTurns(`late end of term/${seed}`, 3, { walSegmentBytes: "4KiB" });
  expect(
    cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` }).status,
  ).toBe(200);
  cluster.world.run(5000);
  const key = cluster.keysOf(0, 1, "k", "s")[0]!;
  const condition = {
    "If-Match": cluster.call(0, putOf(key, "zero", {}, "s")).headers.get("ETag")!,
  };
  const calls = [putOf(key, "one".padEnd(5000), condition, "s"), putOf(key, "two", condition, "s")];
  const answers = cluster.inOneTurn(0, calls, () => cluster.failNextRotation(0));
  expect(cluster.local(0).data.replica.writer.rollbackCount).toBe(1);
  expect(statusesOf(answers), "only one of them succeeds").toEqual([204, 412]);
}

/** A merge that is listed when the process is paused is dropped like the frames behind it. */
function pauseBeforeMerge(seed: number): void {
  const cluster = new HeldTurns(`paused merge/${seed}`);
  const local = cluster.local(0);
  const place = placeOf(local, "first", "plain");
  const record = local.data.readHere(place, false).value!;
  const message = {
    kind: "merge",
    internalKey: place.internalKey,
    record,
    purpose: "write",
    isConditional: false,
    side: undefined,
  } as const;
  const merged = promised((waiter) => takeState(local, message, cluster.local(1).id, waiter));
  cluster.machines[0]!.work(1500);
  expect(cluster.world.runUntil(merged.catch((thrown) => thrown))).toMatchObject({
    code: "unavailable",
  });
}

export const TURN_SCENARIOS = [
  rollbackInsideApply,
  rollbackAtCommit,
  applyThrows,
  rollbackUnderOpenBatch,
  refusalAmongOthers,
  syncsOfOneTurn,
  pauseAfterListing,
  pauseAfterFrame,
  fenceAfterListing,
  stopAfterListing,
  ownershipLostBeforeMerge,
  replicaSetsFollowView,
  shortcutKeepsProvenance,
  shortcutKeepsSideEntries,
  shortReplyGivesSameResponse,
  shortReplyInLinkedBucket,
  ceilingAfterRollback,
  strongRollbackInsideApply,
  pauseBeforeMerge,
  ...STRONG_TURN_SCENARIOS,
];
