/** Grouped buckets on real nodes. The long run's group has 1 GB. */
// Needs real time.
import { expect, setDefaultTimeout, test } from "bun:test";
import { rmSync } from "node:fs";
import { Prng } from "../../../src/base/prng.ts";
import { Client } from "../../../src/client/client.ts";
import { Site, expectExit, expectFailure } from "../../backup/fixture.ts";
import { freePort } from "../../harness/free-port.ts";
import { NodeProcess, hutch } from "../../harness/node-process.ts";
import { WHY_NO_S3 } from "../../harness/s3-server.ts";
import { testUnless } from "../../harness/skips.ts";
import { until } from "../../harness/until.ts";
import { sliced } from "../../support/long-run.ts";

const WAIT_MS = sliced(1_200_000, 120_000);
setDefaultTimeout(WAIT_MS);

const BUCKET = "rooms:grouped";
const [KEY_COUNT, VALUE_BYTES] = [sliced(100_000, 2000), 10_000];
const TEXT = new Prng("large group").bytes(1_000_000).toBase64();
const valueOf = (index: number) => TEXT.substr((index * 104_729) % 1_000_000, VALUE_BYTES);
const keyOf = (index: number) => `room7/${1_000_000 + index}`;
const expectAboutAll = (bytes: number) =>
  expect(bytes / (KEY_COUNT * VALUE_BYTES)).toBeWithin(0.75, 1.25);

async function json(url: string, body?: object) {
  const post = {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify(body),
  };
  return (await fetch(url, body && post)).json();
}

async function expectWhole(url: string) {
  let count = 0;
  for (let page = { cursor: "", complete: false }; !page.complete;) {
    page = await json(
      `${url}/v1/kv/${BUCKET}?prefix=room7/&values=1&limit=200&cursor=${page.cursor}`,
    );
    expect(
      page.keys.every(({ key, value }) => key === keyOf(count) && value === valueOf(count++)),
    ).toBe(true);
  }
  expect(count).toBe(KEY_COUNT);
  const { buckets } = await until(
    "all nodes have counted",
    () => json(`${url}/v1/buckets`),
    ({ buckets: [{ size }] }) => size.bytes > 0 && !size.uncounted,
  );
  expectAboutAll(buckets[0].size.bytes);
}

test("a bucket that is one group survives a join, a replacement and a restore", async () => {
  await using site = new Site();
  const args = ["--partitions", "16"];
  const cluster = await site.cluster("first", args);
  const url = cluster.url(0);
  const [store, client] = [
    site.storeAt(url),
    new Client({ urls: cluster.urls, timeoutMs: 20_000 }),
  ];
  for (let first = 0; first < KEY_COUNT; first += 50)
    await Promise.all(
      Array.from({ length: 50 }, (_, at) =>
        client.put(BUCKET, keyOf(first + at), valueOf(first + at)),
      ),
    );
  const ownersOf = async () =>
    JSON.stringify((await json(`${url}/v1/cluster/ring?key=${BUCKET}/room7/1`)).owners);
  const untilSettled = () =>
    until(
      "four nodes serve",
      () => json(`${url}/v1/cluster/layout`),
      ({ nodes, change }) => nodes.length === 4 && !change,
      WAIT_MS,
      500,
    );

  // With its own rack and this weight, the new node gets a replica of every partition.
  const peers = ["--peer", `127.0.0.1:${freePort()}`, "--seeds", cluster.peerAddress(0)];
  const start = (...more: string[]) =>
    NodeProcess.start(site.path("n4"), {
      args: [
        ...args,
        ...peers,
        "--node-id",
        "n4",
        "--rack",
        "n4",
        "--weight",
        "4",
        "--preset",
        "local",
        ...more,
      ],
      onSpawn: (node) => site.defer(() => node.end("SIGKILL")),
    });
  const joined = await start();
  await untilSettled();
  expect(await ownersOf()).toContain("n4");
  await expectWhole(joined.url);

  await joined.end("SIGKILL");
  rmSync(site.path("n4"), { recursive: true });
  await until(
    "n4 is down",
    () => json(`${url}/v1/cluster`),
    ({ nodes }) => nodes.down === 1,
  );
  const replacement = await start("--replace", "n4");
  await untilSettled();
  await expectWhole(replacement.url);

  expectExit(await store.run("maintain", "flush"), 0);
  const { preview } = await json(`${url}/v1/cluster/layout/preview`, {
    changes: [{ id: "n4", action: "leave" }],
  });
  expectAboutAll(Math.max(...preview.nodes.map(({ bytesIn }) => bytesIn)));
  const { stdout } = await store.run("doctor", "--out", site.path("report.json"));
  expect(stdout.includes('The group "room7/"')).toBe(sliced(true, false));
  expect(await Bun.file(site.path("report.json")).text()).not.toContain("room7/");

  await store.save(site.path("saved"));
  const second = await site.node();
  await second.restore(site.path("saved"));
  await expectWhole(second.url);
});

testUnless(WHY_NO_S3)("the colon survives the scope of a token and the keys of S3", async () => {
  await using site = new Site();
  const tokens = site.path("tokens.json");
  const create = async (id: string, ...more: string[]) => ({
    HUTCH_TOKEN: expectExit(
      await hutch(["token", "create", "--id", id, "--file", tokens, ...more]),
      0,
    ).stdout.trim(),
  });
  const admin = await create("ops", "--role", "admin");
  const scoped = await create(
    "app",
    "--role",
    "read,write",
    "--bucket",
    BUCKET,
    "--prefix",
    "room7/",
  );
  const store = await site.node(["--auth-tokens", tokens]);
  expectExit(await store.with(admin).run("buckets", "set", BUCKET), 0);
  expectExit(await store.with(scoped).run("put", `${BUCKET}/room7/1`, "hello"), 0);
  for (const path of ["rooms/room7/1", `${BUCKET}/room8/1`])
    expectFailure(await store.with(scoped).run("put", path, "hello"), "not good for this place");
  const { environment } = await site.s3();
  await store.with({ ...environment, ...admin }).save("s3://backups/one");
  const second = await site.node();
  await second.with(environment).restore("s3://backups/one");
  expect(await second.listed(BUCKET)).toEqual({ "room7/1": "hello" });
});
