/** Layouts and what is said about them; buckets, hints and trees as they are kept. */
import fc from "fast-check";
import {
  BUCKET_ENTRIES,
  decodeEntry,
  encodeEntry,
  type BucketEntry,
} from "../../src/cluster/local/buckets/bucket-entry.ts";
import {
  BUCKET_NEWS,
  TABLE_DIFFERENCE,
  TABLE_HASHES,
  TABLE_QUESTION,
} from "../../src/cluster/local/buckets/table-messages.ts";
import {
  FENCE_ANSWER,
  FENCE_QUESTION,
  STORED_VOTE,
} from "../../src/cluster/local/buckets/fence-messages.ts";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import type { Message } from "../../src/base/encoding/message-table.ts";
import { decodeReminder, encodeReminder } from "../../src/cluster/local/keyspace/expiry-index.ts";
import {
  CLAIM_ANSWER,
  CLAIM_REQUEST,
  JOIN_REQUEST,
  type ClaimAnswer,
  type JoinRequest,
  readRequest,
} from "../../src/cluster/membership/join-messages.ts";
import {
  decodeHint,
  encodeHint,
  type Hint,
  mergeHints,
} from "../../src/cluster/local/hints/hint-format.ts";
import { JOIN } from "../../src/cluster/membership/layout/layout-join.ts";
import * as votes from "../../src/cluster/membership/layout/layout-vote.ts";
import {
  type LeafChange,
  decodeChanges,
  writeChange,
} from "../../src/cluster/repair/anti-entropy/merkle-journal.ts";
import { decodeForest, encodeForest } from "../../src/cluster/repair/anti-entropy/merkle-store.ts";
import { MerkleForest } from "../../src/merkle/merkle-forest.ts";
import { decodeLayout, encodeLayout } from "../../src/ring/layout.ts";
import { differenceOf } from "../../src/ring/layout-difference.ts";
import { LayoutState } from "../../src/ring/layout-state.ts";
import { CHANGE, type LayoutChange } from "../../src/ring/staged-changes.ts";
import { arbitraryRecord } from "../support/models/arbitrary-record.ts";
import * as some from "./arbitrary-cluster.ts";
import { bytesOf } from "./causality-decoders.ts";
import { type Decoder, decoder, encoded, readAll, REFUSED } from "./decoder.ts";
import { LAYOUT_NEWS_DECODERS } from "./layout-news-decoders.ts";

const { bytes, nodeId, u32, whole } = some;
const flag = fc.boolean();

// The ring.

const changeOf = (change: LayoutChange): Uint8Array =>
  encoded((writer) => CHANGE.write(writer, change));
const ballot = fc.record({ round: whole, node: nodeId });
const proposal = fc.record({ layout: some.layout, lost: fc.array(nodeId, { maxLength: 3 }) });
const base = { baseVersion: whole, baseHash: u32, ballot };
const question: fc.Arbitrary<votes.Question> = fc.oneof(
  fc.record({ kind: fc.constantFrom("prepare" as const, "tell" as const), ...base }),
  fc.record({ kind: fc.constant("removal" as const), ...base }),
  fc.record({ kind: fc.constant("accept" as const), ...base, proposal }),
  fc.record({
    kind: fc.constant("acceptChange" as const),
    ...base,
    difference: fc.tuple(some.layout, some.layout).map(([from, to]) => differenceOf(from, to)),
    lost: fc.array(nodeId, { maxLength: 3 }),
  }),
);
const vote: fc.Arbitrary<votes.Vote> = fc.record({
  isGranted: flag,
  promised: ballot,
  accepted: fc.option(fc.record({ ballot, proposal }), { nil: undefined }),
});
const fresh: fc.Arbitrary<ClaimAnswer["of"]> = some.layoutMember.map((member) => ({
  kind: "fresh",
  member,
}));
const forked: fc.Arbitrary<ClaimAnswer["of"]> = some.layoutState.map((layouts) => ({
  kind: "forked",
  fork: { name: "rehearsal", originId: some.CLUSTER_ID },
  clusterId: some.CLUSTER_ID,
  clusterSecret: some.CLUSTER_ID,
  layouts,
}));
const formed: fc.Arbitrary<ClaimAnswer["of"]> = some.layoutState.map((layouts) => ({
  kind: "formed",
  clusterId: some.CLUSTER_ID,
  clusterSecret: some.CLUSTER_ID,
  layouts,
}));

