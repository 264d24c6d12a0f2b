/** Real nodes go through outages that last longer than `gc-delay`, and keep every acknowledged write. */
// Needs real time.
import { expect, test } from "bun:test";
import {
  indexOf,
  routeOf,
  untilAllUp,
  untilNoHints,
  untilSeen,
} from "../../harness/cluster-eyes.ts";
import { until } from "../../harness/until.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { type ClusterProcess, withCluster } from "../../harness/node-process.ts";

const GC_DELAY_MS = 5000;
/** The age of the writes is the subject here, so this time has to pass. A slow machine only makes them older. */
const LONG_MS = GC_DELAY_MS + 3000;
const ARGS = [
  ...["--partitions", "16", "--gc-delay", `${GC_DELAY_MS}ms`, "--drift-max", "500ms"],
  ...["--request-timeout-max", "2s", "--hint-ttl", "2s", "--repair-interval", "2s"],
];

/** Runs `body` with a cluster whose network can be partitioned. */
async function withRelay(
  count: number,
  body: (cluster: ClusterProcess, relay: PeerRelay) => Promise<void>,
): Promise<void> {
  const relay = await PeerRelay.start(count);
  const argsOf = (index: number) => relay.argsOf(index);
  try {
    const run = (cluster: ClusterProcess) => untilAllUp(cluster).then(() => body(cluster, relay));
    await withCluster(count, run, { args: ARGS, argsOf });
  } finally {
    relay.stop();
  }
}

/** Retries until the status is definite. Returns the status and the body. */
function send(url: string, method: string, level: string, body?: string): Promise<string> {
  const headers = { "X-Consistency": level, "Idempotency-Key": crypto.randomUUID() };
  const attempt = async (): Promise<string> => {
    const response = await fetch(url, { method, headers, body: body ?? null });
    return response.status === 404 ? "404" : `${response.status} ${await response.text()}`.trim();
  };
  return until(`${method} ${url}`, attempt, (answer) => !/^50[34]/.test(answer));
}

/** The first `count` keys with that prefix whose replicas satisfy `isWanted`. */
async function keysWith(
  cluster: ClusterProcess,
  prefix: string,
  count: number,
  isWanted: (owners: readonly number[]) => boolean,
): Promise<string[]> {
  const keys: string[] = [];
  for (let at = 0; keys.length < count; at++) {
    const { owners } = await routeOf(cluster, 0, `${prefix}${at}`);
    if (isWanted(owners.map(indexOf))) keys.push(`${prefix}${at}`);
  }
  return keys;
}

const urlOf = (cluster: ClusterProcess, index: number, place: string): string =>
  `${cluster.url(index)}/v1/kv/${place}`;

/** Leaves tombstones, whose collection would make older writes suspect. */
async function churn(cluster: ClusterProcess, index: number, places: readonly string[]) {
  for (const place of places) {
    expect(await send(urlOf(cluster, index, place), "PUT", "QUORUM", "short-lived")).toBe("204");
    expect(await send(urlOf(cluster, index, place), "DELETE", "QUORUM")).toBe("204");
  }
}

/** All nodes serve, each key has its value, and nothing is quarantined. */
async function expectKept(cluster: ClusterProcess, values: Readonly<Record<string, string>>) {
  await untilAllUp(cluster);
  await untilNoHints(cluster, 0);
  const found: Record<string, string> = {};
  for (const place of Object.keys(values))
    found[place] = await send(urlOf(cluster, 0, place), "GET", "ALL");
  expect(found).toEqual(values);
  for (const url of cluster.urls)
    expect(await (await fetch(`${url}/v1/admin/suspects`)).json()).toMatchObject({ suspects: [] });
}

test.concurrent("writes that only the hints of a minority hold survive a long partition", () =>
  withRelay(5, async (cluster, relay) => {
    const majority = (await routeOf(cluster, 0, "app/k")).owners.map(indexOf);
    const minority = [0, 1, 2, 3, 4].filter((index) => !majority.includes(index));
    const [near, far] = [majority[0]!, minority[0]!];
    const isForeign = (owners: readonly number[]) => owners.every((one) => majority.includes(one));
    const [key, counter, ...others] = await keysWith(cluster, "app/k", 14, isForeign);
    relay.partition(minority, majority, "reset");
    for (const index of majority) await untilSeen(cluster, minority, index, ["down"]);
    // All at once, because a node takes hints only for hint-ttl after its first one.
    const answers = await Promise.all([
      send(urlOf(cluster, far, key!), "PUT", "QUORUM", "new"),
      send(urlOf(cluster, far, counter!), "PATCH", "QUORUM", `{"increment":5}`),
    ]);
    expect(answers).toEqual(["204", "200 5"]);
    await churn(cluster, near, others);
    await Bun.sleep(LONG_MS);
    relay.heal("reset");
    await expectKept(cluster, { [key!]: "200 new", [counter!]: "200 5", [others[0]!]: "404" });
  }),
);

test.concurrent(
  "a node keeps its own writes after a long absence, and all start after a long stop",
  () =>
    withRelay(3, async (cluster, relay) => {
      const single = `${cluster.url(0)}/v1/buckets/single`;
      expect((await fetch(single, { method: "PUT", body: `{"n":1}` })).status).toBe(200);
      const others = await keysWith(cluster, "single/k", 32, ([owner]) => owner !== 2);
      const own = Array.from({ length: 16 }, (_, at) => `app/own${at}`);
      expect(await send(urlOf(cluster, 0, "app/deleted"), "PUT", "ALL", "old")).toBe("204");
      relay.partition([2], [0, 1], "reset");
      for (const index of [0, 1]) await untilSeen(cluster, [2], index, ["down"]);
      for (const place of own)
        expect(await send(urlOf(cluster, 2, place), "PUT", "ONE", "only here")).toBe("204");
      await cluster.kill(2);
      relay.heal("reset");
      expect(await send(urlOf(cluster, 0, "app/deleted"), "DELETE", "QUORUM")).toBe("204");
      await churn(cluster, 0, others);
      await Bun.sleep(LONG_MS);
      await cluster.restart(2);
      const values = {
        ...Object.fromEntries(own.map((place) => [place, "200 only here"])),
        "app/deleted": "404",
      };
      await expectKept(cluster, values);

      await cluster.stop();
      await Bun.sleep(GC_DELAY_MS + 1000);
      await cluster.restart(0);
      await cluster.kill(0, "SIGTERM");
      await cluster.restart(0);
      await Promise.all([1, 2].map((index) => cluster.restart(index)));
      await expectKept(cluster, values);
    }),
);
