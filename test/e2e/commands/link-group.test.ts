/** `hutch link` and `hutch unlink` among three clusters of one node. The tests mostly wait, so they run at once. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { isWorking } from "../../../src/cli/links/link-pair.ts";
import { Site, type Store, expectExit, expectFailure } from "../../backup/fixture.ts";
import { eventually, until } from "../../harness/until.ts";

const site = new Site();
let eu: Store, us: Store, ap: Store;
beforeAll(async () => {
  const start = (name: string) => site.node(["--cluster", name]);
  [eu, us, ap] = await Promise.all([start("eu"), start("us"), start("ap")]);
});
afterAll(() => site[Symbol.asyncDispose]());

const link = (bucket: string, from: Store, url: string, ...more: string[]) =>
  from.run("link", bucket, "--with", url, "--yes", ...more);
const linksOf = async (store: Store, bucket: string) => (await store.properties(bucket))["links"];

/** A second address of a cluster. */
function proxyTo(store: Store, how: { refusesLinks?: boolean } = {}): string {
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { method, headers } = request;
      const { pathname } = new URL(request.url);
      if (how.refusesLinks && pathname.startsWith("/v1/links/"))
        return new Response(null, { status: 401 });
      const body = method === "GET" ? null : await request.bytes();
      return fetch(store.url + pathname, { method, headers, body, decompress: false });
    },
  });
  site.defer(() => server.stop(true));
  return server.url.origin;
}

async function linkedToUs(bucket: string): Promise<void> {
  await eu.put(`${bucket}/tea`, "green");
  await us.put(`${bucket}/coffee`, "black");
  expectExit(await link(bucket, eu, us.url, "--merge"), 0);
}

test.concurrent("a third cluster is linked to both others", async () => {
  await linkedToUs("group");
  expect(expectExit(await link("group", eu, ap.url), 0).stderr).toContain("are linked too");
  expect(await linksOf(us, "group")).toEqual([eu.url, ap.url]);
  // The new link to ap has restarted the one to eu, and the command waits only for the new one.
  await until("us has greeted eu again", async () => {
    const { links } = await (await us.ask("GET /v1/links")).json();
    return links.some((one) => one.bucket === "group" && one.cluster === "eu" && isWorking(one));
  });
  await us.put("group/order", "paid", { "X-Consistency": "EACH_QUORUM" });
  expect((await ap.bodies("group"))["order"]).toBe("paid");
});

test.concurrent(
  "with a token, the command for the last pair is printed, and needs no --merge",
  async () => {
    await linkedToUs("token");
    const { stderr } = expectExit(
      await link("token", eu.with({ HUTCH_TOKEN: "secret" }), ap.url),
      0,
    );
    expect(stderr).toContain(`link token --url ${us.url} --with ${ap.url}`);
    expect(await linksOf(us, "token")).toEqual([eu.url]);
    await ap.put("token/milk", "white");
    expectExit(await link("token", us, ap.url), 0);
    expect(await linksOf(ap, "token")).toEqual([eu.url, us.url]);
  },
);

test.concurrent(
  "a second address joins the link, and unlink removes every link to a cluster",
  async () => {
    await linkedToUs("twice");
    const second = proxyTo(us);
    expectExit(await link("twice", eu, second), 0);
    expect(await linksOf(eu, "twice")).toEqual([`${us.url},${second}`]);
    await eu.setBucket("twice", { links: [us.url, second] });
    await eventually(() => eu.put("twice/both", "up", { "X-Consistency": "EACH_QUORUM" }));
    expectFailure(
      await eu.run("unlink", "twice", "--from", new URL(second).host),
      "Both clusters keep their keys",
    );
    expectExit(await eu.run("unlink", "twice", "--from", "us", "--yes"), 0);
    expect(await linksOf(eu, "twice")).toEqual([]);
  },
);

test.concurrent("a link that is refused fails, and leaves both clusters as they were", async () => {
  await eu.setBucket("failing", { conflicts: "lww" });
  expectFailure(await link("failing", eu, us.url), "buckets set failing --conflicts lww");
  await us.setBucket("failing", { conflicts: "lww" });
  expectFailure(await link("failing", eu, eu.url), "it is this cluster");
  for (const store of [eu, us]) await store.put("failing/key", "own");
  expectFailure(await link("failing", eu, us.url), /both sides hold keys.*`hutch link --merge`/s);
  for (const store of [eu, us]) expect(await linksOf(store, "failing")).toEqual([]);
});

