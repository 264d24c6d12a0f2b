/** The last release fills a current node with shipped tables, and the reverse. */
// Needs real time.
import { expect } from "bun:test";
import { join } from "node:path";
import { HutchClient } from "../../src/client/index.ts";
import { freePort } from "../harness/free-port.ts";
import { NodeProcess, withDirectory } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { checkOut, lackingHistory } from "./program.ts";
import { PREVIOUS_RELEASE as RELEASE } from "./releases.ts";
import { testUnless } from "../harness/skips.ts";

const VALUES = Array.from({ length: 1000 }, (_, key) => `${key} `.repeat(1500));

/** A single current node would raise the cluster version, so the cluster begins with the release. */
testUnless(lackingHistory(RELEASE))(`${RELEASE} fills a current node, and is filled by one`, () =>
  withDirectory(async (directory) => {
    const released = { checkout: await checkOut(RELEASE, join(directory, "released")) };
    const versions = [released, {}, released];
    const peers = versions.map(() => `127.0.0.1:${freePort()}`);
    const nodes: NodeProcess[] = [];
    const start = async (at: number): Promise<string> => {
      const cluster = ["--node-id", `n${at}`, "--peer", peers[at]!, "--seeds", peers[0]!];
      const args = [
        ...cluster,
        "--preset",
        "local",
        "--partitions",
        "16",
        "--memtable-bytes",
        "256KiB",
      ];
      nodes.push(await NodeProcess.start(join(directory, `n${at}`), { ...versions[at], args }));
      return nodes[at]!.url;
    };
    const metricsOf = async (at: number) => (await fetch(`${nodes[at]!.url}/metrics`)).text();
    const fill = async (at: number): Promise<void> => {
      const url = await start(at);
      const layout = async () => (await fetch(`${url}/v1/cluster/layout`)).json();
      const isFilled = ({ version, change }) => version === at + 1 && change === null;
      await until("the node is filled", layout, isFilled, 60_000);
      expect(await metricsOf(at - 1)).toMatch(/^hutch_anti_entropy_keys_sent_total 0$/m);
      expect(await metricsOf(at - 1)).toMatch(/^hutch_handover_sent_bytes_total [1-9]/m);
      expect(await metricsOf(at)).toMatch(/^hutch_handover_ingested_bytes_total [1-9]/m);
    };
    try {
      const written = new HutchClient({ urls: [await start(0)] }).bucket("b");
      for (const [key, value] of VALUES.entries()) await written.put(`${key}`, value);
      await fill(1);
      await fill(2);
      for (const at of [0, 1]) await nodes[at]!.end("SIGKILL");
      for (const [key, value] of VALUES.entries())
        expect(await (await fetch(`${nodes[2]!.url}/v1/kv/b/${key}?consistency=ONE`)).json()).toBe(
          value,
        );
    } finally {
      await Promise.all(nodes.map((node) => node.end("SIGKILL")));
    }
  }),
);
