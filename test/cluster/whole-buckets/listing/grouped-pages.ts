/** Compares the pages of a grouped bucket with those of an ordinary one that has the same keys. */
import { deepStrictEqual as same } from "node:assert";
import { utf8, utf8Text } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import {
  ScanCluster,
  nodeId,
  randomLayout,
  stateOf,
  testBucket,
} from "../../../harness/parts/scan-cluster.ts";

const NAMES = ["demo", "demo:grouped"];

export async function compareGroupedPages(seed: number, nodes: number): Promise<void> {
  const prng = new Prng(`grouped-pages/${seed}`);
  const cluster = await ScanCluster.start(randomLayout(prng, nodes, 16, 3));
  // These letters are the slash and its neighbours.
  const text = (lengthMax: number) =>
    Array.from({ length: prng.between(1, lengthMax) }, () =>
      prng.pick([".", "/", "/", "0", "a"]),
    ).join("");
  for (const key of new Set(Array.from({ length: 400 }, () => text(5)))) {
    const [record, missed] = [
      stateOf(2, prng.chance(0.3) ? undefined : key.repeat(80)),
      nodes < 3 ? -1 : prng.below(6),
    ];
    for (const name of NAMES)
      for (const [rank, owner] of cluster.ownersOf(utf8(key), name).entries())
        await cluster.store([owner], utf8(key), rank === missed ? stateOf(1, "old") : record, name);
  }
  for (let round = 0; round < 120; round++) {
    cluster.self = nodeId(prng.below(nodes));
    const [prefix, start, end] = [0.6, 0.4, 0.4].map((chance) =>
      utf8(prng.chance(chance) ? text(3) : ""),
    );
    const delimiter = utf8(prng.pick(["", "", "/", "a"]));
    const request = {
      prefix,
      start,
      end,
      delimiter,
      limit: prng.pick([4, 50]),
      isReverse: prng.chance(0.5),
      withValues: prng.chance(0.5),
    };
    same(await pagesOf(cluster, NAMES[1], request), await pagesOf(cluster, NAMES[0], request));
  }
  await cluster.close();
}

async function pagesOf(cluster: ScanCluster, name: string, request: object) {
  const pages = [];
  let cursor = "";
  do {
    const page = await cluster.page({ ...request, cursor }, testBucket({}, name));
    const keys = page.keys.map(({ key, state, ...rest }) => [
      utf8Text(key),
      rest,
      state?.siblings.map(({ value }) => utf8Text(value)),
    ]);
    pages.push([keys, page.prefixes.map(utf8Text), page.isPartial]);
    cursor = page.cursor;
  } while (cursor !== "");
  return pages;
}
