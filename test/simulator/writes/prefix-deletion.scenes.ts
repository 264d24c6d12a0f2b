/**
 * Deletions by prefix in four kinds of bucket, on one node or three, while nodes crash or lose power and clients write
 * under the prefix. At the end every job is done, the old keys are gone, and all other keys are there.
 */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const KEYS = 24;
const CRASHES = 3;
const ATTEMPTS_MAX = 200;
const JSON_TYPE = { "Content-Type": "application/json" };
const BUCKETS = {
  siblings: { blindPut: "sibling" },
  lww: { conflicts: "lww" },
  strong: { strong: true },
  crdt: {},
};

/** What is wrong, "" for nothing. */
export function runPrefixDeletions(seed: number): string {
  const prng = new Prng(`deletions/${seed}`);
  const nodes = seed % 2 === 0 ? 1 : 3;
  const cluster = new SimCluster(`deletions/${seed}`, { nodes }).form();
  const anyNode = (): number => prng.u32() % nodes;
  const ask = (path: string, init: RequestInit = {}, index = anyNode()) => {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const heard = cluster.world.runUntil(cluster.send(index, path, init));
      if (typeof heard !== "string" && heard.status < 500) return heard;
      cluster.world.run(100);
    }
    throw cluster.broken(`no response to ${path}`);
  };
  const write = (path: string): void => {
    const method = path.startsWith("crdt/") ? "PATCH" : "PUT";
    const body = JSON.stringify({ increment: 1 + (prng.u32() % 1000) });
    const { status } = ask(`/v1/kv/${path}`, { method, body, headers: JSON_TYPE });
    if (status >= 300) throw cluster.broken(`${method} ${path}: ${status}`);
  };
  const isWanted = new Map<string, boolean>();
  for (const [bucket, properties] of Object.entries(BUCKETS)) {
    const body = JSON.stringify(properties);
    ask(`/v1/buckets/${bucket}`, { method: "PUT", body, headers: JSON_TYPE });
    for (const key of ["old", "old0", "new/1"]) isWanted.set(`${bucket}/${key}`, true);
    for (let i = 0; i < KEYS; i++) isWanted.set(`${bucket}/old/${i}`, false);
  }
  for (const path of [...isWanted.keys(), "siblings/old/0"]) write(path);
  cluster.world.run(2000);
  const jobs = Object.keys(BUCKETS).map((bucket) => {
    const { headers } = ask(`/v1/deletions/${bucket}?prefix=old/`, { method: "POST" }, 0);
    // Every job is interrupted at its start, and runs again over keys that are newer than it.
    for (let crash = 0; crash < CRASHES; crash++) {
      const victim = crash === 0 ? 0 : anyNode();
      cluster.world.run(prng.u32() % 4);
      if (prng.u32() % 2 === 0) cluster.crash(victim);
      else cluster.powerLoss(victim);
      cluster.restart(victim);
      for (const key of [`old/later${crash}`, `old/${prng.u32() % KEYS}`]) {
        write(`${bucket}/${key}`);
        isWanted.set(`${bucket}/${key}`, true);
      }
    }
    return headers.get("Location")!;
  });
  for (const job of jobs) {
    const isRunning = (): boolean => ask(job).text.includes('"state":"running"');
    for (let waits = 0; waits < ATTEMPTS_MAX && isRunning(); waits++) cluster.world.run(1000);
    const { text } = ask(job);
    if (!text.includes('"state":"done"')) return `a job is not done: ${text}`;
  }
  for (const [path, isThere] of isWanted)
    if ((ask(`/v1/kv/${path}`).status !== 404) !== isThere)
      return `${path} ${isThere ? "was deleted" : "is still there"}`;
  return cluster.failures.join("\n");
}

export const NAMED_SCENES: Scenes = {
  "prefix deletions": (seed) => runPrefixDeletions(seed),
};
