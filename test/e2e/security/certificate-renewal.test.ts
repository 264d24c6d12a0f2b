/** SIGHUP gives a node a certificate of a new authority, while every kind of long request runs. */
// Needs real time.
import { expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { makeAuthority, makeCertificate } from "../../../src/cli/cluster/certificates.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { until } from "../../harness/until.ts";
import { NodeProcess, hutch, withDirectory } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";

const DAY_MS = 86_400_000;
const old = makeAuthority("hutch", Date.now() - 3645 * DAY_MS);
const next = makeAuthority("hutch", Date.now());
const ca = next.certificatePem + old.certificatePem;

async function* slowly(first: string, renewed: Promise<void>, second: string) {
  yield Buffer.from(first);
  await renewed;
  yield Buffer.from(second);
}

/** Starts the long requests. The function that it returns checks that each has survived. */
async function begin(url: string, redisPort: number, renewed: Promise<void>) {
  const once = new HutchClient({ urls: [url], ca, retries: 0 });
  const files = once.bucket("files");
  const uploaded = files.upload("film", slowly('"a', renewed, 'b"'));
  const body = slowly('{"key":"a","value":"1"}\n', renewed, '{"key":"b","value":"2"}\n');
  const headers = { "Content-Type": "application/x-ndjson" };
  const imported = fetch(`${url}/v1/import/lines`, { method: "POST", headers, body, tls: { ca } });
  const opened = async (path: string) => (await fetch(url + path, { tls: { ca } })).body!;
  const watch = await opened("/v1/watch/files");
  const events = await opened("/redis/app/subscribe/news");
  const connect = () =>
    new Redis({ port: redisPort, host: "127.0.0.1", tls: { ca }, retryStrategy: null });
  const subscriber = connect();
  await subscriber.subscribe("news");
  const heard = new Promise((resolve) => subscriber.on("message", (_, text) => resolve(text)));
  return async () => {
    await uploaded;
    expect(await (await imported).json()).toMatchObject({ imported: 2, failed: 0 });
    expect([await files.get("film"), await once.bucket("lines").has("b")]).toEqual(["ab", true]);
    const publisher = connect();
    await publisher.publish("news", "renewed");
    expect([await heard, await has(events, "renewed"), await has(watch, "film")]).toEqual([
      "renewed",
      true,
      true,
    ]);
    for (const client of [publisher, subscriber]) client.disconnect();
  };
}

async function has(stream: ReadableStream<Uint8Array>, text: string): Promise<boolean> {
  for await (const bytes of stream) if (Buffer.from(bytes).includes(text)) return true;
  return false;
}

test("a renewal cuts nothing, and ends the warning about the old authority", async () => {
  await withDirectory(async (directory) => {
    const at = (name: string): string => join(directory, `${name}.pem`);
    const certify = (authority): void => {
      const { certificatePem, keyPem } = makeCertificate(
        authority,
        ["n1", "127.0.0.1"],
        Date.now(),
      );
      writeFileSync(at("cert"), certificatePem);
      writeFileSync(at("key"), keyPem, { mode: 0o600 });
    };
    certify(old);
    writeFileSync(at("ca"), ca);
    const redisPort = freePort();
    const files = ["tls-cert", "tls-key", "peer-cert", "peer-key", "peer-ca"];
    const args = files.map((flag) => `--${flag}=${at(flag.split("-")[1])}`);
    args.push("--node-id=n1", `--redis-port=${redisPort}`);
    const node = await NodeProcess.start(join(directory, "n1"), { args, tls: true });
    try {
      const doctor = async () =>
        (await hutch(["doctor", "--url", node.url, "--ca", at("ca")])).stdout;
      expect(await doctor()).toMatch(/expires soon .*peer-ca.*--renew-authority/s);
      // The command line has a remedy of its own, and does not show the client's.
      const { stderr } = await hutch(["get", "idle/k", "--url", node.url]);
      expect([stderr.includes("--ca FILE"), stderr.includes("option ca")]).toEqual([true, false]);
      const idle = new HutchClient({ urls: [node.url], ca }).bucket("idle");
      await idle.put("k", 1);
      const renewed = Promise.withResolvers<void>();
      const check = await begin(node.url, redisPort, renewed.promise);
      certify(next);
      node.child.kill("SIGHUP");
      const isRenewed = () =>
        fetch(`${node.url}/healthz`, { tls: { ca: next.certificatePem } }).then(
          () => true,
          () => false,
        );
      await until("the new certificate is shown", isRenewed, Boolean);
      renewed.resolve();
      await idle.upload("k", new Blob(["2"]).stream());
      await check();
      expect(await doctor()).toMatch(/^(?!.*expires soon).+/s);
    } finally {
      await node.end("SIGKILL");
    }
  });
});
