/** Old states after a collection: late hints and packets, old replicas, restored backups. None of them brings a deleted value back. */
import { NO_FLOORS } from "../../../../src/cluster/local/buckets/bucket-floors.ts";
import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { type Record, decodeRecord, recordOf } from "../../../../src/causality/record.ts";
import { merge } from "../../../../src/causality/siblings.ts";
import { encodeState } from "../../../../src/cluster/local/replica/join-states.ts";
import type { MergeMessage, PeerReply } from "../../../../src/cluster/peers/peer-messages.ts";
import { CorruptionError } from "../../../../src/base/errors.ts";
import { compareBytes, concatBytes, equalBytes, hex, utf8 } from "../../../../src/base/bytes.ts";
import { systemKey } from "../../../../src/cluster/local/keyspace/replica-store.ts";
import { recordToJson } from "../../../../src/causality/record-json.ts";
import { SUSPECTS_KEPT_MS } from "../../../../src/cluster/repair/tombstones/suspect-store.ts";
import type { Suspects } from "../../../../src/cluster/repair/tombstones/suspects.ts";
import type { WriteRequest } from "../../../../src/quorum/operation.ts";
import { WriteBatch } from "../../../../src/storage/store.ts";
import {
  GC_DELAY_MS,
  collectAll,
  copiesOf,
  tombstonesOf,
  sleep,
  startCollecting,
} from "../../../support/collecting-cluster.ts";
import { HOUR_MS, type ManyNode, type ManyNodes } from "../../../support/many-nodes.ts";
import { codeOf } from "../../../harness/parts/one-node.ts";

const suspectsOf = (node: ManyNode): Suspects => tombstonesOf(node).suspects;

/** `k` has been written, deleted and collected everywhere; what its first owner held when it had the value. */
async function collected(count = 3): Promise<{ cluster: ManyNodes; old: Uint8Array }> {
  const cluster = await startCollecting(count);
  const [first] = cluster.walk("k");
  await cluster.run(first!.put("k", "old"));
  const old = encodeState(first!.recordOf("k"));
  await cluster.run(first!.delete("k"));
  await cluster.pass(100);
  await sleep(cluster, GC_DELAY_MS + HOUR_MS);
  expect((await collectAll(cluster)).collected).toBe(1);
  return { cluster, old };
}

function merged(
  cluster: ManyNodes,
  to: ManyNode,
  from: ManyNode,
  record: Uint8Array,
  purpose: MergeMessage["purpose"],
  key = "k",
): Promise<PeerReply> {
  const { internalKey } = cluster.address(key);
  const how = { isConditional: false, side: undefined } as const;
  return cluster.run(to.ask({ kind: "merge", internalKey, record, purpose, ...how }, from));
}

const textOf = (reply: PeerReply): string => (reply.kind === "failed" ? reply.code : reply.kind);

/** Puts a record under the key as if it had always been there. */
function plant(cluster: ManyNodes, node: ManyNode, record: Uint8Array, key = "k"): Promise<void> {
  const { internalKey } = cluster.address(key);
  return cluster.run(node.opened.store.apply(new WriteBatch().put(internalKey, record)));
}

test("a late hint brings nothing back; it is taken into the side table, so that its sender can let go of it", async () => {
  const { cluster, old } = await collected(5);
  const [first, second] = cluster.walk("k");
  const sender = cluster.walk("k")[4]!;
  expect(textOf(await merged(cluster, first!, sender, old, "handoff"))).toBe("stored");
  expect(copiesOf(cluster, "k")).toEqual(["", "", "", "", ""]);
  expect(suspectsOf(first!).quarantine.list(10)).toHaveLength(1);
  expect(suspectsOf(first!).counters.resurrections).toBe(1);
  expect(await cluster.run(second!.values("k"))).toEqual([]);
  await cluster.close();
});

