/** An application on Node and on Bun reaches a node of `hutch init`, started as docs/deploy.md says. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { makeAuthority } from "../../../src/cli/cluster/certificates.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { testAuthority } from "../../support/test-certificates.ts";
import { NodeProcess, hutch } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { lacking, testUnless } from "../../harness/skips.ts";

const APPLICATION = join(import.meta.dir, "../../fixtures/tls-application.mjs");
const directory = mkdtempSync(join(tmpdir(), "hutch-authority-"));
const at = (path: string): string => join(directory, path);
const RIGHT_CA = at("deploy/operator/ca.pem");
const redisPort = freePort();
let node: NodeProcess;

beforeAll(async () => {
  const port = freePort();
  const made = await hutch(["init", at("deploy"), "--machines=a=127.0.0.1", `--port=${port}`]);
  expect(`${made.exitCode} ${made.stderr}`).toStartWith("0 ");
  const files = { "tls-cert": "cert.pem", "tls-key": "key.pem", "auth-tokens": "tokens.json" };
  const args = Object.entries(files).map(([flag, file]) => `--${flag}=${at(`deploy/a/${file}`)}`);
  args.push(`--redis-port=${redisPort}`);
  node = await NodeProcess.start(at("data"), { port, tls: true, args });
  const token = readFileSync(at("deploy/operator/operator.token"), "utf8").trim();
  const operator = new HutchClient({ urls: [node.url], token, ca: RIGHT_CA });
  await operator.ensure({ files: { valueBytesMax: 2 ** 30 } });
  for (const runtime of ["node", "bun"])
    for (const use of ["", "-watched", "-cache", "-next"])
      await operator.ensure({ [runtime + use]: {} });
});

afterAll(async () => {
  await node?.end("SIGKILL");
  rmSync(directory, { recursive: true });
});

describe.each(["node", "bun"])("an application on %s", (name) => {
  const runtime = name === "bun" ? process.execPath : "node";
  const onRuntime = testUnless(name === "bun" ? undefined : lacking("node"));

  /** @param variables take precedence over those of `app.env` */
  async function run(scenes: string[], variables = {}): Promise<string> {
    const words = [runtime, `--env-file=${at("deploy/operator/app.env")}`, APPLICATION, ...scenes];
    const env = { RIGHT_CA, REDIS_URL: `rediss://127.0.0.1:${redisPort}`, ...variables };
    const child = Bun.spawn(words, { env, stdout: "pipe", stderr: "pipe" });
    const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    return `${stdout}${stderr}exit ${await child.exited}`;
  }

  onRuntime("makes every kind of call with app.env alone, and ends by itself", async () => {
    expect(await run(["calls", "transfers", "aborts", "adapters"])).toBe("done\nexit 0");
  });

  onRuntime("is told the remedy without HUTCH_CA, and takes the option ca", async () => {
    expect(await run(["untrusted", "option"], { HUTCH_CA: "" })).toMatch(
      /^node-unreachable safe .*unable to verify.*HUTCH_CA or in the option ca.*\ndone\nexit 0$/,
    );
  });

  onRuntime(
    "hears of a missing file only if the runtime's authorities do not suffice",
    async () => {
      const HUTCH_CA = at("absent.pem");
      expect(await run(["untrusted"], { HUTCH_CA, NODE_EXTRA_CA_CERTS: "" })).toMatch(
        /no authority was read: .*absent\.pem/,
      );
      expect(await run(["read"], { HUTCH_CA, NODE_EXTRA_CA_CERTS: RIGHT_CA })).toBe("done\nexit 0");
    },
  );

  onRuntime("keeps a replaced global fetch where the runtime's authorities suffice", async () => {
    expect(await run(["ownFetch"], { NODE_EXTRA_CA_CERTS: RIGHT_CA })).toBe("done\nexit 0");
  });

  onRuntime("reaches it with Redis and Upstash clients in the two ways of the page", async () => {
    expect(await run(["redisWithCa"])).toBe("done\nexit 0");
    expect(await run(["redis", "upstash"], { NODE_EXTRA_CA_CERTS: RIGHT_CA })).toBe("done\nexit 0");
  });

  onRuntime("follows a file that gains a second authority", async () => {
    // A renewed authority may have the name of the old one.
    const { CN } = new X509Certificate(readFileSync(RIGHT_CA)).toLegacyObject().subject;
    const other = makeAuthority(CN, Date.now()).certificatePem;
    writeFileSync(at("changing.pem"), other);
    writeFileSync(at("both.pem"), other + readFileSync(RIGHT_CA, "utf8"));
    const variables = {
      HUTCH_CA: at("changing.pem"),
      RIGHT_CA: at("both.pem"),
      NODE_EXTRA_CA_CERTS: "",
    };
    expect(await run(["renewal"], variables)).toBe("done\nexit 0");
  });
});

test.each([
  [{ ca: at("absent.pem") }, "absent.pem"],
  [{ ca: APPLICATION }, "is not PEM"],
  [{ ca: testAuthority().keyPem }, /ca: want certificates as PEM, or the path of such a file$/],
  [{ ca: RIGHT_CA, fetch }, "no effect on the option fetch"],
])("an unusable ca is refused at once: %#", (options, message) => {
  expect(() => new HutchClient({ urls: [node.url], ...options })).toThrow(message);
});
