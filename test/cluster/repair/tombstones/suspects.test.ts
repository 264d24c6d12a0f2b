/** Old states after a collection: late hints and packets, old replicas, restored backups. None of them brings a deleted value back. */
import { NO_FLOORS } from "../../../../src/cluster/local/buckets/bucket-floors.ts";
import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { decodeRecord, recordOf } from "../../../../src/causality/record.ts";
import { merge } from "../../../../src/causality/siblings.ts";
import { encodeState } from "../../../../src/cluster/local/replica/join-states.ts";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { compareBytes, concatBytes, equalBytes, hex, utf8 } from "../../../../src/base/bytes.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { recordToJson } from "../../../../src/causality/record-json.ts";
import { SUSPECTS_KEPT_MS } from "../../../../src/cluster/repair/tombstones/suspect-store.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import { CollectingCluster, GC_DELAY_MS } from "../../../support/collecting-cluster.ts";
import { replyOf } from "../../../support/peer-reply.ts";
import { HOUR_MS, codeOf, every } from "../../../support/scripted-cluster.ts";

const suspectsOf = (node) => node.parts.tombstones.suspects;

/** `k` has been written, deleted and collected everywhere; what its first owner held when it had the value. */
function collected(count = 3) {
  const cluster = new CollectingCluster(count);
  const [first] = cluster.walk("k");
  first.put("k", "old");
  const old = encodeState(first.recordOf("k"));
  first.delete("k");
  cluster.pass(100);
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  expect(cluster.collectAll().collected).toBe(1);
  return { cluster, old };
}

/** Sends a record to be merged. Returns "stored", or the code of the refusal. */
function merged(to, from, record, purpose, key = "k") {
  const { internalKey } = to.cluster.address(key);
  const reply = replyOf(
    to,
    { kind: "merge", internalKey, record, purpose, isConditional: false },
    from,
  );
  return reply.kind === "failed" ? reply.code : reply.kind;
}

/** Puts a record under `k` as if it had always been there. */
function plant({ cluster, store }, record) {
  cluster.run(store.apply(new WriteBatch().put(cluster.address("k").internalKey, record)));
}

test("a late hint brings nothing back; it is taken into the side table, so that its sender can let go of it", () => {
  const { cluster, old } = collected(4);
  const [first, second] = cluster.walk("k");
  const sender = cluster.walk("k")[3];
  expect(merged(first, sender, old, "handoff")).toBe("stored");
  expect(cluster.copiesOf("k")).toEqual(["", "", "", ""]);
  expect(suspectsOf(first).quarantine.list(10)).toHaveLength(1);
  expect(suspectsOf(first).counters.resurrections).toBe(1);
  expect(second.values("k")).toEqual([]);
});

test.each(["write", "repair"])(
  "a late packet (%s) is refused, with nothing stored under the key",
  (purpose) => {
    const { cluster, old } = collected(4);
    for (const owner of cluster.walk("k").slice(0, 3)) {
      const reply = merged(owner, cluster.walk("k")[3], old, purpose);
      expect(reply).toBe("suspect-state");
    }
    expect(cluster.copiesOf("k")).toEqual(["", "", "", ""]);
  },
);

test("what is newer than the floor costs no question, also after collections", () => {
  const { cluster } = collected();
  const before = cluster.countSent("repair");
  cluster.nodes[0].put("k", "new");
  cluster.nodes[0].put("another", "new");
  cluster.pass(100);
  expect(cluster.countSent("repair")).toBe(before);
  expect(cluster.copiesOf("k")).toEqual(["new", "new", "new"]);
});

/** A value of `minter` that is older than the floor of its partition, and that only the owners at `holders` have. */
function hole(holders, minter = 0) {
  const cluster = new CollectingCluster(3);
  const owners = cluster.walk("real");
  owners[minter].mintAlone("real", "v");
  owners[minter].get("real", { level: "ALL" });
  cluster.pass(100);
  const record = encodeState(owners[0].recordOf("real"));
  const { partition, internalKey } = cluster.address("real");
  for (const owner of owners.filter((_, place) => !holders.includes(place)))
    cluster.run(owner.store.apply(new WriteBatch().delete(internalKey)));
  cluster.sleep(GC_DELAY_MS);
  for (const owner of owners)
    owner.parts.tombstones.facts.learnFloor(partition, newest(decodeRecord(record)) + 5);
  return { cluster, record };
}