test.each(["write", "repair"] as const)(
  "a late packet (%s) is refused, with nothing stored under the key",
  async (purpose) => {
    const { cluster, old } = await collected(5);
    for (const owner of cluster.walk("k").slice(0, 3)) {
      const reply = await merged(cluster, owner, cluster.walk("k")[4]!, old, purpose);
      expect(textOf(reply)).toBe("suspect-state");
    }
    expect(copiesOf(cluster, "k")).toEqual(["", "", "", "", ""]);
    await cluster.close();
  },
);

test("what is newer than the floor costs no question, also after collections", async () => {
  const { cluster } = await collected();
  const before = cluster.countSent("repair");
  await cluster.run(cluster.nodes[0]!.put("k", "new"));
  await cluster.run(cluster.nodes[0]!.put("another", "new"));
  await cluster.pass(100);
  expect(cluster.countSent("repair")).toBe(before);
  expect(copiesOf(cluster, "k")).toEqual(["new", "new", "new"]);
  await cluster.close();
});

/** A value of `minter` that is older than the floor of its partition, and that only the owners at `holders` have. */
async function hole(
  holders: readonly number[],
  minter = 0,
): Promise<{ cluster: ManyNodes; record: Uint8Array }> {
  const cluster = await startCollecting(3);
  const owners = cluster.walk("real");
  await cluster.run(owners[minter]!.mintAlone("real", "v"));
  await cluster.run(owners[minter]!.get("real", { level: "ALL" }));
  await cluster.pass(100);
  const record = encodeState(owners[0]!.recordOf("real"));
  const { partition, internalKey } = cluster.address("real");
  for (const owner of owners.filter((_, place) => !holders.includes(place)))
    await cluster.run(owner.opened.store.apply(new WriteBatch().delete(internalKey)));
  await sleep(cluster, GC_DELAY_MS);
  for (const owner of owners)
    tombstonesOf(owner).facts.learnFloor(partition, newest(decodeRecord(record)) + 5);
  return { cluster, record };
}

const newest = (record: Record): number => Math.max(...record.map(({ counterMax }) => counterMax));

test("what a quorum of the owners has is a hole of ours, and is filled", async () => {
  const { cluster, record } = await hole([0, 1]);
  for (const node of cluster.nodes) tombstonesOf(node).facts.resetOwnedSince();
  const [, second, third] = cluster.walk("real");
  expect(textOf(await merged(cluster, third!, second!, record, "repair", "real"))).toBe("stored");
  expect(copiesOf(cluster, "real")).toEqual(["v", "v", "v"]);
  await cluster.close();
});

test("what one owner has that has held the partition without a gap is real, and is applied everywhere", async () => {
  const { cluster, record } = await hole([0]);
  const [first, second, third] = cluster.walk("real");
  for (const node of [second!, third!]) {
    tombstonesOf(node).facts.resetOwnedSince();
    expect(textOf(await merged(cluster, node, first!, record, "repair", "real"))).toBe("stored");
  }
  expect(copiesOf(cluster, "real")).toEqual(["v", "v", "v"]);
  // It stands by itself, too.
  expect(await cluster.run(suspectsOf(first!).review(cluster.address("real").internalKey))).toBe(
    "kept",
  );
  await cluster.close();
});

test("a read meets it, and its repair asks the others before it mends the hole", async () => {
  const { cluster } = await hole([0]);
  const [, second] = cluster.walk("real");
  expect(await cluster.run(second!.values("real", { level: "ALL" }))).toEqual(["v"]);
  await cluster.pass(500);
  expect(copiesOf(cluster, "real")).toEqual(["v", "v", "v"]);
  await cluster.close();
});

/** Writes that depend on what others hold, by who wrote that; and what they leave of it. */
const DEPENDENT: readonly [
  string,
  number,
  (node: ManyNode, holder: ManyNode) => Promise<unknown>,
  string,
][] = [
  ["If-None-Match", 0, (node) => node.put("real", "new", unless("*")), "v"],
  ["If-None-Match, of another's value", 1, (node) => node.put("real", "new", unless("*")), "v"],
  [
    "If-Match",
    1,
    async (node, holder) => {
      const { etag } = await holder.get("real", { level: "ONE" });
      return node.put("real", "new", { condition: { kind: "if-match", etags: [etag] } });
    },
    "new",
  ],
  ["a delete", 1, (node) => node.delete("real"), "-"],
  [
    "a write in a session",
    1,
    async (node, holder) => {
      const { session } = await holder.get("real", { level: "ONE", session: "new" });
      return node.put("real", "new", { session });
    },
    "new",
  ],
];

