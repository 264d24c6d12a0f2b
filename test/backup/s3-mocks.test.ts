/** Object storage and the issuers of credentials as mocks. Every address in these tests is that of a mock on loopback. */
// Needs real time.
import { afterAll, afterEach, describe, expect, setSystemTime, spyOn, test } from "bun:test";
import { rmSync, writeFileSync } from "node:fs";
import { observeWith } from "../../src/backup/observer/observer.ts";
import { S3Place } from "../../src/backup/places/s3-place.ts";
import { S3Requests } from "../../src/backup/places/s3-requests.ts";
import { s3SettingsIn } from "../../src/backup/places/s3-settings.ts";
import { TERMINAL_OBSERVER } from "../../src/cli/console/terminal-observer.ts";
import { refusal } from "../support/s3-proxy.ts";
import { Site } from "./fixture.ts";

const KEYS = { AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "s" };
const MINUTE_MS = 60_000;
const site = new Site();
afterAll(() => site[Symbol.asyncDispose]());
afterEach(() => void setSystemTime());

/** Gives the responses in `next` before the usual ones. */
function mock(usual: (request: Request) => Response | Promise<Response>) {
  const next: (Response | Promise<Response>)[] = [];
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    fetch: (request) => next.shift() ?? usual(request),
  });
  site.defer(() => server.stop(true));
  return { url: server.url.origin, next };
}

const listing = (inner = "<Contents><Key>p/f</Key></Contents>") =>
  new Response(`<ListBucketResult>${inner}</ListBucketResult>`);
const placeAt = (AWS_ENDPOINT_URL: string) =>
  S3Place.open("s3://backups/p", { ...KEYS, AWS_ENDPOINT_URL });
const namesAt = (url: string) => Array.fromAsync(placeAt(url).list(), ({ name }) => name);

test.each([
  ["S3_ENDPOINT", true],
  ["AWS_ENDPOINT", true],
  ["AWS_ENDPOINT_URL_S3", false],
])("errors name an endpoint from %s, and a note does so: %p", async (variable, isNoted) => {
  const { url } = mock(() => refusal(404, "NoSuchBucket"));
  using _ = observeWith(TERMINAL_OBSERVER);
  using written = spyOn(process.stderr, "write").mockReturnValue(true);
  const place = S3Place.open("s3://backups", { ...KEYS, [variable]: url });
  expect(written.mock.calls.join().includes(`${variable} chose the endpoint ${url}`)).toBe(isNoted);
  await expect(place.read("f")).rejects.toThrow(`${variable} (${url})`);
});

test.concurrent.each([
  ["a 429 that speaks of a quota", refusal(429, "TooManyRequests", "Request quota exceeded")],
  ["429 QuotaExceeded", refusal(429, "QuotaExceeded")],
  ["503 InsufficientCapacity", refusal(503, "InsufficientCapacity")],
  ["503 QuotaExceeded", refusal(503, "QuotaExceeded")],
  ["broken XML", new Response("<ListBucketResult><Contents><Ke")],
  ["an empty body", new Response("")],
  ["an error with the status 200", refusal(200, "InternalError")],
  ["a truncated page without a token", listing("<IsTruncated>true</IsTruncated>")],
  ["an object without a key", listing("<Contents><Size>1</Size></Contents>")],
])("a listing is retried after %s", async (_, response) => {
  const { url, next } = mock(() => listing());
  next.push(response);
  expect(await namesAt(url)).toEqual(["f"]);
});

test.each([
  [403, "AccessDenied", "permission-denied", "s3:GetObject and s3:ListBucket"],
  [403, "InsufficientPermissions", "permission-denied", "s3:GetObject"],
  [403, "QuotaExceeded", "disk-full", "is full"],
  [500, "InsufficientStorage", "disk-full", "is full"],
  [503, "XMinioStorageFull", "disk-full", "is full"],
  [400, "XMinioAdminBucketQuotaExceeded", "disk-full", "is full"],
])("%d %s is %s, whatever its message says", async (status, name, code, advice) => {
  const { url } = mock(() => refusal(status, name, "Insufficient rights for quota-reports"));
  await expect(placeAt(url).read("f")).rejects.toMatchObject({
    code,
    message: expect.stringContaining(advice),
  });
});