const newest = (record) => Math.max(...record.map(({ counterMax }) => counterMax));

test("what a quorum of the owners has is a hole of ours, and is filled", () => {
  const { cluster, record } = hole([0, 1]);
  for (const node of cluster.nodes) node.parts.tombstones.facts.resetOwnedSince();
  const [, second, third] = cluster.walk("real");
  expect(merged(third, second, record, "repair", "real")).toBe("stored");
  expect(cluster.copiesOf("real")).toEqual(["v", "v", "v"]);
});

test("what one owner has that has held the partition without a gap is real, and is applied everywhere", () => {
  const { cluster, record } = hole([0]);
  const [first, second, third] = cluster.walk("real");
  for (const node of [second, third]) {
    node.parts.tombstones.facts.resetOwnedSince();
    expect(merged(node, first, record, "repair", "real")).toBe("stored");
  }
  expect(cluster.copiesOf("real")).toEqual(["v", "v", "v"]);
  // It stands by itself, too.
  expect(cluster.run(suspectsOf(first).review(cluster.address("real").internalKey))).toBe("kept");
});

test("a read meets it, and its repair asks the others before it mends the hole", () => {
  const { cluster } = hole([0]);
  const [, second] = cluster.walk("real");
  expect(second.values("real", { level: "ALL" })).toEqual(["v"]);
  cluster.pass(500);
  expect(cluster.copiesOf("real")).toEqual(["v", "v", "v"]);
});

/** Writes that depend on what others hold, by who wrote that; and what they leave of it. */
const DEPENDENT = [
  ["If-None-Match", 0, (node) => node.put("real", "new", unless("*")), "v"],
  ["If-None-Match, of another's value", 1, (node) => node.put("real", "new", unless("*")), "v"],
  [
    "If-Match",
    1,
    (node, holder) => {
      const { etag } = holder.get("real", { level: "ONE" });
      return node.put("real", "new", { condition: { kind: "if-match", etags: [etag] } });
    },
    "new",
  ],
  ["a delete", 1, (node) => node.delete("real"), "-"],
  [
    "a write in a session",
    1,
    (node, holder) => {
      const { session } = holder.get("real", { level: "ONE", session: "new" });
      return node.put("real", "new", { session });
    },
    "new",
  ],
];

const unless = (etags) => ({ condition: { kind: "if-none-match", etags } });

test.each(DEPENDENT)(
  "a write waits until its coordinator has what a quorum holds, however long the others are asked: %s",
  (_, minter, write, left) => {
    const { cluster } = hole([1, 2], minter);
    for (const node of cluster.nodes) node.parts.tombstones.facts.resetOwnedSince();
    const [first, second] = cluster.walk("real");
    cluster.intercept = every("repair", 200);
    const code = codeOf(() => write(first, second));
    expect(code).toBe(left === "v" ? "precondition-failed" : "accepted");
    cluster.pass(1000);
    expect(cluster.copiesOf("real")).toEqual([left, left, left]);
  },
);

test.each(DEPENDENT)(
  "a write is refused, with nothing written, while the others cannot be asked about what a quorum holds: %s",
  (_, minter, write) => {
    const { cluster } = hole([1, 2], minter);
    for (const node of cluster.nodes) node.parts.tombstones.facts.resetOwnedSince();
    const [first, second] = cluster.walk("real");
    cluster.intercept = every("repair", "lost");
    const code = codeOf(() => write(first, second));
    expect(code).toBe("unavailable");
    cluster.pass(1000);
    expect(cluster.copiesOf("real")).toEqual(["", "v", "v"]);
  },
);