function unless(etags: "*"): Pick<WriteRequest, "condition"> {
  return { condition: { kind: "if-none-match", etags } };
}

test.each(DEPENDENT)(
  "a write waits until its coordinator has what a quorum holds, however long the others are asked: %s",
  async (_, minter, write, left) => {
    const { cluster } = await hole([1, 2], minter);
    for (const node of cluster.nodes) tombstonesOf(node).facts.resetOwnedSince();
    const [first, second] = cluster.walk("real");
    cluster.intercept = ({ request }) => (request.kind === "repair" ? 200 : undefined);
    const code = await cluster.run(codeOf(write(first!, second!)));
    expect(code).toBe(left === "v" ? "precondition-failed" : "accepted");
    await cluster.pass(1000);
    expect(copiesOf(cluster, "real")).toEqual([left, left, left]);
    await cluster.close();
  },
);

test.each(DEPENDENT)(
  "a write is refused, with nothing written, while the others cannot be asked about what a quorum holds: %s",
  async (_, minter, write) => {
    const { cluster } = await hole([1, 2], minter);
    for (const node of cluster.nodes) tombstonesOf(node).facts.resetOwnedSince();
    const [first, second] = cluster.walk("real");
    cluster.intercept = ({ request }) => (request.kind === "repair" ? "lost" : undefined);
    const code = await cluster.run(codeOf(write(first!, second!)));
    expect(code).toBe("unavailable");
    await cluster.pass(1000);
    expect(copiesOf(cluster, "real")).toEqual(["", "v", "v"]);
    await cluster.close();
  },
);

test("while too few owners answer nothing is decided: the sender keeps it and comes again", async () => {
  const { cluster, record } = await hole([0, 1]);
  for (const node of cluster.nodes) tombstonesOf(node).facts.resetOwnedSince();
  const [first, second, third] = cluster.walk("real");
  cluster.intercept = ({ to, request }) =>
    request.kind === "repair" && (to === first || to === second) ? "refused" : undefined;
  expect(textOf(await merged(cluster, third!, second!, record, "handoff", "real"))).toBe(
    "suspect-state",
  );
  expect(third!.stored("real")).toEqual([]);
  cluster.intercept = undefined;
  expect(textOf(await merged(cluster, third!, second!, record, "handoff", "real"))).toBe("stored");
  expect(third!.stored("real")).toEqual(["v"]);
  await cluster.close();
});

test("an owner that is syncing has no vote", async () => {
  const { cluster, old } = await collected();
  const [first, second, third] = cluster.walk("k");
  cluster.setPhase("syncing", second!, third!);
  expect(textOf(await merged(cluster, first!, second!, old, "handoff"))).toBe("suspect-state");
  expect(suspectsOf(first!).quarantine.held.count).toBe(0);
  await cluster.close();
});

test("an old state joined with a new write is taken apart: the write stays, the old value does not come back", async () => {
  const { cluster, old } = await collected(5);
  const [first] = cluster.walk("k");
  const other = cluster.walk("k")[4]!;
  await cluster.run(first!.put("k", "new"));
  const both = [...decodeRecord(old), ...first!.recordOf("k")]
    .filter((entry, i, all) => all.findIndex(({ actor }) => actor === entry.actor) === i)
    .map((entry) => ({ ...entry, actor: entry.actor }));
  // The minter is one actor, so its own later dot covers the old one; give the old value to a foreign one.
  const foreign = decodeRecord(old).map((entry) => ({
    ...entry,
    actor: `${other.id}00000001` as (typeof entry)["actor"],
  }));
  const record = encodeState(
    [...foreign, ...both.filter(({ counterMax }) => counterMax > newest(decodeRecord(old)))].sort(
      (a, b) => (a.actor < b.actor ? -1 : 1),
    ),
  );
  expect(textOf(await merged(cluster, first!, other, record, "handoff"))).toBe("stored");
  expect(first!.stored("k")).toEqual(["new"]);
  const kept = suspectsOf(first!).quarantine.list(10);
  expect(kept.map(({ broughtBy }) => broughtBy)).toEqual([other.id]);
  await cluster.close();
});

