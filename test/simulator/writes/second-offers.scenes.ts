/**
 * A write that is offered to a second coordinator undoes nothing that has followed its first version, and a key with one
 * writer gets no siblings. Each scenario returns what is wrong, "" for nothing.
 */
import { decodeRecord } from "../../../src/causality/record.ts";
import { PeerError } from "../../../src/cluster/peers/peer-messages.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { ALL, DELETE, KEYED, Key, ONE, PATH, contextOf, dropAt, put, unless } from "./one-key.ts";

const TOUCH = "/v1/touch/b/k";
const FIRST = { ...KEYED, "X-Attempt": "first" };
const LWW = { conflicts: "lww" };
const CACHE = { cache: { bytesMax: 1 << 20 } };

/** The next write that `node` forwards reaches its coordinator, but no reply comes back. */
function loseReply(key: Key, node: number): void {
  const { peers, clock } = key.local(node);
  const send = peers.send.bind(peers);
  const resume = dropAt(key.cluster, key.a, "notice");
  peers.send = (to, request, timeoutMs, priority, waiter) => {
    if (request.kind !== "coordinate") return send(to, request, timeoutMs, priority, waiter);
    peers.send = send;
    send(to, request, timeoutMs, priority, { resolve() {}, reject() {} });
    clock.after(
      timeoutMs,
      () => (resume(), waiter.reject(new PeerError("unknown", "timeout", to))),
    );
  };
}

/** Sends a write whose first reply is lost, runs `meanwhile`, and returns the write's response. */
function offerTwice(key: Key, init, meanwhile = () => {}, { path = PATH, from } = {}) {
  const { cluster } = key;
  const node = from ?? key.prng.pick(cluster.present.filter((one) => one !== key.a));
  loseReply(key, node);
  const sent = cluster.send(node, path, init);
  cluster.world.run(100);
  meanwhile();
  return cluster.world.runUntil(sent);
}

/** The first write, and what the worker reads of it. */
const FIRST_WRITES = {
  "a blind put": [() => put("queued"), "queued"],
  "a put with a context": [(key) => put("queued", contextOf(key.ask(key.a))), "queued"],
  "a delete": [() => DELETE, 404],
};

/** What the worker does with its read, and what the key then has. */
const FOLLOWERS = {
  "a put with its context": [(read) => put("done", contextOf(read)), "done"],
  "a blind put": [() => put("done"), "done"],
  "a delete": [() => DELETE, "absent"],
};

function followed(properties, [first, seen], [follower, wanted]) {
  return (seed: number): string => {
    const key = new Key(seed, { nodes: 3 + (seed % 2) }, properties);
    // A cache takes a context for a condition, and has none for an absent key.
    const work = () => {
      const read = key.ask(key.a);
      if (read.text !== seen && read.status !== seen) throw key.cluster.broken("no first version");
      key.ask(key.a, follower(read));
    };
    const { status } = offerTwice(key, first(key), work);
    const isMoot = properties === CACHE && seen === 404 && wanted === "absent";
    return key.expect(wanted) || unless(status === 504 || isMoot, { status });
  };
}

function followers(): [string, (seed: number) => string][] {
  return Object.entries({ "": {}, " under lww": LWW, " in a cache": CACHE }).flatMap(
    ([where, properties]) =>
      Object.entries(FIRST_WRITES).flatMap(([first, write]) =>
        Object.entries(FOLLOWERS).map(([next, follower]) => [
          `${first} does not undo ${next} that has followed it${where}`,
          followed(properties, write, follower),
        ]),
      ),
  );
}

function unfollowed(seed: number): string {
  const wrongOf = (properties, init, wanted): string => {
    const key = new Key(seed, { nodes: 4 }, properties);
    let etag;
    const answer = offerTwice(key, init, () => (etag = key.ask(key.a).headers.get("ETag")));
    const facts = { status: answer.status, etag, later: key.ask(key.b).headers.get("ETag") };
    if (answer.status !== 204 || facts.later !== etag) return JSON.stringify(facts);
    const shown = key.expect(wanted);
    key.ask(key.c, put("next", contextOf(new Response(null, answer))));
    return shown || key.expect("next");
  };
  return [{}, LWW, CACHE]
    .map((properties) => wrongOf(properties, put("queued"), "queued"))
    .concat(wrongOf({}, DELETE, "absent"))
    .join("");
}