test.concurrent("a link that is not up fails, but stays and comes up later", async () => {
  const how = { refusesLinks: true };
  const run = await link("later", eu, proxyTo(us, how), "--follow");
  expectFailure(run, /configured but not up.*read-only.*is down.*401.*link-tokens/s);
  expect(run.stderr).toMatch(
    /--role link`, and put the line "[\w.]+:\d+ TOKEN" into the link-tokens/,
  );
  expect(run.stderr).not.toContain("is linked");
  how.refusesLinks = false;
  await eventually(() => eu.put("later/order", "paid", { "X-Consistency": "EACH_QUORUM" }));
  expect((await us.bodies("later"))["order"]).toBe("paid");
});

test.concurrent.each(["up", "down"])(
  "a cluster moves from an address that is %s",
  async (state) => {
    const [bucket, how] = [`moved-${state}`, { refusesLinks: false }];
    const old = proxyTo(us, how);
    await eu.put(`${bucket}/tea`, "green");
    expectExit(await link(bucket, eu, old), 0);
    how.refusesLinks = state === "down";
    await eventually(async () => {
      const { links } = (await (await fetch(`${eu.url}/v1/links`)).json()) as { links: object[] };
      expect(links).toContainEqual(expect.objectContaining({ bucket, state }));
    });
    expectExit(await link(bucket, eu, us.url, "--merge"), 0);
    const { stderr } = expectExit(await eu.run("unlink", bucket, "--from", old, "--yes"), 0);
    expect(stderr).toContain(`remaining links: ${us.url}`);
    expect(stderr).toMatch(new RegExp(`warning: .* continues; .*unlink ${bucket} --from us`));
    expect(await linksOf(eu, bucket)).toEqual([us.url]);
  },
);

const unlink = async (bucket: string, from: Store, other: string) =>
  expectExit(await from.run("unlink", bucket, "--from", other, "--yes"), 0);

test.concurrent.each([
  ["a follower", "copy", ["--follow"], false],
  ["a follower that begins", "third", ["--follow"], true],
])("unlinking %s undoes all that its link did", async (_, bucket, flags, doesItBegin) => {
  await linkedToUs(bucket);
  expectExit(await link(bucket, eu, ap.url, ...flags), 0);
  await eventually(async () => expect((await ap.bodies(bucket))["tea"]).toBe("green"));
  const ends = [() => unlink(bucket, eu, "ap"), () => unlink(bucket, ap, eu.url)];
  for (const end of doesItBegin ? ends.reverse() : ends) await end();
  expect(await Promise.all([eu, us, ap].map((store) => linksOf(store, bucket)))).toEqual([
    [us.url],
    [eu.url],
    [],
  ]);
  await ap.setBucket(bucket, { readOnly: false });
  const headers = { "X-Consistency": "EACH_QUORUM" };
  expect((await fetch(`${ap.url}/v1/kv/${bucket}/tea`, { method: "DELETE", headers })).status).toBe(
    204,
  );
  await eventually(() => eu.put(`${bucket}/later`, "v", headers));
  for (const store of [eu, us]) expect((await store.bodies(bucket))["tea"]).toBe("green");
});

test.concurrent(
  "a pair that was also linked by name outlives the link that had implied it",
  async () => {
    await linkedToUs("named");
    expectExit(await link("named", eu, ap.url, "--follow"), 0);
    expectExit(await link("named", us, ap.url), 0);
    await unlink("named", eu, "ap");
    await unlink("named", ap, eu.url);
    expect([await linksOf(us, "named"), await linksOf(ap, "named")]).toEqual([
      [eu.url, ap.url],
      [us.url],
    ]);
  },
);

test.concurrent("the rest of a group stays linked when it gives up a lost cluster", async () => {
  const how = { refusesLinks: false };
  const lost = proxyTo(eu, how);
  await linkedToUs("lost");
  expectExit(await link("lost", ap, lost), 0);
  how.refusesLinks = true;
  await eventually(async () => {
    const { links } = (await (await fetch(`${ap.url}/v1/links`)).json()) as { links: object[] };
    expect(links).toContainEqual(expect.objectContaining({ bucket: "lost", state: "down" }));
  });
  await unlink("lost", ap, "eu");
  expect(await linksOf(ap, "lost")).toEqual([us.url]);
});

test.concurrent("two clusters that take writes stay linked when both leave the third", async () => {
  await linkedToUs("hub");
  expectExit(await link("hub", eu, ap.url), 0);
  const asked = expectExit(await us.run("unlink", "hub", "--from", "eu"), 64);
  expect(asked.stderr).toMatch(/can still travel to and from .*eu.* through /);
  for (const store of [us, ap]) await unlink("hub", store, "eu");
  for (const store of [ap, us]) await unlink("hub", eu, store.url);
  expect([await linksOf(us, "hub"), await linksOf(ap, "hub")]).toEqual([[ap.url], [us.url]]);
  await us.put("hub/later", "v");
  await eventually(async () => expect((await ap.bodies("hub"))["later"]).toBe("v"));
});

test.concurrent.each([
  ["writers", []],
  ["follower", ["--follow"]],
])("a script that unlinks each pair succeeds: %s", async (bucket, flags) => {
  await linkedToUs(bucket);
  expectExit(await link(bucket, eu, ap.url, ...flags), 0);
  for (const store of [eu, us]) await unlink(bucket, store, "ap");
  for (const store of [eu, us]) await unlink(bucket, ap, new URL(store.url).host);
  await unlink(bucket, eu, "us");
  await unlink(bucket, us, eu.url);
  for (const store of [eu, us, ap]) expect(await linksOf(store, bucket)).toEqual([]);
  expectExit(await us.run("unlink", bucket, "--from", "misspelt", "--yes"), 64);
});