test("a rejected value leaves no causal context behind, so the value that it replaced stays", async () => {
  const cluster = await startCollecting(5);
  const [first, , , , other] = cluster.walk("k");
  await cluster.run(first!.put("k", "replaced", { level: "ALL" }));
  const [entry] = decodeRecord(encodeState(first!.recordOf("k")));
  const counter = entry!.counterMax + 1;
  const { payload } = entry!.values[0]!;
  const actor = `${other!.id}00000001` as Record[number]["actor"];
  const update = merge([{ ...entry!, values: [] }], recordOf({ actor, counter, payload }));
  await sleep(cluster, GC_DELAY_MS + HOUR_MS);
  tombstonesOf(first!).facts.learnFloor(cluster.address("k").partition, counter);
  const reply = await merged(cluster, first!, other!, encodeState(update), "handoff");
  expect(textOf(reply)).toBe("stored");
  expect(first!.stored("k")).toEqual(["replaced"]);
  expect(suspectsOf(first!).quarantine.list(10)[0]!.record).toEqual(update);
  await cluster.close();
});

test("what an owner knows to be superseded is left to that owner, and not kept for anybody", async () => {
  const { cluster, record } = await hole([0, 1]);
  const [first, second, third] = cluster.walk("real");
  await cluster.run(second!.delete("real", { level: "ONE", context: "" }));
  for (const node of [first!, third!])
    await cluster.run(
      node.opened.store.apply(new WriteBatch().delete(cluster.address("real").internalKey)),
    );
  expect(textOf(await merged(cluster, third!, first!, record, "repair", "real"))).toBe("stored");
  expect(third!.stored("real")).toEqual([]);
  expect(suspectsOf(third!).counters.superseded).toBe(1);
  expect(suspectsOf(third!).quarantine.held.count).toBe(0);
  await cluster.close();
});

test("an old replica that is not believed withdraws what nobody can vouch for, and the copies are equal", async () => {
  const { cluster, old } = await collected();
  const [first, second, third] = cluster.walk("k");
  await plant(cluster, third!, old);
  tombstonesOf(third!).facts.resetOwnedSince();
  const real = await cluster.run(third!.put("real", "v"));
  expect(real).toBeDefined();
  for (const other of [first!, second!])
    expect(textOf(await merged(cluster, other, third!, old, "repair"))).toBe("suspect-state");
  const { internalKey } = cluster.address("k");
  expect(await cluster.run(suspectsOf(third!).review(internalKey))).toBe("withdrawn");
  expect(await cluster.run(suspectsOf(third!).review(internalKey))).toBe("kept");
  expect(copiesOf(cluster, "k")).toEqual(["", "", ""]);
  expect(await cluster.run(third!.values("real"))).toEqual(["v"]);
  const [kept] = suspectsOf(third!).quarantine.list(10);
  expect(kept!.broughtBy).toBe(third!.id);
  await cluster.close();
});

test("a review without a quorum changes nothing", async () => {
  const { cluster, old } = await collected();
  const [first, second, third] = cluster.walk("k");
  await plant(cluster, third!, old);
  tombstonesOf(third!).facts.resetOwnedSince();
  cluster.down(first!, second!);
  const review = cluster.run(suspectsOf(third!).review(cluster.address("k").internalKey));
  expect(await review.catch((thrown: { code: string }) => thrown.code)).toBe("unavailable");
  expect(third!.stored("k")).toEqual(["old"]);
  await cluster.close();
});