/** The response's context must not cover a value that its writer has not seen. */
function besideConcurrent(seed: number): string {
  const key = new Key(seed);
  const old = contextOf(key.ask(key.a));
  const answer = offerTwice(key, put("mine", old), () => key.ask(key.a, put("other", old)));
  key.ask(key.b, put("next", contextOf(new Response(null, answer))));
  return key.expect("next and other");
}

function neverStored(seed: number): string {
  const wrongOf = (properties): string => {
    const key = new Key(seed, {}, properties);
    key.cluster.world.run(10);
    key.cluster.machines[key.a].pause(700);
    key.ask(key.b, put("new"));
    return key.expect("new");
  };
  return [{}, LWW].map(wrongOf).join("");
}

function cacheHasLostFollower(seed: number): string {
  const key = new Key(seed, {}, CACHE);
  const { status } = offerTwice(key, put("queued"), () => {
    key.ask(key.a, put("done"));
    key.cluster.crash(key.a);
    key.cluster.restart(key.a);
  });
  return key.expect("absent") || unless(status === 504, { status });
}

/** The follower's coordinator knows the first version only from its context. */
function followerElsewhere(seed: number): string {
  const key = new Key(seed, {}, LWW);
  const { cluster, a, b, c } = key;
  dropAt(cluster, a, "merge");
  const work = () => {
    const read = key.ask(a, { headers: ONE });
    const { clock, cluster: known } = key.local(b);
    known.aside.set(key.local(a).id, { untilMs: clock.monoMs() + 50 });
    key.ask(b, put("done", { ...ONE, ...contextOf(read) }));
  };
  for (const node of [b, c]) dropAt(cluster, node, "read", (to) => to === key.local(a).id);
  offerTwice(key, put("queued"), work, { from: c });
  return key.expect("done");
}

/** The clock of the forwarder is ahead of that of the first coordinator. */
function besideFastClock(seed: number): string {
  const wrongOf = (properties): string => {
    const key = new Key(seed, {}, properties);
    const from = key.prng.pick([key.b, key.c]);
    key.cluster.machines[from].clock.step(4000);
    key.cluster.world.run(300);
    const work = () => key.ask(key.a, put("done", contextOf(key.ask(key.a))));
    offerTwice(key, put("queued"), work, { from });
    return key.expect("done");
  };
  return wrongOf({}) || wrongOf(LWW);
}

/** The other replicas hear neither the first version nor its follower before the second one is stored. */
function unheardFollower(seed: number): string {
  const key = new Key(seed, {}, LWW);
  const resume = dropAt(key.cluster, key.a, "merge");
  const answerRead = dropAt(key.cluster, key.b, "read", (to) => to === key.local(key.a).id);
  const { status } = offerTwice(key, put("queued"), () =>
    key.ask(key.a, put("done", { ...ONE, ...contextOf(key.ask(key.a, { headers: ONE })) })),
  );
  answerRead();
  resume();
  return key.expect("done") || unless(status === 204, { status });
}

/** The second replica has neither the first version nor its follower. */
function onlyQuorumKnows(seed: number): string {
  const key = new Key(seed, {}, LWW);
  const resume = dropAt(key.cluster, key.a, "merge", (to) => to === key.local(key.b).id);
  const { status } = offerTwice(key, put("queued"), () => key.ask(key.a, put("done")));
  resume();
  return key.expect("done") || unless(status === 504, { status });
}

function timeFromTheFuture(seed: number): string {
  const key = new Key(seed);
  const clockOf = (node: number) => key.local(node).data.replica.clock;
  const { peers } = key.local(key.c);
  const send = peers.send.bind(peers);
  const future = clockOf(key.c).last + 2048 * 3_600_000;
  peers.send = (to, request, ...rest) =>
    send(to, request.kind === "coordinate" ? { ...request, offeredHlc: future } : request, ...rest);
  key.ask(key.c, put("new"));
  const isAdopted = key.cluster.present.some((node) => clockOf(node).last >= future);
  return unless(!isAdopted, { isAdopted }) || key.expect("new");
}

function touchedTwice(seed: number): string {
  const wrongOf = (properties): string => {
    const key = new Key(seed, {}, properties);
    key.ask(key.a, put("session", { "X-TTL": "60" }));
    const touch = { method: "POST", headers: { "X-TTL": "86400" } };
    const logOut = () => key.ask(key.a, put("ending", { "X-TTL": "5" }));
    offerTwice(key, touch, logOut, { path: TOUCH });
    key.cluster.world.run(6000);
    return key.expect("absent");
  };
  return [{}, LWW, CACHE].map(wrongOf).join("");
}