test("a missing folder is empty, but an endpoint with the bucket's name or a web page is an error", async () => {
  const { url, next } = mock((request) =>
    request.url.includes(`${url}/backups/?prefix=&`) ? listing() : refusal(404, "NoSuchKey"),
  );
  expect(await namesAt(url)).toEqual([]);
  await expect(namesAt(`${url}/backups`)).rejects.toThrow(`AWS_ENDPOINT_URL (${url}/backups)`);
  next.push(new Response("<!doctype html>", { headers: { "Content-Type": "text/html" } }));
  await expect(namesAt(url)).rejects.toThrow(`AWS_ENDPOINT_URL (${url})`);
});

test("a 500 with the text of ENOSPC is a full storage", async () => {
  const { url } = mock(() => refusal(500, "InternalError", "write /d/f: no space left on device"));
  await expect(placeAt(url).write("f", new Uint8Array(1))).rejects.toMatchObject({
    code: "disk-full",
  });
});

test("a missing folder is empty for credentials that may list only their prefix", async () => {
  const { url, next } = mock(() => refusal(403, "AccessDenied"));
  next.push(refusal(404, "NoSuchKey"));
  expect(await namesAt(url)).toEqual([]);
  await expect(namesAt(url)).rejects.toThrow("s3:ListBucket");
});

test("NoSuchKey for a later page fails the listing", async () => {
  const { url, next } = mock(() => listing());
  next.push(
    listing("<IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>"),
    refusal(404, "NoSuchKey"),
  );
  await expect(namesAt(url)).rejects.toThrow("NoSuchKey");
});

test("the storage is not chosen as the STS", () => {
  const { url } = mock(() => listing());
  const variables = {
    AWS_ENDPOINT_URL: url,
    AWS_WEB_IDENTITY_TOKEN_FILE: "token",
    AWS_ROLE_ARN: "arn:role",
  };
  // Reading the settings sends no request.
  const { credentials } = s3SettingsIn(variables, "backups", "");
  expect(credentials.kind === "web-identity" && credentials.url.hostname).toStartWith("sts.");
});

test("a silent attempt is retried, and one that progresses may outlast the idle timeout", async () => {
  async function* drip(): AsyncGenerator<string> {
    for (let count = 0; count < 30; count++) yield await Bun.sleep(50).then(() => "x");
  }
  const { url, next } = mock(() => new Response(drip()));
  const silence = Promise.withResolvers<Response>();
  next.push(new Response(""), silence.promise);
  const settings = s3SettingsIn({ ...KEYS, AWS_ENDPOINT_URL: url }, "backups", "");
  const requests = new S3Requests({ ...settings, idleMsMax: 1000, attemptsMax: 6 });
  const read = () => requests.send({ action: "read", key: "f", shown: "f" });
  await read();
  expect((await read()).bytes).toHaveLength(30);
  silence.resolve(new Response(""));
});

