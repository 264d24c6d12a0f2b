/**
 * What a node does with what another one asks. Invariants:
 *
 *   - a merge is taken by owners only, and one that is refused has written nothing and moved no clock
 *   - a dot of ours from the future is refused; one of our past that we do not have is merged, and says nothing about our disk
 *   - an absence is authoritative from an owner that serves, and from nobody else
 *   - nothing that arrives is forwarded again, and nothing is minted but by `coordinate`
 *   - a hint for somebody who has said that it is alive again is not taken
 */
import { expect, test } from "bun:test";
import { utf8 } from "../../src/base/bytes.ts";
import { makeActor } from "../../src/causality/actor.ts";
import { HLC_STEPS_PER_MS, hlcOfWallMs } from "../../src/causality/hlc.ts";
import { NO_METADATA } from "../../src/causality/payload.ts";
import { idempotencyKeyOf } from "../../src/cluster/local/replica/idempotency.ts";
import { encodeState } from "../../src/cluster/local/replica/join-states.ts";
import { systemKey } from "../../src/cluster/local/keyspace/replica-store.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import { stateDigest } from "../../src/kernels/kernels.ts";
import { replyOf } from "../support/peer-reply.ts";
import { DRIFT_MAX_MS, ScriptedCluster, codeOf } from "../support/scripted-cluster.ts";
import { PUT } from "../harness/parts/one-node.ts";

let cluster;

function start(count) {
  cluster = new ScriptedCluster(count);
  return cluster.walk("k");
}

const STRANGER = makeActor(new Uint8Array(8).fill(0xee), 1);
const keyOf = (key = "k") => cluster.address(key).internalKey;
const nowHlc = () => hlcOfWallMs(cluster.nodes[0].clock.wallMs());

function stateOf(value, counter = nowHlc(), actor = STRANGER) {
  const payload = {
    isTombstone: false,
    hlc: counter,
    expiresAtMs: 0,
    contentType: "",
    contentEncoding: "",
    meta: NO_METADATA,
    value: utf8(value),
  };
  return [{ actor, counterMax: counter, values: [{ counter, payload }] }];
}

function mergeOf(record, changes = {}) {
  return {
    kind: "merge",
    internalKey: keyOf(),
    record: encodeState(record),
    purpose: "write",
    isConditional: false,
    side: undefined,
    ...changes,
  };
}

function hintOf(target, record, changes = {}) {
  return {
    kind: "hint",
    target: target.id,
    targetIncarnation: incarnationOf(target),
    internalKey: keyOf(),
    record: encodeState(record),
    side: undefined,
    ...changes,
  };
}

const actorOf = (node) => node.local.data.replica.name.actor;
const incarnationOf = (node) => node.local.view.incarnationOf(node.id);

const ask = (node, request, from = cluster.nodes.find((other) => other !== node)) =>
  replyOf(node, request, from);

const readOf = (knownDigest = new Uint8Array(0)) => ({
  kind: "read",
  internalKey: keyOf(),
  knownDigest,
});

test("a state for a partition of others is 409 not-owner with the layout's version, and nothing is written", () => {
  const [, , , d] = start(4);
  const { partition } = cluster.address("k");
  expect(ask(d, mergeOf(stateOf("v")))).toMatchObject({
    kind: "failed",
    code: "not-owner",
    data: { partition, layoutVersion: 1 },
  });
  expect(d.stored("k")).toEqual([]);
});

test("a state for a partition of others is taken as a hint", () => {
  const [a, , , d] = start(4);
  cluster.down(a);
  expect(ask(d, hintOf(a, stateOf("v")))).toEqual({ kind: "stored", isDurable: true });
  expect([d.stored("k"), d.hinted("k")]).toEqual([[], ["v"]]);
});

test("a dot of this node that it never gave out is 400 bad-dot, nothing is written and no clock moves", () => {
  const [a] = start(3);
  a.put("other", "v");
  const { last } = a.local.data.replica.clock;
  const actor = actorOf(a);
  const future = stateOf("v", last + 100 * HLC_STEPS_PER_MS, actor);
  expect(ask(a, mergeOf(future))).toMatchObject({ kind: "failed", code: "bad-dot" });
  expect(a.stored("k")).toEqual([]);
  expect(a.local.data.replica.clock.last).toBe(last);
  expect(actorOf(a)).toBe(actor);
});