/** The first replica is cut off while another one coordinates a write. It notices nothing, and gets no hint. */
function missWhileCutOff(key: Key, init): void {
  const { cluster, a, b, c } = key;
  const isToFirst = (to: string): boolean => to === key.local(a).id;
  const resumes = [b, c].flatMap((node) =>
    ["merge", "read", "page", "repair"].map((kind) => dropAt(cluster, node, kind, isToFirst)),
  );
  const { peers, clock } = key.local(b);
  const send = peers.send.bind(peers);
  peers.send = (to, request, timeoutMs, priority, waiter) =>
    request.kind === "coordinate"
      ? clock.after(timeoutMs, () => waiter.reject(new PeerError("unknown", "timeout", to)))
      : send(to, request, timeoutMs, priority, waiter);
  key.ask(b, init);
  peers.send = send;
  for (const resume of resumes.reverse()) resume();
}

function afterShortCut(options: object, delayMs = 0) {
  return (seed: number): string => {
    const wrongOf = (missed, headers, rank): string => {
      const key = new Key(seed, options);
      if (delayMs > 0) key.cluster.world.network.disturb({ delayMs });
      missWhileCutOff(key, missed);
      const answer = key.ask(key[rank], put("new", headers));
      const read = key.cluster.request(key.c, PATH);
      const isSame = read.headers.get("ETag") === answer.headers.get("ETag");
      return unless(read.text === "new" && isSame, { rank, read: read.text }) || key.expect("new");
    };
    return (
      wrongOf(put("missed"), {}, "a") || wrongOf(DELETE, {}, "b") || wrongOf(put("x"), FIRST, "c")
    );
  };
}

/** Two such records do not fit into the memory for large writes together. */
function roundOfLargeRecord(seed: number): string {
  const memory = {
    limitBytes: 256 << 20,
    hasRoomFor: () => true,
    collectIfShort() {},
    collect() {},
  };
  const key = new Key(seed, { ports: () => ({ memory }) }, { valueBytesMax: 8 << 20 });
  const large = "x".repeat(3 << 20);
  for (const last of "ab") key.ask(key.a, put(large + last, ALL));
  missWhileCutOff(key, put("missed"));
  key.ask(key.a, put(large));
  const { status } = key.cluster.request(key.b, PATH);
  return unless(status === 200, { status });
}

function keptSiblings(seed: number): string {
  const key = new Key(seed, {}, { blindPut: "sibling" });
  missWhileCutOff(key, put("missed", contextOf(key.ask(key.a))));
  key.ask(key.a, put("new"));
  return key.expect("missed and new");
}

/** The missed value is a repeat. Its first version comes back later, from a node that has been away all along. */
function listOfDropped(seed: number): string {
  const key = new Key(seed);
  missWhileCutOff(key, put("missed"));
  const stateAt = (node: number) => {
    const { buckets, data } = key.local(node);
    const place = buckets.placeOf(buckets.get("b"), new TextEncoder().encode("k"));
    return { place, replica: data.replica };
  };
  const { place, replica } = stateAt(key.b);
  const missed = decodeRecord(replica.read(place).value.slice()).find(({ values }) => values[0]);
  key.ask(key.a, put("new"));
  const { counter, payload } = missed.values[0];
  const twin = { counter, payload: { ...payload, duplicates: undefined } };
  const actor = "0".repeat(23) + "1";
  for (const node of key.cluster.present) {
    const there = stateAt(node);
    void there.replica.merge(there.place, [{ actor, counterMax: counter, values: [twin] }]);
  }
  return key.expect("new");
}

/** Each of two coordinators hears that it has missed the other's put. */
function twoAtOnce(seed: number): string {
  const key = new Key(seed);
  const { cluster, a, b } = key;
  const { peers, clock } = key.local(b);
  const send = peers.send.bind(peers);
  peers.send = (to, request, timeoutMs, priority, waiter) =>
    request.kind === "coordinate"
      ? clock.after(0, () => waiter.reject(new PeerError("not-sent", "unreachable", to)))
      : send(to, request, timeoutMs, priority, waiter);
  cluster.world.network.disturb({ delayMs: 5 });
  const early = cluster.send(b, PATH, put("one"));
  cluster.world.run(key.prng.between(7, 13));
  cluster.world.runUntil(Promise.all([early, cluster.send(a, PATH, put("two"))]));
  const shown = key.shownAtLast();
  return unless(["one", "two", "one and two"].includes(shown), { shown });
}