test("while too few owners answer nothing is decided: the sender keeps it and comes again", () => {
  const { cluster, record } = hole([0, 1]);
  for (const node of cluster.nodes) node.parts.tombstones.facts.resetOwnedSince();
  const [first, second, third] = cluster.walk("real");
  cluster.intercept = ({ to, request }) =>
    request.kind === "repair" && (to === first || to === second) ? "refused" : undefined;
  expect(merged(third, second, record, "handoff", "real")).toBe("suspect-state");
  expect(third.stored("real")).toEqual([]);
  cluster.intercept = undefined;
  expect(merged(third, second, record, "handoff", "real")).toBe("stored");
  expect(third.stored("real")).toEqual(["v"]);
});

test("an owner that is syncing has no vote", () => {
  const { cluster, old } = collected();
  const [first, second, third] = cluster.walk("k");
  cluster.syncing(second, third);
  expect(merged(first, second, old, "handoff")).toBe("suspect-state");
  expect(suspectsOf(first).quarantine.held.count).toBe(0);
});

test("owners that all wait for an old hint decide on it together", () => {
  const { cluster, old } = collected(4);
  const [first, second, third, sender] = cluster.walk("k");
  cluster.syncing(first, second, third);
  expect(merged(first, sender, old, "handoff")).toBe("stored");
  expect([first.stored("k"), suspectsOf(first).quarantine.held.count]).toEqual([[], 1]);
});

test("an old state joined with a new write is taken apart: the write stays, the old value does not come back", () => {
  const { cluster, old } = collected(4);
  const [first] = cluster.walk("k");
  const other = cluster.walk("k")[3];
  first.put("k", "new");
  const both = [...decodeRecord(old), ...first.recordOf("k")]
    .filter((entry, i, all) => all.findIndex(({ actor }) => actor === entry.actor) === i)
    .map((entry) => ({ ...entry, actor: entry.actor }));
  // The minter is one actor, so its own later dot covers the old one; give the old value to a foreign one.
  const foreign = decodeRecord(old).map((entry) => ({
    ...entry,
    actor: `${other.id}00000001`,
  }));
  const record = encodeState(
    [...foreign, ...both.filter(({ counterMax }) => counterMax > newest(decodeRecord(old)))].sort(
      (a, b) => (a.actor < b.actor ? -1 : 1),
    ),
  );
  expect(merged(first, other, record, "handoff")).toBe("stored");
  expect(first.stored("k")).toEqual(["new"]);
  const kept = suspectsOf(first).quarantine.list(10);
  expect(kept.map(({ broughtBy }) => broughtBy)).toEqual([other.id]);
});

test("a rejected value leaves no causal context behind, so the value that it replaced stays", () => {
  const cluster = new CollectingCluster(4);
  const [first, , , other] = cluster.walk("k");
  first.put("k", "replaced", { level: "ALL" });
  const [entry] = decodeRecord(encodeState(first.recordOf("k")));
  const counter = entry.counterMax + 1;
  const { payload } = entry.values[0];
  const actor = `${other.id}00000001`;
  const update = merge([{ ...entry, values: [] }], recordOf({ actor, counter, payload }));
  cluster.sleep(GC_DELAY_MS + HOUR_MS);
  first.parts.tombstones.facts.learnFloor(cluster.address("k").partition, counter);
  const reply = merged(first, other, encodeState(update), "handoff");
  expect(reply).toBe("stored");
  expect(first.stored("k")).toEqual(["replaced"]);
  expect(suspectsOf(first).quarantine.list(10)[0].record).toEqual(update);
});

test("what an owner knows to be superseded is left to that owner, and not kept for anybody", () => {
  const { cluster, record } = hole([0, 1]);
  const [first, second, third] = cluster.walk("real");
  second.delete("real", { level: "ONE", context: "" });
  for (const node of [first, third])
    cluster.run(node.store.apply(new WriteBatch().delete(cluster.address("real").internalKey)));
  expect(merged(third, first, record, "repair", "real")).toBe("stored");
  expect(third.stored("real")).toEqual([]);
  expect(suspectsOf(third).counters.superseded).toBe(1);
  expect(suspectsOf(third).quarantine.held.count).toBe(0);
});

