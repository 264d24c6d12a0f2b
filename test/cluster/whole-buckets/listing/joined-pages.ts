/** Compares listings with the plain join of the replicas' records, which each replica draws by itself. */
import { deepStrictEqual as same } from "node:assert";
import { EMPTY_BYTES, utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { collapse } from "../../../../src/causality/lww.ts";
import { encodeMemo, encodePart } from "../../../../src/causality/parts.ts";
import { merge } from "../../../../src/causality/siblings.ts";
import { marked } from "../../../../src/causality/timeline.ts";
import { listedKey } from "../../../../src/cluster/whole-buckets/listing/key-summary.ts";
import { coverByQuorum } from "../../../../src/cluster/whole-buckets/listing/partition-coverage.ts";
import {
  ScanCluster,
  nodeId,
  randomLayout,
  stateOf,
  testBucket,
} from "../../../harness/parts/scan-cluster.ts";

const KEY_COUNT = 300;
const REQUEST_COUNT = 24;
const KINDS = ["plain", "plain", "siblings", "strong", "set"];
const MEMO = encodeMemo([
  { field: "", at: 1, counts: [{ actor: stateOf(1, "")[0].actor, counter: 1, amount: 1 }] },
]);

/** One version of a key. Keys below `b` are mostly dead, so that partitions have long runs of them. */
function drawVersion(prng: Prng, key: string, kind: string, counter: number, nowMs: number) {
  const isDeleted = prng.chance(key < "b" ? 0.9 : 0.25);
  const writer = kind === "siblings" || kind === "set" ? `w${counter}` : "w";
  const [entry] = stateOf(
    counter,
    isDeleted ? undefined : `${counter}`.padEnd(prng.pick([1, 9, 400, 3000])),
    writer,
  );
  let { payload } = entry.values[0];
  const expiresAtMs = prng.pick([0, 0, nowMs - 1000, nowMs + 1000]);
  if (kind === "set") {
    const value = isDeleted ? MEMO : encodePart({ type: "member", field: "", json: `${counter}` });
    payload = { ...payload, piece: isDeleted ? "memo" : "part", value, expiresAtMs };
  } else if (!isDeleted) {
    const meta = prng.pick([[], [], [["a", "b"]]]);
    payload = {
      ...payload,
      expiresAtMs,
      meta,
      contentType: prng.pick(["", "text/plain", "x/y", "x/".padEnd(200, "y")]),
    };
  }
  if (kind === "strong") payload = marked(payload, counter, { edition: counter - 1, retries: [] });
  return [{ ...entry, values: [{ counter, payload }] }];
}

const shown = ({ key, state, ...rest }) =>
  JSON.stringify([
    utf8Text(key),
    rest,
    state?.context,
    state?.siblings.map(({ value }) => utf8Text(value)),
  ]);

export async function comparePages(seed: number, nodeCount: number): Promise<void> {
  const prng = new Prng(`joined-pages/${seed}`);
  const cluster = await ScanCluster.start(randomLayout(prng, nodeCount, 16, 3));
  const bucket = testBucket({ conflicts: seed % 2 === 0 ? "lww" : "siblings" });
  const join = (a, b) =>
    bucket.properties.conflicts === "lww" ? collapse(merge(a, b)) : merge(a, b);
  const node = cluster.nodeOf(nodeId(0), cluster.view);
  const { nodes: sources } = coverByQuorum(cluster.view, 3, () => true);
  const answers = new Map();
  for (let i = 0; i < KEY_COUNT; i++) {
    const name = `${prng.pick(["a", "a", "b", "c"])}${prng.below(20)}${prng.pick(["/", "-"])}${i}`;
    const [key, kind] = [utf8(name), prng.pick(KINDS)];
    const versions = [2, 4, 6].map((counter) =>
      drawVersion(prng, name, kind, counter, node.nowMs()),
    );
    let joined = [];
    for (const owner of cluster.ownersOf(key)) {
      const record = versions.filter(() => i % 2 === 0 || prng.chance(0.5)).reduce(join, []);
      if (record.length > 0) await cluster.store([owner], key, record);
      if (
        sources.some(
          (source) => source.node === owner && source.partitions.has(cluster.partitionOf(key)),
        )
      )
        joined = join(joined, record);
    }
    const answer = node.data.answers.record(
      node.buckets.placeOf(bucket, key),
      joined,
      node.nowMs(),
    );
    if (answer.isLive) answers.set(name, answer);
  }
  for (let round = 0; round < REQUEST_COUNT; round++)
    await compareListing(prng, cluster, bucket, answers);
  await cluster.close();
}

async function compareListing(prng: Prng, cluster: ScanCluster, bucket, answers): Promise<void> {
  const [isReverse, withValues, hasGroups] = [prng.chance(0.5), prng.chance(0.5), prng.chance(0.5)];
  const [prefix, limit] = [prng.pick(["", "", "a", "b1"]), prng.pick([3, 20, 1000])];
  const names = [...answers.keys()].filter((name) => name.startsWith(prefix)).sort();
  if (isReverse) names.reverse();
  const left = [...new Set(names.map((name) => (hasGroups ? name.replace(/\/.*/, "/") : name)))];
  cluster.peerPageKeys = prng.pick([7, Infinity]);
  const request = {
    prefix: utf8(prefix),
    delimiter: hasGroups ? utf8("/") : EMPTY_BYTES,
    isReverse,
    withValues,
    limit,
  };
  let cursor = "";
  do {
    const page = await cluster.page({ ...request, cursor }, bucket);
    const { keys = [], groups = [] } = Object.groupBy(left.splice(0, limit), (name) =>
      name.endsWith("/") ? "groups" : "keys",
    );
    const wanted = keys.map((name) =>
      listedKey(utf8(name), answers.get(name), withValues ? answers.get(name) : undefined),
    );
    same(page.keys.map(shown), wanted.map(shown));
    same(
      [page.prefixes.map(utf8Text), page.isPartial, page.cursor === ""],
      [groups, false, left.length === 0],
    );
    cursor = page.cursor;
  } while (cursor !== "");
}