/** If the second replica coordinated the put with the context, the first one would miss it. */
function contextThenBlind(seed: number): string {
  const key = new Key(seed);
  const { cluster, a, b } = key;
  const minted = () => key.local(a).data.replica.counters.minted;
  const before = minted();
  dropAt(cluster, b, "merge", (to) => to === key.local(a).id);
  key.ask(b, put("edited", contextOf(key.ask(b))));
  key.ask(a, put("new"));
  const { text } = cluster.request(b, PATH);
  return unless(text === "new" && minted() === before + 2, { text, count: minted() - before });
}

/** A balancer resends the request as it was, because the first replica has died with it. */
function resentFirstAttempt(seed: number): string {
  const wrongOf = (headersOf): string => {
    const key = new Key(seed);
    const { cluster, a, b, c } = key;
    const init = put("twice", { ...FIRST, ...headersOf(key) });
    dropAt(cluster, a, "merge");
    const sent = cluster.send(a, PATH, init);
    cluster.world.run(100);
    cluster.crash(a);
    cluster.world.runUntil(sent);
    cluster.world.run(10);
    key.ask(b, init);
    key.ask(c, DELETE);
    return key.expect("absent");
  };
  return wrongOf(() => ({})) || wrongOf((key) => contextOf(key.ask(key.a)));
}

/** The second replica has stored the first attempt and hangs, which the first one learns only from its lookup. */
function retryBesideHungReplica(seed: number): string {
  const key = new Key(seed);
  const { cluster, a, b, c } = key;
  const { clock, cluster: known } = key.local(b);
  known.aside.set(key.local(a).id, { untilMs: clock.monoMs() + 50 });
  const resume = dropAt(cluster, b, "merge");
  void cluster.send(b, PATH, put("twice", { ...FIRST, ...ONE }));
  cluster.world.run(50);
  cluster.machines[b].pause(1500);
  key.ask(a, put("twice", KEYED));
  key.ask(c, DELETE);
  resume();
  return key.expect("absent");
}

function touchedDuplicate(seed: number): string {
  const wrongOf = (properties): string => {
    const key = new Key(seed, {}, properties);
    key.cluster.machines[key.a].clock.step(50);
    key.storeTwice(put("session", { "X-TTL": "120" }));
    key.ask(key.b, { method: "POST", headers: { "X-TTL": "86400" } }, TOUCH);
    key.cluster.restart(key.a);
    key.cluster.quiesce();
    key.cluster.world.run(121_000);
    return key.expect("session");
  };
  return wrongOf({}) || wrongOf(LWW);
}

export const SECOND_OFFER_SCENARIOS: Readonly<Record<string, (seed: number) => string>> = {
  ...Object.fromEntries(followers()),
  "a write that is still current keeps its version": unfollowed,
  "a write that is found beside another does not replace that one": besideConcurrent,
  "a write that the silent node has not stored succeeds": neverStored,
  "a cache that has lost the follower does not store the write again": cacheHasLostFollower,
  "a follower under lww records the version that it has read": followerElsewhere,
  "a clock that is ahead undoes no follower": besideFastClock,
  "a second version is older than a follower that it has not met": unheardFollower,
  "a second coordinator asks a quorum for the first version": onlyQuorumKnows,
  "an offer from the future moves no clock": timeFromTheFuture,
  "a second touch does not extend a later write": touchedTwice,
  "a blind put replaces the value that its coordinator has missed": afterShortCut({}),
  "an early response waits for the second round": afterShortCut({}, 20),
  "a second round needs no memory beside its write's": roundOfLargeRecord,
  "a bucket that keeps siblings has no second round": keptSiblings,
  "the duplicates of a dropped value go with it": listOfDropped,
  "two blind puts do not drop each other": twoAtOnce,
  "a put with a context goes to the first replica": contextThenBlind,
  "both versions of a resent first attempt go with a delete": resentFirstAttempt,
  "both versions go with a delete if a hung replica has the first": retryBesideHungReplica,
  "a touched write outlives its duplicate": touchedDuplicate,
};

export const NAMED_SCENES: Scenes = { "second offers": SECOND_OFFER_SCENARIOS };