const ring: readonly Decoder[] = [
  ...LAYOUT_NEWS_DECODERS,
  decoder({
    name: "layout",
    covers: ["ring/layout.ts decodeLayout"],
    valid: some.layout.map(encodeLayout),
    decode: decodeLayout,
    encode: encodeLayout,
    refusals: ["decode"],
  }),
  decoder({
    name: "layout state",
    covers: ["ring/layout-state.ts decode", "ring/layout-state-codec.ts decodeFacts"],
    valid: some.layoutState.map((state) => state.encode().slice()),
    decode: (input) => {
      const state = LayoutState.decode(input);
      // What is done with one that has come: looked at, and joined with our own.
      void [state.hash, state.readLayout, state.members, state.staged, state.lost];
      if (state.merge(state) !== state) throw new Error("joined with itself it is another");
      return state.retired().merge(state).encode().slice();
    },
    encode: (bytesOfState: Uint8Array) => bytesOfState,
    refusals: ["decode"],
    allocationBytes: 1024 * 1024,
  }),
  decoder({
    name: "staged change",
    covers: ["ring/staged-changes.ts CHANGE"],
    valid: some.change.map(changeOf),
    decode: (input) => readAll(input, CHANGE.read),
    encode: changeOf,
    refusals: ["decode"],
  }),
  decoder({
    name: "question of a vote",
    covers: ["cluster/membership/layout/layout-vote.ts PROPOSE"],
    valid: question.map(votes.PROPOSE.encode),
    decode: votes.PROPOSE.decode,
    encode: votes.PROPOSE.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "vote",
    covers: ["cluster/membership/layout/layout-vote.ts VOTE"],
    valid: vote.map(votes.VOTE.encode),
    decode: votes.VOTE.decode,
    encode: votes.VOTE.encode,
    refusals: ["decode"],
  }),
  decoder({
    name: "join request",
    covers: [
      "cluster/membership/join-messages.ts JOIN_REQUEST",
      "cluster/membership/join-messages.ts readRequest",
    ],
    valid: fc
      .record({ member: some.layoutMember, replaces: fc.string({ maxLength: 10 }) })
      .map(JOIN_REQUEST.encode),
    decode: readRequest,
    encode: encodeJoinRequest,
    refusals: ["bad-request"],
  }),
  decoder({
    name: "join request with a claim",
    covers: ["cluster/membership/join-messages.ts CLAIM_REQUEST"],
    valid: fc
      .record({
        member: some.layoutMember,
        replaces: fc.string({ maxLength: 10 }),
        isClaiming: fc.boolean(),
      })
      .map(CLAIM_REQUEST.encode),
    decode: readRequest,
    encode: encodeJoinRequest,
    refusals: ["bad-request"],
  }),
  decoder({
    name: "answer to a join request with a claim",
    covers: ["cluster/membership/join-messages.ts CLAIM_ANSWER"],
    valid: fc
      .record({
        of: fc.oneof(fresh, formed, forked),
        isClaiming: fc.boolean(),
        rivals: fc.array(some.layoutMember, { maxLength: 3 }),
        namesakeAddress: fc.string({ maxLength: 10 }),
      })
      .map(CLAIM_ANSWER.encode),
    decode: (input) => CLAIM_ANSWER.encode(CLAIM_ANSWER.decode(input)),
    encode: (answer: Uint8Array) => answer,
    refusals: ["decode"],
    allocationBytes: 1024 * 1024,
  }),
  decoder({
    name: "join",
    covers: ["cluster/membership/layout/layout-join.ts JOIN"],
    valid: fc
      .record({
        member: some.layoutMember,
        isApplied: flag,
        replaces: fc.string({ maxLength: 10 }),
      })
      .map(JOIN.encode),
    decode: JOIN.decode,
    encode: JOIN.encode,
    refusals: ["decode"],
  }),
];

