/** The warning about addresses of different clusters, and the refusal of their unlinked buckets. */
// Needs real time.
import { expect, test } from "bun:test";
import { HutchClient } from "../../src/client/index.ts";
import { AddressCheck } from "../../src/client/transport/address-check.ts";
import { FakeWorld, refuse, reply } from "./fake-world.ts";

/** @param tags the header of each node; "" for a proxy that drops it, and "silent" for none */
function checkOf(tags: string[]) {
  const warnings: string[] = [];
  const world = new FakeWorld(({ url }) => {
    const tag = tags[Number(new URL(url).hostname.slice(1))]!;
    return tag === "silent" ? refuse() : reply(200, "", tag === "" ? {} : { "X-Cluster": tag });
  });
  const platform = { ...world.platform, warn: (line: string) => void warnings.push(line) };
  const check = new AddressCheck(
    platform,
    tags.map((_, at) => `http://n${at}`),
  );
  const after = async (ms: number) => {
    void check.runIfDue((world.nowMs += ms));
    await Bun.sleep(1);
    return warnings;
  };
  return { world, after };
}

test("starting, unmarked and silent nodes cause no warning, and neither does a recreated cluster", async () => {
  const tags = ["aaaaaaaa", "starting", "", "silent", "aaaaaaaa"];
  const { after } = checkOf(tags);
  expect(await after(0)).toEqual([]);
  tags.fill("bbbbbbbb");
  expect(await after(30_000)).toEqual([]);
});

test("a node that comes up in another cluster is named in the next round, once", async () => {
  const tags = ["aaaaaaaa", "silent"];
  const { after } = checkOf(tags);
  await after(0);
  tags[1] = "bbbbbbbb";
  expect(await after(29_999)).toEqual([]);
  await after(1);
  expect(await after(30_000)).toEqual([
    expect.stringContaining("http://n1 is in cluster bbbbbbbb"),
  ]);
});

test("a long list takes turns, also where the clusters meet between two rounds", async () => {
  const { world, after } = checkOf([...Array(16).fill("aaaaaaaa"), ...Array(16).fill("bbbbbbbb")]);
  expect([await after(0), world.sent.length]).toEqual([[], 16]);
  expect(await after(30_000)).toHaveLength(1);
});

/** What a cluster says of a bucket: its links, or the status of a refusal. 0 is a cluster that is down. */
type Said = string[] | number;
let listCount = 0;

/** A client of two clusters. Its list is new to the process. */
function clientOfTwo(said: [Said, Said]) {
  const [warnings, calls]: string[][] = [[], []];
  const fetch = async (url: string) => {
    const { port, pathname } = new URL(url);
    const links = said[Number(port) - 1]!;
    if (links === 0) return refuse();
    if (pathname === "/healthz") return reply(200, "", { "X-Cluster": port.repeat(8) });
    if (pathname.startsWith("/v1/buckets/"))
      return typeof links === "number" ? reply(links, "{}") : reply(200, JSON.stringify({ links }));
    calls.push(pathname);
    return reply(204, null);
  };
  const clock = { nowMs: 0 };
  const platform = { warn: (line: string) => void warnings.push(line), nowMs: () => clock.nowMs };
  const urls = [1, 2].map((port) => `http://list${listCount}:${port}`);
  listCount++;
  const bucket = new HutchClient({ urls, fetch, platform, routing: "any" }).bucket("b");
  /** The outcome of a call after the client has asked again. */
  const later = async () => {
    clock.nowMs += 30_000;
    await bucket.put("k", 1).catch(String);
    await Bun.sleep(1);
    return bucket.put("k", 1).then(
      () => "served",
      ({ code }) => code,
    );
  };
  return { bucket, warnings, calls, later };
}

test("no call reaches a bucket that both clusters report as unlinked, not even the first", async () => {
  const { bucket, calls } = clientOfTwo([[], []]);
  const results = await Promise.allSettled([
    bucket.put("k", 1),
    bucket.get("k"),
    bucket.patch("n", { increment: 1 }),
    bucket.touch("k"),
    bucket.upload("../large", new Blob(["1"])),
    bucket.list(),
    bucket.batch([{ op: "delete", key: "k" }]),
    bucket.deletePrefix("k"),
    bucket.watch().next(),
  ]);
  for (const result of results)
    expect(result).toMatchObject({ reason: { code: "bad-config", retry: "no" } });
  expect(calls).toEqual([]);
});

test.each<[string, [Said, Said]]>([
  ["is linked", [["us"], ["eu"]]],
  ["is linked on one side", [["us"], []]],
  ["is hidden by one cluster", [[], 403]],
])(
  "a bucket that %s is served with a warning, also after one cluster has failed",
  async (_, said) => {
    const { bucket, warnings, later } = clientOfTwo(said);
    await bucket.put("k", 1);
    expect(warnings).toEqual([expect.stringContaining("different clusters")]);
    said[0] = 0;
    expect(await later()).toBe("served");
  },
);

test("a refusal outlasts the silence of a cluster, and ends when the bucket is linked", async () => {
  const said: [Said, Said] = [[], []];
  const { later } = clientOfTwo(said);
  expect(await later()).toBe("bad-config");
  said[1] = 0;
  expect([await later(), await later()]).toEqual(["bad-config", "bad-config"]);
  said.fill(["other"]);
  expect(await later()).toBe("served");
});