test("a state from beyond the drift is 409 clock-skew; nothing is written and no clock moves", () => {
  const [a, , , d] = start(4);
  a.put("other", "v");
  const { last } = a.local.data.replica.clock;
  // A node whose clock a majority has confirmed accepts such a state from a peer.
  for (const { local } of [a, d]) local.time.trusted.isVerified = false;
  const ahead = stateOf("v", nowHlc() + (DRIFT_MAX_MS + 50) * HLC_STEPS_PER_MS);
  expect(ask(a, mergeOf(ahead))).toMatchObject({ kind: "failed", code: "clock-skew" });
  expect(ask(d, hintOf(a, ahead))).toMatchObject({ kind: "failed", code: "clock-skew" });
  expect([a.stored("k"), d.hinted("k")]).toEqual([[], []]);
  expect(a.local.data.replica.clock.last).toBe(last);
});

test("a state within the drift is taken, and the next write is stamped after it", () => {
  const [a] = start(3);
  const ahead = nowHlc() + (DRIFT_MAX_MS - 50) * HLC_STEPS_PER_MS;
  expect(ask(a, mergeOf(stateOf("v", ahead)))).toMatchObject({ kind: "stored" });
  a.put("k", "w");
  expect(a.stored("k")).toEqual(["w"]);
  expect(a.recordOf("k").every(({ counterMax }) => counterMax >= ahead)).toBe(true);
});

test("a write of this node's own name under a key that it never wrote is merged like any other: clients can import any state", () => {
  const [a, ...others] = start(3);
  a.put("seen", "v");
  const actor = actorOf(a);
  const copied = (value) => stateOf(value, a.local.data.replica.clock.last, actor);
  expect(ask(a, mergeOf(copied("sent")))).toMatchObject({ kind: "stored" });
  expect(a.stored("k")).toEqual(["sent"]);

  const repaired = mergeOf(copied("repaired"), { internalKey: keyOf("r") });
  for (const node of others) ask(node, repaired);
  a.get("r", { level: "ALL" });
  cluster.pass(50);
  expect(a.stored("r")).toEqual(["repaired"]);

  const read = mergeOf(copied("read before a write"), { internalKey: keyOf("w") });
  for (const node of others) ask(node, read);
  const condition = { kind: "if-none-match", etags: "*" };
  expect(codeOf(() => a.put("w", "v", { condition }))).toBe("precondition-failed");
  expect(a.stored("w")).toEqual(["read before a write"]);
  expect(actorOf(a)).toBe(actor);
});

test("a conditional merge is refused, with nothing written, by who holds something else", () => {
  const [a] = start(3);
  ask(a, mergeOf(stateOf("here")));
  const other = stateOf("new", nowHlc(), makeActor(new Uint8Array(8).fill(0xdd), 1));
  expect(ask(a, mergeOf(other, { isConditional: true }))).toMatchObject({
    kind: "failed",
    code: "precondition-failed",
  });
  expect(a.stored("k")).toEqual(["here"]);
  expect(ask(a, mergeOf(stateOf("here"), { isConditional: true }))).toMatchObject({
    kind: "stored",
  });
});

test("an absence is authoritative from an owner that serves, and from nobody else", () => {
  const [a, b, , d] = start(4);
  cluster.syncing(b);
  const said = (node) => ask(node, readOf());
  expect(said(a)).toMatchObject({ state: "absent", isServing: true });
  expect(said(b)).toMatchObject({ state: "absent", isServing: false });
  expect(said(d)).toMatchObject({ state: "absent", isServing: false });
});

test("a fallback shows what it keeps for others, joined over all of them", () => {
  const [a, b, , d] = start(4);
  cluster.down(a, b);
  ask(d, hintOf(a, stateOf("1")));
  ask(d, hintOf(b, stateOf("2", nowHlc(), makeActor(new Uint8Array(8).fill(0xdd), 1))));
  expect(ask(d, readOf())).toMatchObject({ state: "present", isServing: false });
  expect(d.hinted("k")).toEqual(["1", "2"]);
});

test("an equal state is answered without its bytes", () => {
  const [a] = start(3);
  ask(a, mergeOf(stateOf("v")));
  const digest = stateDigest(encodeState(a.recordOf("k")));
  expect(ask(a, readOf(digest))).toMatchObject({ state: "same" });
  expect(ask(a, readOf(new Uint8Array(16)))).toMatchObject({ state: "present" });
});

test("a hint for a node that has said since then that it is alive is refused", () => {
  const [a, b, , d] = start(4);
  cluster.down(a);
  const late = hintOf(a, stateOf("v"));
  cluster.up(a);
  const asked = { kind: "hints-held", incarnation: incarnationOf(a), isRepaired: false };
  expect(ask(d, asked, a)).toMatchObject({ count: 0, isIncomplete: false });
  expect(ask(d, late)).toMatchObject({ kind: "failed", code: "unavailable" });
  expect(ask(d, hintOf(b, stateOf("v")))).toMatchObject({ kind: "stored" });
});