// Buckets, hints, trees.

const properties = fc.record(
  {
    n: fc.integer({ min: 1, max: 15 }),
    conflicts: fc.constantFrom("siblings" as const, "lww" as const),
    strict: flag,
    ttl: fc.nat(1000),
  },
  { requiredKeys: [] },
);
const entry: fc.Arbitrary<BucketEntry> = fc.record({
  name: fc.stringMatching(/^[a-z0-9]{1,20}$/),
  hlc: whole,
  node: nodeId,
  explicit: properties,
  isDeleted: flag,
  copiesSince: whole,
});
const hint: fc.Arbitrary<Hint> = fc.record({
  storedAtMs: whole,
  sides: fc.array(fc.record({ key: bytes, value: bytes }), { maxLength: 3 }),
  record: arbitraryRecord.map(bytesOf),
});
const LEAF_COUNT = 4096;
const LEAF_BYTES = 8;
const TREES_MAX = 256;
const BASIS = 99;
const forest = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.nat(LEAF_COUNT - 1), u32, u32), {
    maxLength: 6,
  })
  .map((entries) => {
    const made = new MerkleForest(LEAF_COUNT);
    for (const one of entries) made.toggle(...one);
    return encodeForest(BASIS, { forest: made, builtAtMs: 1000 });
  });

/** Roots by number of copies. An empty tree is as good as none. */
function contentOf({ trees }: MerkleForest): [copies: number, root: number[]][] {
  const roots = [...trees].map(([copies, tree]): [number, number[]] => [copies, [...tree.root()]]);
  return roots.filter(([, [low, high]]) => low !== 0 || high !== 0);
}

const few = <Item>(item: fc.Arbitrary<Item>): fc.Arbitrary<Item[]> =>
  fc.array(item, { maxLength: 3 });
const entries = few(entry);
const maybeEntry = fc.option(entry, { nil: undefined });
const voter = fc.constantFrom("00000000000000a1", "ffffffffffffffff");
const change = { bucket: fc.constant("demo"), proposer: voter, attempt: fc.nat() };
const kindBallot = { ...change, entry, voters: few(voter) };
const allowed = fc.constantFrom("nothing", "tombstones", "anything");

const leafChange = fc.record({
  sequence: fc.maxSafeNat(),
  partition: fc.nat(0xffff),
  copies: fc.nat(),
  leaf: fc.nat(4095),
  low: fc.nat(),
  high: fc.nat(),
});

function encodeChanges(changes: readonly LeafChange[]): Uint8Array {
  const writer = new ByteWriter();
  for (const change of changes) writeChange(writer, change);
  return writer.finish();
}

