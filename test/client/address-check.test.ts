/** The warning about addresses of different clusters. */
import { expect, test } from "bun:test";
import { AddressCheck } from "../../src/client/transport/address-check.ts";
import { FakeWorld, refuse, reply } from "./fake-world.ts";

/** @param tags the header of each node; "" for an older node, and "silent" for none */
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
    check.runIfDue((world.nowMs += ms));
    await Bun.sleep(1);
    return warnings;
  };
  return { world, after };
}

test("starting, older and silent nodes cause no warning, and neither does a recreated cluster", async () => {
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
