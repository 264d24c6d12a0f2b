/** Object storage on a bad day: two real servers, behind a proxy that adds the faults of the reference of S3. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, writeFileSync } from "node:fs";
import { S3Place } from "../../src/backup/places/s3-place.ts";
import { s3SettingsIn } from "../../src/backup/places/s3-settings.ts";
import { makeAuthority } from "../../src/cli/cluster/certificates.ts";
import { sliced } from "../support/long-run.ts";
import { pageText } from "../harness/pages.ts";
import { type Fault, S3Proxy, refusal } from "../support/s3-proxy.ts";
import { S3Server, WHY_NO_S3 } from "../harness/s3-server.ts";
import { WHY_NO_SEAWEED, startSeaweed } from "../support/seaweed-server.ts";
import { describeUnless } from "../harness/skips.ts";
import { testTls } from "../support/test-certificates.ts";
import { Site, type Store, backupsIn, expectExit, expectFailure, verify } from "./fixture.ts";

const BYTES = Buffer.from("the bytes of a part");
/** Longer than the six seconds for which a release retries. */
const OUTAGE_MS = sliced(120_000, 8000);

const site = new Site();
let store: Store;
beforeAll(async () => {
  store = await site.node();
  await store.fill("users", 200, { bytes: 1000 });
});
afterAll(() => site[Symbol.asyncDispose]());

const SERVERS = [
  ["rclone", WHY_NO_S3, () => S3Server.start()],
  ["SeaweedFS", WHY_NO_SEAWEED, startSeaweed],
] as const;

const flip: Fault = (request) =>
  void (request.body = request.body.map((byte, at) => (at === 0 ? byte ^ 1 : byte)));

/** Applies the fault to the first `count` uploads. */
function atUploads(count: number, fault: Fault): Fault {
  let left = count;
  return (request) => (request.method === "PUT" && left-- > 0 ? fault(request) : undefined);
}

const mayNotDelete: Fault = ({ method }) =>
  method === "DELETE" ? refusal(403, "AccessDenied", "Access Denied") : undefined;