test("the operator can accept what was set aside: it comes to all owners, once", async () => {
  const { cluster, old } = await collected(5);
  const [first, second] = cluster.walk("k");
  await merged(cluster, first!, cluster.walk("k")[4]!, old, "handoff");
  await merged(cluster, second!, cluster.walk("k")[4]!, old, "handoff");
  const { internalKey } = cluster.address("k");
  expect(await cluster.run(suspectsOf(first!).accept(internalKey))).toBe(true);
  expect(copiesOf(cluster, "k").slice(0, 3)).toEqual(["old", "old", "old"]);
  for (const node of [first!, second!]) expect(suspectsOf(node).quarantine.held.count).toBe(0);
  expect(await cluster.run(suspectsOf(first!).accept(internalKey))).toBe(false);
  await cluster.close();
});

test("what was set aside is there after a restart, and goes after thirty days", async () => {
  const { cluster, old } = await collected(5);
  const [first] = cluster.walk("k");
  await merged(cluster, first!, cluster.walk("k")[4]!, old, "handoff");
  await cluster.run(first!.restart());
  const { quarantine } = suspectsOf(first!);
  expect(quarantine.held.count).toBe(1);
  const nowMs = first!.local.nowMs();
  expect(await cluster.run(quarantine.sweep(nowMs))).toBe(0);
  expect(await cluster.run(quarantine.sweep(nowMs + SUSPECTS_KEPT_MS + 1))).toBe(1);
  expect(quarantine.held).toEqual({ count: 0, bytes: 0 });
  await cluster.close();
});

test("what a later version has set aside hides nothing else from the operator, and stays", async () => {
  const { cluster, old } = await collected();
  const { store } = cluster.nodes[0]!.opened;
  const { quarantine } = suspectsOf(cluster.nodes[0]!);
  const batch = new WriteBatch();
  const keys = ["a", "b", "c"].map((key) => cluster.address(key).internalKey).sort(compareBytes);
  for (const internalKey of keys) {
    const record = decodeRecord(old);
    quarantine.addTo(batch, { internalKey, sinceMs: 5, broughtBy: cluster.nodes[1]!.id, record });
  }
  await cluster.run(store.apply(batch));
  const middle = concatBytes(systemKey("suspect/"), keys[1]!);
  const later = new Uint8Array([9, ...store.get(middle)!.value.subarray(1)]);
  await cluster.run(store.apply(new WriteBatch().put(middle, later)));
  const listed = quarantine.list(10).map(({ internalKey }) => hex(internalKey));
  expect(listed).toEqual([hex(keys[0]!), hex(keys[2]!)]);
  expect(await cluster.run(quarantine.sweep(SUSPECTS_KEPT_MS + 10))).toBe(2);
  expect(quarantine.held.count).toBe(1);
  expect(store.get(middle)!.value).toEqual(later);
  await cluster.close();
});

test("an import of an old state into a cluster that has collected it is told that it is suspect", async () => {
  const { cluster, old } = await collected();
  const [first] = cluster.walk("k");
  const { local } = first!;
  const place = local.buckets.locate(cluster.address("k").internalKey);
  const merge = local.data.replica.merge(place, decodeRecord(old));
  const code = await cluster.run(
    Promise.resolve(merge).catch((thrown: { code: string }) => thrown.code),
  );
  expect(code).toBe("suspect-state");
  expect(first!.stored("k")).toEqual([]);
  await cluster.close();
});

test("an import counts the values that it costs a lww bucket, also where the others are asked before it is merged", async () => {
  const { cluster, record } = await hole([1, 2], 1);
  const [first] = cluster.walk("real");
  const { clients } = first!;
  await cluster.run(clients.buckets.set("demo", "put", { conflicts: "lww" }));
  await cluster.run(first!.mintAlone("real", "newer"));
  await cluster.run(
    first!.local.buckets.floors.merge([["demo", { ...NO_FLOORS, ownHlc: first!.local.tick() }]]),
  );
  const exported = { key: utf8("real"), record: recordToJson(decodeRecord(record)) };
  expect(await cluster.run(clients.keys.importMerge("demo", exported))).toBe(1);
  expect(first!.stored("real")).toEqual(["newer"]);
  await cluster.close();
});

