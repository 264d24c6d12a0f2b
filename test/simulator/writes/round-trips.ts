/**
 * Counts the round trips between nodes and the serial syncs of each kind of call, from its duration in simulated time.
 * A sync takes a tenth of a round trip, so the duration has one count in each digit. Run as a program, this rewrites
 * the table in the manual.
 */
import { Prng } from "../../../src/base/prng.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { simulatedPlatform } from "../../support/client-platform.ts";
import { withOrdinary } from "../../support/sim-requests.ts";

export const PAGE = `${import.meta.dir}/../../../docs/reference/cluster.md`;
const ROUND_TRIP_MS = 150;
const SYNC_MS = ROUND_TRIP_MS / 10;

const rest =
  (method, headers = {}, body = undefined) =>
  ({ send, bucket, key }) =>
    send(`/v1/kv/${bucket}/${key}`, { method, headers, body });
const PUT = rest("PUT", {}, "1");
const PATCH = rest("PATCH", {}, `{"increment":1}`);
const INCR = ({ send, bucket, key }) =>
  send(`/redis/${bucket}`, { method: "POST", body: `["INCR","${key}"]` });

/** The bucket, the call, and the call that has written the key before. */
const CALLS = {
  GET: ["plain", rest("GET"), PUT],
  PUT: ["plain", PUT, PUT],
  PATCH: ["plain", PATCH, PATCH],
  DELETE: ["plain", rest("DELETE"), PUT],
  "conditional PUT": ["plain", rest("PUT", { "If-Match": "*" }, "2"), PUT],
  "`INCR`": ["plain", INCR, INCR],
  "the client's `put`": ["plain", ({ handle, key }) => handle.put(key, 2), PUT],
  "the client's `patch`": [
    "plain",
    ({ handle, key }) => handle.patch(key, { increment: 1 }),
    PATCH,
  ],
  "the client's `update`": ["plain", ({ handle, key }) => handle.update(key, (n) => n + 1), PUT],
  "strong GET": ["strong", rest("GET"), PUT],
  "strong PUT": ["strong", PUT, PUT],
  "strong PUT of a new key": ["strong", PUT],
  "cache GET or PUT": ["cache", PUT],
};

export function tableOfRoundTrips(): string {
  const flags = {
    preset: "lan",
    memtableBytes: "8MiB",
    walSegmentBytes: "8MiB",
    memtableAgeMs: "1h",
  };
  const sim = withOrdinary(new SimCluster("round trips", { nodes: 4, flags }).form(), "plain");
  sim.request(0, "/v1/buckets/strong", { method: "PUT", body: `{"strong":true}` });
  sim.request(0, "/v1/buckets/cache", { method: "PUT", body: `{"cache":{"bytesMax":1048576}}` });
  // Each partition gets its leader.
  for (let at = 0; at < 120; at++) sim.request(at % 4, `/v1/kv/strong/w${at}`, { method: "PUT" });
  sim.world.run(11_000);
  sim.world.network.disturb({ delayMs: ROUND_TRIP_MS / 2 });
  for (const { disk } of sim.machines) disk.faults.syncDelayMs = { min: SYNC_MS, max: SYNC_MS };
  const rows = Object.entries(CALLS).map(([name, call], row) => {
    const cells = [0, 1, 3].map((rank) => {
      // Background work may hold a disk for a moment.
      const ms = Math.min(
        ...[0, 1].map((at) => durationOf(sim, `k${row}-${rank}-${at}`, rank, call)),
      );
      const tenths = Math.round(ms / SYNC_MS);
      return `${Math.floor(tenths / 10)}, ${tenths % 10}`;
    });
    return `| ${name} | ${cells.join(" | ")} |\n`;
  });
  return `| call | at the key's first replica | at another replica | at any other node |\n| --- | --- | --- | --- |\n${rows.join("")}`;
}

function durationOf(sim: SimCluster, key: string, rank: number, [bucket, call, before]): number {
  const node = [...new Set([...sim.ownersOf(bucket, key), ...sim.present])][rank];
  const send = async (path, init) => {
    const heard = await sim.send(node, path, init);
    if (!(heard.status < 300)) throw new Error(`${path}: ${JSON.stringify(heard)}`);
    return new Response(heard.text || null, heard);
  };
  const platform = simulatedPlatform(sim, new Prng(key), (url, { method, headers, body }) =>
    send(url.replace(/^http:\/\/[^/]+/, ""), { method, headers, body }),
  );
  const handle = new HutchClient({ urls: ["http://localhost:1"], routing: "any", platform }).bucket(
    bucket,
  );
  const parts = { send, handle, bucket, key };
  if (before !== undefined) sim.world.runUntil(before(parts));
  sim.world.run(2 * ROUND_TRIP_MS);
  const startMs = sim.nowMs;
  sim.world.runUntil(call(parts));
  return sim.nowMs - startMs;
}

if (import.meta.main) {
  const page = await Bun.file(PAGE).text();
  await Bun.write(PAGE, page.replace(/^\| call \|.*\n(?:\|.*\n)*/m, tableOfRoundTrips()));
}