test("an old replica that is not believed withdraws what nobody can vouch for, and the copies are equal", () => {
  const { cluster, old } = collected();
  const [first, second, third] = cluster.walk("k");
  plant(third, old);
  third.parts.tombstones.facts.resetOwnedSince();
  const real = third.put("real", "v");
  expect(real).toBeDefined();
  for (const other of [first, second])
    expect(merged(other, third, old, "repair")).toBe("suspect-state");
  const { internalKey } = cluster.address("k");
  expect(cluster.run(suspectsOf(third).review(internalKey))).toBe("withdrawn");
  expect(cluster.run(suspectsOf(third).review(internalKey))).toBe("kept");
  expect(cluster.copiesOf("k")).toEqual(["", "", ""]);
  expect(third.values("real")).toEqual(["v"]);
  const [kept] = suspectsOf(third).quarantine.list(10);
  expect(kept.broughtBy).toBe(third.id);
});

test("a review without a quorum changes nothing", () => {
  const { cluster, old } = collected();
  const [first, second, third] = cluster.walk("k");
  plant(third, old);
  third.parts.tombstones.facts.resetOwnedSince();
  cluster.down(first, second);
  const review = suspectsOf(third).review(cluster.address("k").internalKey);
  expect(codeOf(() => cluster.run(review))).toBe("unavailable");
  expect(third.stored("k")).toEqual(["old"]);
});

test("the operator can accept what was set aside: it comes to all owners, once", () => {
  const { cluster, old } = collected(4);
  const [first, second] = cluster.walk("k");
  merged(first, cluster.walk("k")[3], old, "handoff");
  merged(second, cluster.walk("k")[3], old, "handoff");
  const { internalKey } = cluster.address("k");
  expect(cluster.run(suspectsOf(first).accept(internalKey))).toBe(true);
  expect(cluster.copiesOf("k").slice(0, 3)).toEqual(["old", "old", "old"]);
  for (const node of [first, second]) expect(suspectsOf(node).quarantine.held.count).toBe(0);
  expect(cluster.run(suspectsOf(first).accept(internalKey))).toBe(false);
});

test("what was set aside is there after a restart, and goes after thirty days", () => {
  const { cluster, old } = collected(4);
  const [first] = cluster.walk("k");
  merged(first, cluster.walk("k")[3], old, "handoff");
  first.restart();
  const { quarantine } = suspectsOf(first);
  expect(quarantine.held.count).toBe(1);
  const nowMs = first.local.nowMs();
  expect(cluster.run(quarantine.sweep(nowMs))).toBe(0);
  expect(cluster.run(quarantine.sweep(nowMs + SUSPECTS_KEPT_MS + 1))).toBe(1);
  expect(quarantine.held).toEqual({ count: 0, bytes: 0 });
});

test("what a later version has set aside hides nothing else from the operator, and stays", () => {
  const { cluster, old } = collected();
  const { store } = cluster.nodes[0];
  const { quarantine } = suspectsOf(cluster.nodes[0]);
  const batch = new WriteBatch();
  const keys = ["a", "b", "c"].map((key) => cluster.address(key).internalKey).sort(compareBytes);
  for (const internalKey of keys) {
    const record = decodeRecord(old);
    quarantine.addTo(batch, { internalKey, sinceMs: 5, broughtBy: cluster.nodes[1].id, record });
  }
  cluster.run(store.apply(batch));
  const middle = concatBytes(systemKey("suspect/"), keys[1]);
  const later = new Uint8Array([9, ...store.get(middle).value.subarray(1)]);
  cluster.run(store.apply(new WriteBatch().put(middle, later)));
  const listed = quarantine.list(10).map(({ internalKey }) => hex(internalKey));
  expect(listed).toEqual([hex(keys[0]), hex(keys[2])]);
  expect(cluster.run(quarantine.sweep(SUSPECTS_KEPT_MS + 10))).toBe(2);
  expect(quarantine.held.count).toBe(1);
  expect(store.get(middle).value).toEqual(later);
});