for (const [name, whyNot, start] of SERVERS)
  describeUnless(whyNot)(name, () => {
    let server: Awaited<ReturnType<typeof start>>;
    beforeAll(async () => void (server = await start()), 90_000);
    afterAll(() => server?.stop());

    test("files with odd names are stored, read in ranges, listed and removed", async () => {
      const place = S3Place.open("s3://backups/a b+é(1)&", server.environment);
      await place.write("sub/one", BYTES);
      await place.write("empty", new Uint8Array(0));
      expect(Buffer.concat(await Array.fromAsync(place.stream("sub/one")))).toEqual(BYTES);
      expect(await Array.fromAsync(place.stream("empty"))).toEqual([]);
      const listed = await Array.fromAsync(place.list());
      expect(listed.map((one) => `${one.name} ${one.isFolder}`).sort()).toEqual([
        "empty false",
        "sub true",
      ]);
      await place.removeAll();
      expect(await place.read("sub/one")).toBeUndefined();
    });

    test("an endpoint that ends with the bucket's name is named, and does not look empty", async () => {
      const AWS_ENDPOINT_URL_S3 = `${server.environment["AWS_ENDPOINT_URL"]}/backups`;
      const place = S3Place.open("s3://backups/a", { ...server.environment, AWS_ENDPOINT_URL_S3 });
      await expect(Array.fromAsync(place.list())).rejects.toThrow(AWS_ENDPOINT_URL_S3);
    });

    test.each([
      ["refuses it", flip],
      ["ignores the checksum", (request) => (flip(request), void (request.isUnchecked = true))],
    ] as [string, Fault][])(
      "a damaged upload is sent again if the service %s",
      async (how, fault) => {
        await using proxy = new S3Proxy(server.environment);
        const place = S3Place.open("s3://backups/flipped", proxy.environment);
        proxy.fault = atUploads(2, fault);
        await place.write(how, BYTES);
        expect(proxy.seen.filter((line) => line.startsWith("PUT"))).toHaveLength(3);
        expect(await place.read(how)).toEqual(new Uint8Array(BYTES));
      },
    );

    test("a backup is made under Object Lock, and with credentials that may not delete", async () => {
      await using proxy = new S3Proxy(server.environment);
      proxy.fault = (request) =>
        request.method === "PUT" && !request.headers.has("Content-MD5")
          ? refusal(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required")
          : mayNotDelete(request);
      const locked = store.with(proxy.environment);
      const saved = expectExit(await locked.run("snapshot", "save", "s3://backups/locked"), 0);
      expect(saved.stderr).toContain("may not be deleted");
      expectExit(await verify("s3://backups/locked", proxy.environment), 0);
      const metrics = await (await fetch(`${store.url}/metrics`)).text();
      expect(metrics).toMatch(
        /^hutch_backup_last_success_timestamp_seconds\{kind="export"\} [1-9]/m,
      );

      const take = ["snapshot", "take", "first", "--to", "s3://backups/locked-nodes"];
      expectExit(await locked.run(...take), 0);
      expect((await locked.run("snapshot", "ls")).stdout).not.toContain("upload-");
      // The marker that stayed does not protect the snapshot from a later `--keep`.
      proxy.fault = () => undefined;
      const next = await locked.run(...take.with(2, "second"), "--keep", "1");
      expect(expectExit(next, 0).stderr).toContain("removed first");
    });
  });

describeUnless(WHY_NO_S3)("faults of the service", () => {
  let server: S3Server;
  beforeAll(async () => void (server = await site.s3()));

  test(
    `a backup outlasts ${OUTAGE_MS / 1000} s of SlowDown in its middle`,
    async () => {
      await using proxy = new S3Proxy(server.environment);
      let untilMs: number | undefined;
      proxy.fault = ({ path }) => {
        if (path.endsWith(".gz")) untilMs ??= performance.now() + OUTAGE_MS;
        if (performance.now() < (untilMs ?? 0))
          return refusal(503, "SlowDown", "Reduce your request rate");
      };
      const saving = store.with(proxy.environment).run("snapshot", "save", "s3://backups/slow");
      expect(expectExit(await saving, 0).stderr).toContain("SlowDown");
      expectExit(await verify("s3://backups/slow", proxy.environment), 0);
    },
    OUTAGE_MS + 90_000,
  );

  test("an upload that is always damaged fails, and --keep removes no backup", async () => {
    await using proxy = new S3Proxy(server.environment);
    const own = store.with({ ...proxy.environment, AWS_MAX_ATTEMPTS: "2" });
    await own.save("s3://backups/kept", "--keep", "1");
    const before = backupsIn(`${server.objects}/kept`);
    proxy.fault = (request) => (request.path.endsWith(".gz") ? flip(request) : undefined);
    const run = await own.run("snapshot", "save", "s3://backups/kept", "--keep", "1");
    expectFailure(run, "2 attempts");
    expect([run.stdout, backupsIn(`${server.objects}/kept`)]).toEqual(["", before]);
  });

  test.each([
    [408, "RequestTimeout"],
    [400, "RequestTimeout"],
    [429, "TooManyRequests"],
    [500, "InternalError"],
    [502, ""],
  ])("%d %s is retried", async (status, code) => {
    await using proxy = new S3Proxy(server.environment);
    proxy.fault = atUploads(1, () =>
      code === ""
        ? new Response("<html><h1>Bad Gateway<hr></html>", { status })
        : refusal(status, code),
    );
    await S3Place.open("s3://backups/retried", proxy.environment).write("f", BYTES);
    expect(proxy.seen.filter((line) => line.startsWith("PUT"))).toHaveLength(2);
  });

  test.each([
    [403, "RequestTimeTooSkewed", {}, "bad-config", "correct the clock of this machine"],
    [400, "InvalidRequest", {}, "bad-config", "rules for encryption and retention"],
    [403, "InvalidObjectState", {}, "bad-config", "restore it there first"],
    [403, "AccessDenied", {}, "permission-denied", "s3:GetObject"],
    [400, "ExpiredToken", {}, "permission-denied", "AWS_SESSION_TOKEN"],
    [
      301,
      "PermanentRedirect",
      { "x-amz-bucket-region": "eu-west-1" },
      "bad-config",
      "AWS_REGION=eu-west-1",
    ],
    [403, "SecondLevelDomainForbidden", {}, "bad-config", "AWS_S3_ADDRESSING_STYLE=virtual"],
    [404, "NoSuchBucket", {}, "bad-config", "the bucket exists"],
    [507, "XMinioStorageFull", {}, "disk-full", "the storage is full"],
  ])("%d %s fails at once, and names the remedy", async (status, name, headers, code, advice) => {
    await using proxy = new S3Proxy(server.environment);
    proxy.fault = () => refusal(status, name, "The request is refused.", headers);
    const reading = S3Place.open("s3://backups/refused", proxy.environment).read("f");
    await expect(reading).rejects.toMatchObject({ code, message: expect.stringContaining(advice) });
    expect(proxy.seen).toHaveLength(1);
  });

  test("a denied request names its permission, and the manual lists it", async () => {
    await using proxy = new S3Proxy(server.environment);
    proxy.fault = () => refusal(403, "AccessDenied");
    const place = S3Place.open("s3://backups/denied", proxy.environment);
    const requests = {
      "s3:GetObject": () => place.read("f"),
      "s3:PutObject": () => place.write("f", BYTES),
      "s3:ListBucket": () => Array.fromAsync(place.list()),
      "s3:DeleteObject": () => place.remove("f"),
    };
    for (const [permission, request] of Object.entries(requests)) {
      await expect(request()).rejects.toThrow(permission);
      expect(pageText("docs/reference/backups.md")).toContain(permission);
    }
  });

  test("a private authority is refused at once, and trusted through AWS_CA_BUNDLE", async () => {
    const { ca, ...own } = testTls("127.0.0.1");
    await using proxy = new S3Proxy(server.environment, own);
    const open = (AWS_CA_BUNDLE: string) =>
      S3Place.open("s3://backups/tls", { ...proxy.environment, AWS_CA_BUNDLE });
    await expect(open("").write("f", BYTES)).rejects.toThrow("set AWS_CA_BUNDLE");
    writeFileSync(site.path("ca.pem"), ca);
    await open(site.path("ca.pem")).write("f", BYTES);
    await expect(open(site.path("none.pem")).write("f", BYTES)).rejects.toMatchObject({
      code: "bad-config",
      message: expect.stringMatching(/AWS_CA_BUNDLE.*none.pem" is unusable.*ENOENT/),
    });
  });

  test.each([
    ["foreign", makeAuthority("another tool", Date.now()).certificatePem],
    ["missing", undefined],
    ["empty", ""],
    ["damaged", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"],
  ])("the usual authorities are trusted beside an AWS_CA_BUNDLE that is %s", async (name, text) => {
    const { ca, ...own } = testTls("127.0.0.1");
    await using proxy = new S3Proxy(server.environment, own);
    const [usual, AWS_CA_BUNDLE] = [site.path("usual.pem"), site.path(`${name}.pem`)];
    writeFileSync(usual, ca);
    if (text !== undefined) writeFileSync(AWS_CA_BUNDLE, text);
    for (const variable of ["NODE_EXTRA_CA_CERTS", "SSL_CERT_FILE"]) {
      const saver = store.with({ ...proxy.environment, AWS_CA_BUNDLE, [variable]: usual });
      expectExit(await saver.run("snapshot", "save", `s3://backups/${name}/${variable}`), 0);
    }
  });

  test.each(["", "<html><h1>Not Found<hr></html>", "<html><h1>Not Found</h1></html>"])(
    "a 404 with the body %j is a missing object, but neither an upload nor a listing",
    async (body) => {
      await using proxy = new S3Proxy(server.environment);
      proxy.fault = () => new Response(body, { status: 404 });
      const place = S3Place.open("s3://backups/bare", proxy.environment);
      expect(await place.read("f")).toBeUndefined();
      await place.remove("f");
      await expect(Array.fromAsync(place.stream("f"))).rejects.toThrow("the file is missing");
      await expect(place.write("f", BYTES)).rejects.toThrow("the bucket exists");
      await expect(Array.fromAsync(place.list())).rejects.toThrow("the bucket exists");
    },
  );
});

test.each([
  [{}, "https://s3.us-east-1.amazonaws.com/b-1/", "us-east-1"],
  [{ AWS_REGION: "cn-north-1" }, "https://s3.cn-north-1.amazonaws.com.cn/b-1/", "cn-north-1"],
  [{ AWS_S3_ADDRESSING_STYLE: "auto" }, "https://b-1.s3.us-east-1.amazonaws.com/", "us-east-1"],
  [
    { AWS_ENDPOINT_URL: "https://s3.eu-west-1.amazonaws.com" },
    "https://s3.eu-west-1.amazonaws.com/b-1/",
    "eu-west-1",
  ],
  [
    { AWS_ENDPOINT_URL: "http://example.com:9000/base" },
    "http://example.com:9000/base/b-1/",
    "auto",
  ],
  [
    { AWS_ENDPOINT_URL: "https://example.com", AWS_S3_ADDRESSING_STYLE: "Virtual" },
    "https://b-1.example.com/",
    "auto",
  ],
])("%j gives the address %s", (variables, bucketUrl, region) => {
  const all = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "s", ...variables };
  expect(s3SettingsIn(all, "b-1", "s3://b-1")).toMatchObject({ bucketUrl, region });
});

test("a backup is the newest one although an earlier one was dated by a clock that was ahead", async () => {
  const place = site.path("ahead");
  mkdirSync(`${place}/2099-01-01t00-00-00-000z`, { recursive: true });
  const run = expectExit(await store.run("snapshot", "save", place, "--keep", "1"), 0);
  expect(run.stderr).toContain("check the clock");
  expect(backupsIn(place)).toEqual(["2099-01-01t00-00-00-001z"]);
});
