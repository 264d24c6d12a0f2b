/** The time of the last good backup, from `reportBackup()` to the metric of real nodes. */
// Needs real time.
import { describe, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { observeWith } from "../../src/backup/observer/observer.ts";
import {
  chooseNodes,
  REPORTED_NODES_MAX,
  reportBackup,
} from "../../src/backup/save/report-backup.ts";
import { ANSWER_TIMEOUT_MS, connect } from "../../src/cli/console/connect.ts";
import type { Options } from "../../src/cli/console/option-values.ts";
import type { BackupKind } from "../../src/administration/backup-kinds.ts";
import { TERMINAL_OBSERVER } from "../../src/cli/console/terminal-observer.ts";
import { freePort } from "../harness/free-port.ts";
import { hutch, NodeProcess, withCluster, withDirectory } from "../harness/node-process.ts";
import { untilAllUp } from "../harness/cluster-eyes.ts";

/** Reports a backup and returns what was written to standard error. */
async function warningsOf(kind: BackupKind, options: Options): Promise<string> {
  using _ = observeWith(TERMINAL_OBSERVER);
  const write = spyOn(process.stderr, "write").mockImplementation(() => true);
  try {
    await reportBackup(connect(options, ANSWER_TIMEOUT_MS), kind);
    return write.mock.calls.map(([text]) => text).join("");
  } finally {
    write.mockRestore();
  }
}

async function lastSuccessSeconds(url: string, kind: BackupKind): Promise<number> {
  const metrics = await (await fetch(`${url}/metrics`)).text();
  const series = `hutch_backup_last_success_timestamp_seconds{kind="${kind}"} `;
  const line = metrics.split("\n").find((each) => each.startsWith(series));
  return Number(line?.slice(series.length));
}

describe("reportBackup()", () => {
  test("reaches every node through one address, and the time survives a kill", () =>
    withCluster(
      3,
      async (cluster) => {
        await untilAllUp(cluster);
        const timesOf = (kind: BackupKind): Promise<number[]> =>
          Promise.all(cluster.urls.map((url) => lastSuccessSeconds(url, kind)));
        expect(await timesOf("export")).toEqual([0, 0, 0]);
        const beforeSeconds = Date.now() / 1000;
        expect(await warningsOf("export", { url: cluster.url(0) })).toBe("");
        const times = await timesOf("export");
        expect(Math.min(...times)).toBeGreaterThan(beforeSeconds - 1);
        expect(Math.max(...times)).toBeLessThan(Date.now() / 1000 + 1);

        await cluster.kill(2);
        expect(await warningsOf("snapshot", { url: cluster.url(0) })).not.toContain("no node");
        await cluster.restart(2);
        expect(await timesOf("export")).toEqual(times);
        expect((await timesOf("snapshot")).map((time) => time > 0)).toEqual([true, true, false]);
      },
      { args: ["--partitions", "16"] },
    ));

  test("warns when the token is not an administrator's", () =>
    withDirectory(async (directory) => {
      const tokens = join(directory, "tokens.json");
      const tokenFile = (role: string): string => join(directory, `${role}.token`);
      for (const role of ["read", "admin"]) {
        const create = ["token", "create", "--id", role, "--role", role, "--file", tokens];
        expect((await hutch([...create, "--out", tokenFile(role)])).exitCode).toBe(0);
      }
      const args = ["--auth-tokens", tokens];
      const node = await NodeProcess.start(join(directory, "n1"), { args });
      try {
        const { url } = node;
        expect(await warningsOf("export", { url, tokenFile: tokenFile("read") })).toMatch(
          /^hutch: warning: the backup is complete, .* the role admin\n$/,
        );
        expect(await warningsOf("export", { url, tokenFile: tokenFile("admin") })).toBe("");
      } finally {
        await node.end("SIGKILL");
      }
    }));

  test("warns when no node responds", async () => {
    const url = `127.0.0.1:${freePort()}`;
    expect(await warningsOf("export", { url })).toContain("no node has recorded its time");
  });
});

test("chooseNodes() takes a few running nodes of 1,000, across data centres and racks", () => {
  const nodes = Array.from({ length: 1000 }, (_, index) => ({
    id: `n${1000 + index}`,
    state: index % 50 === 0 ? ("down" as const) : ("up" as const),
    zone: { dc: index < 500 ? "east" : "west", rack: `r${Math.floor(index / 50)}`, host: "" },
  }));
  const names = chooseNodes(nodes);
  const chosen = nodes.filter(({ id }) => names.includes(id));
  expect(chosen.map(({ state }) => state)).toEqual(Array(REPORTED_NODES_MAX).fill("up"));
  expect(new Set(chosen.map(({ zone }) => zone.rack)).size).toBe(REPORTED_NODES_MAX);
  expect(chosen.filter(({ zone }) => zone.dc === "west")).toHaveLength(REPORTED_NODES_MAX / 2);
  expect(chooseNodes(nodes.toReversed())).toEqual(names);
});
