/** Three real nodes, one of which boots with a clock that libfaketime has moved by two hours. */
// Needs real time.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "bun:test";
import { writeKeyFile } from "../../../src/cli/console/key-file.ts";
import { clockEnvironment } from "../../harness/nemesis/abilities.ts";
import { untilAllUp } from "../../harness/cluster-eyes.ts";
import { lacking, testUnless } from "../../harness/skips.ts";
import { testTls } from "../../support/test-certificates.ts";
import { ClusterProcess, hutch, withDirectory } from "../../harness/node-process.ts";
import { until } from "../../harness/until.ts";
import { required } from "../../harness/prerequisites.ts";

const HOUR_MS = 3_600_000;
const TIMEOUT_MS = 120_000;
const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);
const test = testUnless(lacking("libfaketime"));

/** Polls until the response of `url` matches. */
async function untilMatches(url: string, pattern: RegExp): Promise<void> {
  const ask = async (): Promise<string> => (await fetch(url)).text();
  await until(
    `${url} matches ${pattern}`,
    () => ask().catch(() => ""),
    (text) => pattern.test(text),
  );
}

async function writeSessions(cluster: ClusterProcess, via: number, value: string): Promise<void> {
  const init = { method: "PUT", body: value, headers: { "X-TTL": "30m", "X-Timeout": "10s" } };
  for (const key of KEYS) {
    const written = await fetch(cluster.key(via, "sessions", key), init);
    expect([key, written.status]).toEqual([key, 204]);
    const read = await fetch(cluster.key(1, "sessions", key), { headers: { "X-Timeout": "10s" } });
    expect([key, await read.text()]).toEqual([key, value]);
  }
}

async function bootsWrong(offsetMs: number, offset: string, hasKey: boolean): Promise<void> {
  await withDirectory(async (directory) => {
    const keyFile = join(directory, "cluster.key");
    writeKeyFile(keyFile, [crypto.getRandomValues(new Uint8Array(32))]);
    let isWrong = false;
    const cluster = await ClusterProcess.start(3, directory, {
      args: ["--partitions", "16", ...(hasKey ? ["--cluster-key-file", keyFile] : [])],
      environmentOf: (index) =>
        index === 2 && isWrong ? clockEnvironment(required("libfaketime"), offsetMs) : {},
    });
    try {
      await untilAllUp(cluster);
      await cluster.kill(2, "SIGTERM");
      isWrong = true;
      // This process never becomes ready.
      const started = cluster.restart(2).catch(() => undefined);
      await untilMatches(`${cluster.url(2)}/readyz`, new RegExp(`${offset} the majority`));
      const refused = await fetch(cluster.key(2, "sessions", "k0"), { method: "PUT", body: "x" });
      expect([refused.status, (await refused.json()).code]).toEqual([503, "clock-skew"]);
      await untilMatches(`${cluster.url(2)}/metrics`, /^hutch_clock_skew_seconds -?7[12]\d\d/m);
      await writeSessions(cluster, 0, "while wrong");

      // With a key, the other nodes read the clock only at their next spot check.
      const url = cluster.url(hasKey ? 2 : 0);
      await untilMatches(`${url}/v1/cluster/findings`, /clock-wrong/);
      for (const command of ["doctor", "status"]) {
        const { stdout } = await hutch([command, "--url", url]);
        expect(stdout.replaceAll(/\s+/g, " ")).toContain(`n3 is ${offset} the majority`);
      }

      await cluster.kill(2, "SIGTERM");
      await started;
      isWrong = false;
      await cluster.restart(2);
      await untilAllUp(cluster);
      await writeSessions(cluster, 2, "corrected");
    } finally {
      await cluster.stop();
    }
  });
}

test(
  "a node that boots two hours behind expires no session",
  () => bootsWrong(-2 * HOUR_MS, "2.0 hours behind", false),
  TIMEOUT_MS,
);

test(
  "a node that boots two hours ahead fails no write, also after its clock is corrected",
  () => bootsWrong(2 * HOUR_MS, "2.0 hours ahead of", false),
  TIMEOUT_MS,
);

test(
  "a node with a cluster key learns of its wrong clock from the links that are refused",
  () => bootsWrong(2 * HOUR_MS, "2.0 hours ahead of", true),
  TIMEOUT_MS,
);

test(
  "a node whose clock precedes the certificates is cut off, and its log names the clocks",
  () =>
    withDirectory(async (directory) => {
      const keyFile = join(directory, "cluster.key");
      writeKeyFile(keyFile, [crypto.getRandomValues(new Uint8Array(32))]);
      const tlsArgs = ["n1", "n2", "n3"].map((name) =>
        Object.entries(testTls(name)).flatMap(([part, pem]) => {
          const file = join(directory, `${name}.${part}`);
          writeFileSync(file, pem, { mode: 0o600 });
          return [`--peer-${part}`, file];
        }),
      );
      let isWrong = false;
      const cluster = await ClusterProcess.start(3, directory, {
        args: ["--partitions", "16", "--cluster-key-file", keyFile],
        argsOf: (index) => tlsArgs[index]!,
        environmentOf: () =>
          isWrong ? clockEnvironment(required("libfaketime"), -2 * HOUR_MS) : {},
      });
      try {
        await untilAllUp(cluster);
        await cluster.kill(2, "SIGTERM");
        isWrong = true;
        const node = await cluster.restart(2);
        const init = { method: "PUT", body: "x", headers: { "X-TTL": "30m" } };
        expect((await fetch(cluster.key(2, "sessions", "k0"), init)).status).toBe(503);
        await writeSessions(cluster, 0, "while wrong");
        // The node learns the cause when another one calls it, which they do after a pause.
        const cause = "not valid yet: compare the clocks";
        expect(await node.log(cause)).toContain(cause);
      } finally {
        await cluster.stop();
      }
    }),
  TIMEOUT_MS,
);