const kept: readonly Decoder[] = [
  decoder({
    name: "bucket entry",
    covers: ["cluster/local/buckets/bucket-entry.ts decodeEntry"],
    valid: entry.map(encodeEntry),
    decode: (input) => decodeEntry("demo", input),
    encode: encodeEntry,
    refusals: ["decode"],
  }),
  decoder({
    name: "bucket entries",
    covers: ["cluster/local/buckets/bucket-entry.ts BUCKET_ENTRIES"],
    valid: fc.array(entry, { maxLength: 3 }).map(BUCKET_ENTRIES.encode),
    decode: BUCKET_ENTRIES.decode,
    encode: BUCKET_ENTRIES.encode,
    refusals: ["decode"],
  }),
  ...(
    [
      ["table-messages.ts BUCKET_NEWS", BUCKET_NEWS, entries],
      [
        "table-messages.ts TABLE_DIFFERENCE",
        TABLE_DIFFERENCE,
        fc.record({ entries, wanted: few(fc.nat()) }),
      ],
      [
        "table-messages.ts TABLE_HASHES",
        TABLE_HASHES,
        few(fc.array(fc.nat(), { minLength: 64, maxLength: 64 })),
      ],
      [
        "table-messages.ts TABLE_QUESTION",
        TABLE_QUESTION,
        fc.oneof(
          fc.record({ kind: fc.constant("branches") }),
          fc.record({ kind: fc.constant("leaves"), branches: few(fc.nat(63)) }),
          fc.record({
            kind: fc.constant("entries"),
            leaves: few(fc.nat(4095)),
            hashes: few(fc.nat()),
          }),
        ),
      ],
      ["fence-messages.ts STORED_VOTE", STORED_VOTE, fc.record(kindBallot)],
      [
        "fence-messages.ts FENCE_ANSWER",
        FENCE_ANSWER,
        fc.record({ verdict: fc.constantFrom("yes", "no", "occupied"), entry: maybeEntry }),
      ],
      [
        "fence-messages.ts FENCE_QUESTION",
        FENCE_QUESTION,
        fc.oneof(
          fc.record({ ...change, kind: fc.constantFrom("fence", "status") }),
          fc.record({ ...change, kind: fc.constant("inspect"), allowed }),
          fc.record({ ...kindBallot, kind: fc.constant("vote"), allowed }),
          fc.record({ ...change, kind: fc.constant("lift"), entry: maybeEntry }),
        ),
      ],
    ] as [string, Message<unknown>, fc.Arbitrary<unknown>][]
  ).map(([name, message, valid]) =>
    decoder({
      name,
      covers: [`cluster/local/buckets/${name}`],
      valid: valid.map(message.encode),
      decode: message.decode,
      encode: message.encode,
      refusals: ["decode"],
    }),
  ),
  decoder({
    name: "hint",
    covers: [
      "cluster/local/hints/hint-format.ts decodeHint",
      "cluster/local/keyspace/replica-store.ts decodeStored",
    ],
    valid: hint.map(encodeHint),
    decode: decodeHint,
    encode: encodeHint,
    refusals: ["data-corrupt"],
  }),
  decoder({
    name: "expiry",
    covers: ["cluster/local/keyspace/expiry-index.ts decodeReminder"],
    valid: fc.record({ atMs: fc.maxSafeNat(), key: fc.uint8Array() }).map(encodeReminder),
    decode: decodeReminder,
    encode: encodeReminder,
    refusals: ["decode"],
  }),
  decoder({
    name: "two hints",
    covers: ["cluster/local/hints/hint-format.ts decodeHint"],
    valid: hint.map(encodeHint),
    decode: (input) => {
      const decoded = decodeHint(input);
      return mergeHints(decoded, decoded).storedAtMs;
    },
    refusals: ["data-corrupt", "decode"],
  }),
  decoder({
    name: "Merkle trees",
    covers: ["cluster/repair/anti-entropy/merkle-store.ts decodeForest"],
    valid: forest,
    decode: (input) => {
      const saved = decodeForest(input, LEAF_COUNT, BASIS);
      return saved === undefined ? REFUSED : contentOf(saved.forest);
    },
    allocationBytes: TREES_MAX * LEAF_COUNT * LEAF_BYTES,
    refusals: [],
  }),
  decoder({
    name: "journal of Merkle trees",
    covers: ["cluster/repair/anti-entropy/merkle-journal.ts decodeChanges"],
    valid: fc.array(leafChange).map(encodeChanges),
    decode: decodeChanges,
    refusals: ["decode"],
  }),
];

export const RING_DECODERS: readonly Decoder[] = [...ring, ...kept];

function encodeJoinRequest({ isClaiming, ...request }: JoinRequest): Uint8Array {
  return isClaiming === undefined
    ? JOIN_REQUEST.encode(request)
    : CLAIM_REQUEST.encode({ ...request, isClaiming });
}