test("what damage has left of a collected key is judged by the others, though it cannot be read here", async () => {
  const { cluster, old } = await collected();
  const [first] = cluster.walk("k");
  const { local, opened } = first!;
  const { internalKey } = cluster.address("k");
  const place = local.buckets.locate(internalKey);
  const get = opened.store.get.bind(opened.store);
  opened.store.get = (key) => {
    if (equalBytes(key, internalKey)) throw new CorruptionError("lost", "", -1);
    return get(key);
  };
  const source = { node: first!.id, purpose: "exchange", ownedSince: 0 } as const;
  const how = { isHealing: true, source };
  const merge = local.data.replica.merge(place, decodeRecord(old), how);
  const code = await cluster.run(
    Promise.resolve(merge).catch((thrown: { code: string }) => thrown.code),
  );
  expect(code).toBe("suspect-state");
  await cluster.close();
});

test.each([1, 2, 3, 4, 5, 6])(
  "whatever old states come back, however late and to whom, nothing that was deleted is read again, seed %d",
  async (seed) => {
    const prng = new Prng(`resurrection/${seed}`);
    const cluster = await startCollecting(5);
    const keys = Array.from({ length: 12 }, (_, i) => `k${i}`);
    const olds = new Map<string, Uint8Array[]>();
    const faulty = (): void => {
      const victim = prng.below(8);
      cluster.intercept = ({ to, request }) => {
        const isHit = to.index === victim && request.kind !== "coordinate";
        return isHit ? (["lost", "refused", "mute", "cut"] as const)[seed % 4] : undefined;
      };
    };
    const seen = (key: string): void => {
      for (const node of cluster.walk(key).slice(0, 3)) {
        const record = node.recordOf(key);
        if (record.length > 0) olds.set(key, [...(olds.get(key) ?? []), encodeState(record)]);
      }
    };
    for (const key of keys) {
      const node = cluster.nodes[prng.below(5)]!;
      for (let i = 0; i <= prng.below(3); i++) await cluster.run(node.put(key, `${key}/${i}`));
      await cluster.pass(50);
      seen(key);
    }
    for (const key of keys) {
      const node = cluster.nodes[prng.below(5)]!;
      const { context } = await cluster.run(node.get(key, { level: "ALL" }));
      await cluster.run(node.delete(key, { context }));
    }
    await cluster.pass(1000);
    await sleep(cluster, GC_DELAY_MS + HOUR_MS);
    for (let round = 0; round < 6; round++) {
      faulty();
      await collectAll(cluster);
      if (prng.chance(0.5)) {
        cluster.intercept = undefined;
        const node = cluster.nodes[prng.below(5)]!;
        await cluster.run(node.restart());
        await cluster.run(tombstonesOf(node).ownershipChanged());
      }
      for (let i = 0; i < 12; i++) {
        const key = keys[prng.below(keys.length)]!;
        const to = cluster.walk(key)[prng.below(3)]!;
        const record = olds.get(key)![prng.below(olds.get(key)!.length)]!;
        const purpose = (["write", "repair", "handoff"] as const)[prng.below(3)]!;
        await merged(cluster, to, cluster.nodes[prng.below(5)]!, record, purpose, key);
        expect(to.stored(key).filter((value) => value !== "-")).toEqual([]);
      }
    }
    cluster.intercept = undefined;
    await collectAll(cluster);
    await collectAll(cluster);
    for (const key of keys) {
      expect(copiesOf(cluster, key)).toEqual(["", "", "", "", ""]);
      expect(await cluster.run(cluster.nodes[0]!.values(key, { level: "ALL" }))).toEqual([]);
    }
    await cluster.close();
  },
);