test("hints-held tells how many there are", () => {
  const [a, , , d] = start(4);
  cluster.down(a);
  ask(d, hintOf(a, stateOf("v")));
  ask(d, hintOf(a, stateOf("v"), { internalKey: keyOf("other") }));
  const asked = { kind: "hints-held", incarnation: incarnationOf(a), isRepaired: false };
  expect(ask(d, asked, a)).toMatchObject({ count: 2 });
});

test("a node that has been repaired is told again of hints that were lost meanwhile", () => {
  const [a, , , d] = start(4);
  const { needsRepair } = d.local.data.hints;
  const held = (isRepaired) => {
    const incarnation = incarnationOf(a);
    return ask(d, { kind: "hints-held", incarnation, isRepaired }, a);
  };
  needsRepair.mark(a.id, "window");
  expect(held(false)).toMatchObject({ isIncomplete: true });
  needsRepair.mark(a.id, "unacknowledged");
  expect(held(true)).toMatchObject({ isIncomplete: true });
  expect(held(true)).toMatchObject({ isIncomplete: false });
});

test("a record, a key or a bucket that cannot be is 400, and nothing is written", () => {
  const [a, , , d] = start(4);
  const garbage = new Uint8Array([9, 9]);
  const key = keyOf();
  const elsewhere = key.slice();
  elsewhere[1] = (elsewhere[1] + 1) % 16;
  expect(ask(a, mergeOf(stateOf("v"), { record: garbage }))).toMatchObject({
    code: "bad-request",
  });
  expect(ask(d, hintOf(a, stateOf("v"), { record: garbage }))).toMatchObject({
    code: "bad-request",
  });
  const keys = [garbage, new Uint8Array(0), systemKey("fallback-incarnation"), elsewhere];
  keys.push(idempotencyKeyOf(key, "order"));
  for (const internalKey of keys) {
    expect(ask(a, mergeOf(stateOf("v"), { internalKey }))).toMatchObject({
      kind: "failed",
      code: "bad-request",
    });
    expect(ask(d, hintOf(a, stateOf("v"), { internalKey }))).toMatchObject({
      kind: "failed",
      code: "bad-request",
    });
  }
  expect(a.stored("k")).toEqual([]);
});

test("the memory of a write comes with it, and is told to any node that asks", () => {
  const [a, b] = start(3);
  a.put("k", "v", { idempotencyKey: "order" });
  cluster.pass(50);
  const internalKey = idempotencyKeyOf(keyOf(), "order");
  const message = { kind: "read", internalKey, knownDigest: new Uint8Array(0) };
  expect(ask(b, message)).toMatchObject({ kind: "record", state: "present" });
});

test("coordinate assigns one version here and does not forward; a node that may not coordinate refuses", () => {
  const [a, b, , d] = start(4);
  cluster.syncing(b);
  const message = {
    kind: "coordinate",
    bucket: "demo",
    key: utf8("k"),
    request: { ...PUT, value: utf8("v"), consistency: levelConsistency("QUORUM", 3, false) },
    offeredHlc: 0,
    doubted: [],
  };
  for (const node of [b, d])
    expect(ask(node, message)).toMatchObject({ kind: "failed", code: "unavailable" });
  const reply = ask(a, message);
  expect(reply).toMatchObject({ kind: "coordinated", isReplay: false, acks: { n: 3 } });
  expect(a.clients.keys.counters.minted).toBe(1);
  expect(cluster.countSent("coordinate")).toBe(0);
});

test("handoff, repair and merge assign no versions", () => {
  const [a] = start(3);
  for (const purpose of ["write", "repair", "handoff"]) ask(a, mergeOf(stateOf("v"), { purpose }));
  expect(a.clients.keys.counters.minted).toBe(0);
  expect(a.recordOf("k")).toEqual(stateOf("v", a.recordOf("k")[0].counterMax));
});

test("a node that is stopping takes no client's write from others", () => {
  const [a] = start(3);
  cluster.run(a.clients.stop());
  const message = {
    kind: "coordinate",
    bucket: "demo",
    key: utf8("k"),
    request: { ...PUT, consistency: levelConsistency("QUORUM", 3, false) },
  };
  expect(ask(a, message)).toMatchObject({ kind: "failed", code: "shutting-down" });
});

test("a forwarded write that is refused leaves the gate of both nodes", () => {
  const cluster = new ScriptedCluster(3);
  const [coordinator, entry] = cluster.walk("k");
  const condition = { kind: "if-match", etags: ["0123456789abcdef"] };
  expect(codeOf(() => entry.put("k", "v", { condition }))).toBe("precondition-failed");
  expect(cluster.countSent("coordinate", coordinator)).toBe(1);
  expect([entry, coordinator].map(({ local }) => local.work.foreground.inFlight)).toEqual([0, 0]);
});