test("an import of an old state into a cluster that has collected it is told that it is suspect", () => {
  const { cluster, old } = collected();
  const [first] = cluster.walk("k");
  const { local } = first;
  const place = local.buckets.locate(cluster.address("k").internalKey);
  const merge = local.data.replica.merge(place, decodeRecord(old));
  expect(codeOf(() => cluster.run(merge))).toBe("suspect-state");
  expect(first.stored("k")).toEqual([]);
});

test("an import counts the values that it costs a lww bucket, also where the others are asked before it is merged", () => {
  const { cluster, record } = hole([1, 2], 1);
  const [first] = cluster.walk("real");
  const { clients } = first;
  cluster.run(clients.buckets.set("demo", "put", { conflicts: "lww" }));
  first.mintAlone("real", "newer");
  cluster.run(
    first.local.buckets.floors.merge([["demo", { ...NO_FLOORS, ownHlc: first.local.tick() }]]),
  );
  const exported = { key: utf8("real"), record: recordToJson(decodeRecord(record)) };
  expect(cluster.run(clients.keys.importMerge("demo", exported))).toBe(1);
  expect(first.stored("real")).toEqual(["newer"]);
});

test("what damage has left of a collected key is judged by the others, though it cannot be read here", () => {
  const { cluster, old } = collected();
  const [first] = cluster.walk("k");
  const { local, store } = first;
  const { internalKey } = cluster.address("k");
  const place = local.buckets.locate(internalKey);
  const get = store.get.bind(store);
  store.get = (key) => {
    if (equalBytes(key, internalKey)) throw new CorruptionError("lost", "", -1);
    return get(key);
  };
  const source = { node: first.id, purpose: "exchange", ownedSince: 0 };
  const how = { isHealing: true, source };
  const merge = local.data.replica.merge(place, decodeRecord(old), how);
  expect(codeOf(() => cluster.run(merge))).toBe("suspect-state");
});

test.each([1, 2, 3, 4, 5, 6])(
  "whatever old states come back, however late and to whom, nothing that was deleted is read again, seed %d",
  (seed) => {
    const prng = new Prng(`resurrection/${seed}`);
    const cluster = new CollectingCluster(5);
    const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
    const olds = new Map();
    const faulty = () => {
      const victim = prng.below(8);
      cluster.intercept = ({ to, request }) => {
        const isHit = to.index === victim && request.kind !== "coordinate";
        return isHit ? ["lost", "refused", "mute", "cut"][seed % 4] : undefined;
      };
    };
    const seen = (key) => {
      for (const node of cluster.walk(key).slice(0, 3)) {
        const record = node.recordOf(key);
        if (record.length > 0) olds.set(key, [...(olds.get(key) ?? []), encodeState(record)]);
      }
    };
    for (const key of keys) {
      const node = cluster.nodes[prng.below(5)];
      for (let i = 0; i <= prng.below(3); i++) node.put(key, `${key}/${i}`);
      cluster.pass(50);
      seen(key);
    }
    for (const key of keys) {
      const node = cluster.nodes[prng.below(5)];
      const { context } = node.get(key, { level: "ALL" });
      node.delete(key, { context });
    }
    cluster.pass(1000);
    cluster.sleep(GC_DELAY_MS + HOUR_MS);
    for (let round = 0; round < 6; round++) {
      faulty();
      cluster.collectAll();
      if (prng.chance(0.5)) {
        cluster.intercept = undefined;
        const node = cluster.nodes[prng.below(5)];
        node.restart();
      }
      for (let i = 0; i < 12; i++) {
        const key = keys[prng.below(keys.length)];
        const to = cluster.walk(key)[prng.below(3)];
        const record = olds.get(key)[prng.below(olds.get(key).length)];
        const purpose = ["write", "repair", "handoff"][prng.below(3)];
        merged(to, cluster.nodes[prng.below(5)], record, purpose, key);
        expect(to.stored(key).filter((value) => value !== "-")).toEqual([]);
      }
    }
    cluster.intercept = undefined;
    cluster.collectAll();
    cluster.collectAll();
    for (const key of keys) {
      expect(cluster.copiesOf(key)).toEqual(["", "", "", "", ""]);
      expect(cluster.nodes[0].values(key, { level: "ALL" })).toEqual([]);
    }
  },
);
