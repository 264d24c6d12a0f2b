// Needs real time.
import { expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import { Coordinators } from "../../../src/backup/transfer/coordinators.ts";
import type { Line, PageAnswer } from "../../../src/backup/transfer/page.ts";
import { Pipeline } from "../../../src/backup/transfer/pipeline.ts";
import { freshSeed } from "../../support/fresh-seeds.ts";

interface Item extends Line {
  readonly at: number;
}

/** Two lines fill a page. */
const itemsOf = (count: number, more: (at: number) => Partial<Line> = () => ({})): Item[] =>
  Array.from({ length: count }, (_, at) => ({
    at,
    bytes: 600_000,
    isForAnyNode: true,
    ...more(at),
  }));

/** A cluster in memory. Port 3 belongs to another cluster, and port 4 is unreachable. */
async function transfer(
  items: readonly Item[],
  answer: (lines: readonly Item[], port: string) => PageAnswer | Promise<PageAnswer>,
  given = "http://127.0.0.1:1",
  memberCount = 15,
) {
  const near = Array.from({ length: memberCount }, (_, at) => `127.0.0.1:${at + 1}`);
  const addresses = ["far.invalid:98", ...near];
  const asked = new Set<string>();
  const nodes = new Coordinators([given], async (url) => {
    const { port } = new URL(url);
    asked.add(port);
    if (port === "4") throw new TypeError("refused");
    const members = addresses.map((address) => ({ address, state: "up" }));
    return Response.json(
      { id: port === "3" ? "other" : "own", nodes: members },
      { headers: { "X-Node": port } },
    );
  });
  const [checkpoints, failed]: [number[], number[]] = [[], []];
  let reportedCount = 0;
  async function* source(): AsyncGenerator<readonly Item[]> {
    for (const item of items) {
      expect(item.at - reportedCount, "lines in memory").toBeLessThanOrEqual(8);
      yield [item];
    }
  }
  const error = await new Pipeline<Item>(nodes, {
    fatal: ["disk-full"],
    post: async (client, lines) => answer(lines, await client.nodeName()),
    nameOf: ({ at }) => `line ${at}`,
    report({ lines, failures }) {
      reportedCount += lines.length;
      failed.push(...failures.keys().map(({ at }) => at));
    },
    checkpoint: ({ at }) => void checkpoints.push(at),
  })
    .run(source())
    .catch(String);
  return { asked: [...asked].sort().join(), checkpoints, failed, error };
}

const failing = (code: string): PageAnswer => ({ errors: [{ line: 1, code, detail: code }] });

test.each([freshSeed()])(
  "Pipeline keeps the order of a key, and sends increments alone (seed %d)",
  async (seed) => {
    const prng = new Prng(`pipeline/${seed}`);
    const items = itemsOf(300, (at) => ({ key: `k${prng.below(20)}`, isIncrement: at % 50 === 9 }));
    const applied: Item[] = [];
    const flying = new Set<readonly Item[]>();
    const overlaps: Item[] = [];
    const { error } = await transfer(items, async (lines) => {
      if (flying.add(lines).size > 1) overlaps.push(...[...flying].flat());
      await Bun.sleep(1 + prng.below(3));
      applied.push(...lines);
      flying.delete(lines);
      return {};
    });
    expect(error).toBeUndefined();
    expect(Map.groupBy(applied, ({ key }) => key)).toEqual(Map.groupBy(items, ({ key }) => key));
    expect(new Set(overlaps.map(({ isIncrement }) => isIncrement))).toEqual(new Set([false]));
  },
);

test("Pipeline spreads pages over its own cluster, and the given address takes over from a failing node", async () => {
  const ports: string[] = [];
  const applied: number[] = [];
  const result = await transfer(itemsOf(60), (lines, port) => {
    ports.push(port);
    applied.push(...lines.slice(port === "5" ? 1 : 0).map(({ at }) => at));
    return port === "5" ? failing("disk-full") : {};
  });
  expect(result).toMatchObject({ asked: "1,2,3,4,5", failed: [], error: undefined });
  expect(new Set(ports)).toEqual(new Set(["1", "2", "5"]));
  expect(ports.filter((port) => port === "5")).toHaveLength(1);
  expect(applied.sort((a, b) => a - b)).toEqual(itemsOf(60).map(({ at }) => at));
});

test("Pipeline asks no other address behind a proxy, in a small cluster, or for new writes", async () => {
  expect((await transfer(itemsOf(30), () => ({}), "http://127.0.0.1:99")).asked).toBe("99");
  expect((await transfer(itemsOf(30), () => ({}), undefined, 5)).asked).toBe("1");
  expect(
    (
      await transfer(
        itemsOf(30, () => ({ isForAnyNode: false })),
        () => ({}),
      )
    ).asked,
  ).toBe("1");
});

test("Pipeline sets no checkpoint past a page that has failed", async () => {
  const result = await transfer(itemsOf(20), ([first]) =>
    first!.at === 4 ? failing("disk-full") : {},
  );
  expect(result).toMatchObject({
    checkpoints: [2, 4],
    error: expect.stringContaining("disk-full"),
  });
});

test.each([
  ["only the failed line", {}, "0,1 0", []],
  ["the later lines of its key too", { key: "k" }, "0,1 0,1", []],
  ["no increment that may have been applied", { isIncrement: true }, "0,1", [0]],
])("Pipeline retries %s", async (_, line, wanted, failed) => {
  const sent: string[] = [];
  const result = await transfer(
    itemsOf(2, () => line),
    (lines) =>
      sent.push(lines.map(({ at }) => at).join()) === 1 ? failing("write-indeterminate") : {},
  );
  expect([sent.join(" "), result.failed]).toEqual([wanted, [...failed]]);
});

test.each(["absence-unproven", "unavailable", "read-timeout", "overloaded", "shutting-down"])(
  "Pipeline waits for a cluster that is starting or busy: %s",
  async (code) => {
    let count = 0;
    const result = await transfer(itemsOf(1), () => (++count === 1 ? failing(code) : {}));
    expect([count, result.failed, result.error]).toEqual([2, [], undefined]);
  },
);
