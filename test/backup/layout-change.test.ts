/** Commands that read a whole bucket stall in the middle, while three real nodes grow to five. */
// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Client } from "../../src/client/client.ts";
import { freePort } from "../harness/free-port.ts";
import { NodeProcess, hutch, withCluster } from "../harness/node-process.ts";
import { until } from "../harness/until.ts";
import { Gate, midway } from "./gate.ts";
import { KEPT_SCAN_MS_MAX } from "../../src/cluster/whole-buckets/listing/kept-scans.ts";

const KEY_COUNT = 2000;
const ARGS = ["--partitions", "16"];

test(
  "a backup and an export have every key, and a rollback to that backup deletes none",
  () =>
    withCluster(
      3,
      async (cluster) => {
        await using running = new AsyncDisposableStack();
        const [url, place, file] = [
          cluster.url(0),
          join(cluster.directory, "saved"),
          join(cluster.directory, "keys.jsonl"),
        ];
        const client = new Client({ urls: [url] });
        for (let first = 0; first < KEY_COUNT; first += 50)
          await Promise.all(
            Array.from({ length: 50 }, (_, i) =>
              client.put("demo", `k${first + i}`, "v".repeat(20_000)),
            ),
          );
        const stalled = [];
        for (const args of [
          ["snapshot", "save", place],
          ["export", "demo", file],
        ]) {
          const gate = running.adopt(await Gate.start(url), (own) => own.stop());
          const closed = gate.closeAfter(500_000);
          const command = hutch([...args, "--url", gate.url]);
          await midway(closed, command);
          stalled.push({ gate, command });
        }
        await Promise.all(
          ["n4", "n5"].map((name) => {
            const peers = ["--peer", `127.0.0.1:${freePort()}`, "--seeds", cluster.peerAddress(0)];
            const args = [
              ...ARGS,
              ...peers,
              "--node-id",
              name,
              "--rack",
              name,
              "--preset",
              "local",
            ];
            const onSpawn = (node) => running.defer(() => node.end("SIGKILL"));
            return NodeProcess.start(join(cluster.directory, name), { args, onSpawn });
          }),
        );
        await until("the former replicas have dropped their keys", async () => {
          const { nodes } = await (await fetch(`${url}/v1/cluster/nodes`)).json();
          return (
            nodes.length === 5 && nodes.every(({ keys }) => keys > 0 && keys < 0.8 * KEY_COUNT)
          );
        });
        // A replica keeps the snapshot of a scan for this long, with the keys that it has dropped since.
        await Bun.sleep(KEPT_SCAN_MS_MAX);
        for (const { gate, command } of stalled) {
          gate.open();
          expect(await command).toMatchObject({ exitCode: 0 });
        }
        expect((await Bun.file(file).text()).trimEnd().split("\n").length).toBe(KEY_COUNT);
        expect(
          await hutch([
            "snapshot",
            "restore",
            place,
            "--bucket",
            "demo",
            "--exact",
            "--yes",
            "--url",
            url,
          ]),
        ).toMatchObject({ exitCode: 0 });
        expect((await client.list("demo", { limit: 10_000 })).keys.length).toBe(KEY_COUNT);
      },
      { args: ARGS },
    ),
  180_000,
);
