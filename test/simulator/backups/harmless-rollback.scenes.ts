/**
 * Two rollbacks that must lose no key: one of sessions that clients have renewed beyond their saved expiry, and one of
 * a deletion by prefix that is still running. By the seed, its node is up, down or cut off meanwhile.
 */
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { rollBack, sendInto } from "./rollback.scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KINDS = {
  plain: {},
  siblings: { blindPut: "sibling" },
  lww: { conflicts: "lww" },
  strong: { strong: true },
};
const DELETED_KEYS = 60;
const ABSENCES = ["none", "down", "cut off"];

const formed = (seed: number) => new SimCluster(`harmless-rollbacks/${seed}`, { nodes: 3 }).form();

/** Returns what is wrong, or "". */
export async function runHarmlessRollbacks(seed: number): Promise<string> {
  const cluster = formed(seed);
  return (
    (await renewedSessions(cluster)) || runningDeletion(cluster, ABSENCES[seed % ABSENCES.length]!)
  );
}

function ask(cluster: SimCluster, request: string, json?: unknown, ttl?: string): string {
  const [method = "", path = ""] = request.split(" ");
  const headers = { "Content-Type": "application/json", ...(ttl && { "X-TTL": ttl }) };
  const { status, text } = cluster.request(0, path, {
    method,
    headers,
    body: JSON.stringify(json) ?? null,
  });
  if (status >= 400) throw new Error(`${request}: ${text}`);
  return text;
}

function keysIn(cluster: SimCluster, bucket: string): readonly string[] {
  const { keys }: { keys: { key: string }[] } = JSON.parse(ask(cluster, `GET /v1/kv/${bucket}`));
  return keys.map(({ key }) => key);
}

async function renewedSessions(cluster: SimCluster): Promise<string> {
  for (const [bucket, properties] of Object.entries(KINDS)) {
    const put = (key: string, value: number, ttl: string) =>
      ask(cluster, `PUT /v1/kv/${bucket}/${key}`, value, ttl);
    ask(cluster, `PUT /v1/buckets/${bucket}`, properties);
    for (const key of ["changed", "idle", "rewritten", "touched"]) put(key, 1, "5s");
    put("young", 1, "9s");
    if (bucket === "lww") put("counter", 1, "5s");
    else ask(cluster, `PATCH /v1/kv/${bucket}/counter`, { increment: 1 }, "5s");
    const fromMs = Math.floor(cluster.machines[0]!.clock.wallMs());
    const saved = ask(cluster, `GET /v1/export/${bucket}`);
    for (const key of ["counter", "touched", "young"])
      ask(cluster, `POST /v1/touch/${bucket}/${key}`, undefined, "1h");
    put("rewritten", 1, "1h");
    put("changed", 2, "1h");
    cluster.world.run(6000);
    await rollBack(
      sendInto(cluster, () => 1),
      bucket,
      saved,
      { fromMs, untilMs: fromMs },
    );
    cluster.world.run(4000);
    const left = keysIn(cluster, bucket).join();
    if (left !== "counter,rewritten,touched,young")
      return `bucket ${bucket} has the sessions "${left}"`;
  }
  return "";
}

async function runningDeletion(cluster: SimCluster, absence: string): Promise<string> {
  for (let at = 0; at < DELETED_KEYS; at++)
    ask(cluster, `PATCH /v1/kv/users/${at}`, { increment: 1 });
  const saved = ask(cluster, "GET /v1/export/users");
  const job = cluster
    .request(2, "/v1/deletions/users?all=1", { method: "POST" })
    .headers.get("Location")!;
  if (absence === "down") cluster.crash(2);
  if (absence === "cut off") cluster.cutOff([2]);
  ask(cluster, "PATCH /v1/buckets/users", { readOnly: true });
  cluster.world.run(15_000);
  if (absence === "none" && !ask(cluster, `GET ${job}`).includes(`"state":"failed"`))
    return "the deletion outlasts the change to read-only";
  await rollBack(
    sendInto(cluster, () => 1),
    "users",
    saved,
  );
  ask(cluster, "PATCH /v1/buckets/users", { readOnly: false });
  if (absence === "down") cluster.restart(2);
  cluster.heal();
  cluster.world.run(40_000);
  const lostCount = DELETED_KEYS - keysIn(cluster, "users").length;
  if (lostCount > 0) return `the deletion went on, and took ${lostCount} keys`;
  const status = ask(cluster, `GET ${job}`);
  return /"state":"failed".*read-only/.test(status) ? "" : `the deletion shows ${status}`;
}

export const NAMED_SCENES: Scenes = {
  "harmless rollbacks": (seed) => runHarmlessRollbacks(seed),
  "deletion beside a rollback": {
    "its node is up": (seed) => runningDeletion(formed(seed), "none"),
    "its node is down": (seed) => runningDeletion(formed(seed), "down"),
    "its node is cut off": (seed) => runningDeletion(formed(seed), "cut off"),
  },
};