describe.each(["container", "web identity"])("the credentials of a %s", (kind) => {
  /** The issuer numbers its credentials, and the storage responds with those that it was sent. */
  function role(more: Record<string, string> = {}) {
    const tokens: (string | null)[] = [];
    const issuer = mock(async (request) => {
      const form = new URLSearchParams(await request.text());
      const count = tokens.push(
        form.get("WebIdentityToken") ?? request.headers.get("Authorization"),
      );
      const Expiration = new Date(Date.now() + 60 * MINUTE_MS).toISOString();
      const keys = { AccessKeyId: `key${count}`, SecretAccessKey: "secret", Expiration };
      if (kind === "container") return Response.json({ ...keys, Token: `session${count}` });
      if (form.get("RoleArn") !== "arn:role") return refusal(400, "ValidationError");
      const fields = Object.entries({ ...keys, SessionToken: `session${count}` }).map(
        ([name, value]) => `<${name}>${value}</${name}>`,
      );
      const action = form.get("Action");
      return new Response(
        `<${action}Response xmlns="urn:sts">\n  <${action}Result><Credentials>${fields.join("\n")}` +
          `</Credentials></${action}Result></${action}Response>`,
      );
    });
    const storage = mock(({ headers }) => {
      const key = /Credential=(\w+)/.exec(headers.get("Authorization")!)![1];
      return new Response(`${key} ${headers.get("X-Amz-Security-Token")}`);
    });
    const file = site.path("token");
    writeFileSync(file, "first\n");
    const place = S3Place.open("s3://backups", {
      AWS_ENDPOINT_URL: storage.url,
      AWS_ENDPOINT_URL_STS: issuer.url,
      ...(kind === "container"
        ? {
            AWS_CONTAINER_CREDENTIALS_FULL_URI: issuer.url,
            AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file,
          }
        : { AWS_WEB_IDENTITY_TOKEN_FILE: file, AWS_ROLE_ARN: "arn:role" }),
      ...more,
    });
    const used = async () => new TextDecoder().decode(await place.read("f"));
    return { issuer, storage, file, tokens, used };
  }
  const pass = (minutes: number) => setSystemTime(Date.now() + minutes * MINUTE_MS);

  test.each(Object.keys(KEYS))("do not stand in for a lone %s", (variable) => {
    expect(() => role({ [variable]: "half" })).toThrow("not only one of them");
  });

  test("are fetched once, and renewed before they expire with the rotated token", async () => {
    const { file, tokens, used } = role();
    expect([...(await Promise.all([used(), used()])), await used()]).toEqual(
      Array(3).fill("key1 session1"),
    );
    writeFileSync(file, "second");
    pass(50);
    expect([await used(), tokens]).toEqual(["key2 session2", ["first", "second"]]);
  });

  test("are renewed if the storage calls them expired, but not for ever", async () => {
    const { storage, used } = role();
    storage.next.push(refusal(400, "ExpiredToken"));
    expect(await used()).toBe("key2 session2");
    storage.next.push(...[1, 2, 3].map(() => refusal(400, "ExpiredToken")));
    await expect(used()).rejects.toThrow("ExpiredToken");
  });

  test("outlast a failing issuer until they expire", async () => {
    const { issuer, used } = role();
    issuer.next.push(refusal(503, "Unavailable"), new Response("{"));
    expect(await used()).toBe("key1 session1");
    const denial = "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>";
    issuer.next.push(...[1, 2].map(() => new Response(denial, { status: 403 })));
    pass(50);
    expect(await used()).toBe("key1 session1");
    pass(20);
    await expect(used()).rejects.toThrow(`no credentials from ${issuer.url}: AccessDenied`);
  });

  test("outlast a refused token, but not a token that stays refused", async () => {
    const { issuer, used } = role();
    issuer.next.push(refusal(400, "InvalidIdentityToken"));
    expect(await used()).toBe("key1 session1");
    const other = role();
    other.issuer.next.push(...[1, 2, 3].map(() => refusal(400, "InvalidIdentityToken")));
    await expect(other.used()).rejects.toMatchObject({ code: "permission-denied" });
  });

  test("say why the issuer has refused in JSON", async () => {
    const { issuer, used } = role();
    issuer.next.push(
      Response.json({ code: "NoRole", message: "The task has no role" }, { status: 400 }),
    );
    await expect(used()).rejects.toThrow("NoRole: The task has no role");
  });

  test("outlast an issuer that throttles for 12 s or leaves a request unanswered", async () => {
    const [throttled, silent] = [role(), role()];
    const untilMs = performance.now() + 12_000;
    throttled.issuer.next.shift = () =>
      performance.now() < untilMs ? refusal(400, "Throttling") : undefined;
    silent.issuer.next.push(new Promise(() => undefined));
    expect(await Promise.all([throttled.used(), silent.used()])).toEqual(
      Array(2).fill("key1 session1"),
    );
  });

  test("follow no redirect, name a missing file, and yield to fixed keys", async () => {
    const { issuer, storage, file, used } = role();
    issuer.next.push(Response.redirect(storage.url, 307));
    await expect(used()).rejects.toThrow("HTTP 307");
    rmSync(file);
    await expect(used()).rejects.toThrow(file);
    expect(await role(KEYS).used()).toBe("a null");
  });
});
