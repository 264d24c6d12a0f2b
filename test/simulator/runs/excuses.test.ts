/**
 * The limits of what a run may lose. Each wrong result here lies just outside an excuse.
 *
 * docs/internals/simulator.md has the cases for the history of ordinary keys. The other checkers accept these:
 *
 * - A write, a touch or a delete is lost. A disk was damaged or rolled back since the write, and another disk was lost
 *   before the first was healed. A disk is healed when its node serves without a lost range, and the versions that it
 *   lost are back.
 * - A quorum read, a backup or a deletion misses a write. A disk was rolled back since the write, and its node could
 *   not notice. A CRDT may then lack a change too.
 * - A strong key is not linearizable. Only after one of these two events.
 * - A deleted key is there. Its write may lack a write id, or its bucket is not the one that most workloads share. In
 *   addition, a process ended during that write, or that write took 50 ms or more within 7 s of a fault or a change. A
 *   second coordinator may then have stored it again. In the workload `keys`, the key must then show its tombstone as a
 *   sibling, and be absent for Redis if that is the newest.
 * - The key of a sole writer has siblings. One of its writes had an unknown outcome, two nodes were impaired, or the
 *   network had a fault. Or a blind put at a steady first replica has missed the value of another coordinator. Runs
 *   with fewer than three replicas are not judged.
 * - A Redis set or hash lacks a member. Its bucket is ordinary by choice, and another command on its key ran at the
 *   same time, while the nodes disagreed about who is up. The return of a restarted node is no such case, unless a
 *   member has failed to confirm it.
 * - A repeated `PATCH` counts twice. A disk was lost since its first attempt. Or, between its attempts, the layout
 *   changed beside a fault. A crash beside a second fault is an excuse only if the retries have `X-Attempt: first`, or
 *   with `fsync=os`. At a sloppy quorum with fallback nodes, a network fault or two impaired nodes are enough.
 * - The read of a large value fails. There was a fault or a change in the last 7 s, or a second disk was lost. Or the
 *   node's join still waits, so that it fails `/readyz`.
 * - A cache returns a replaced value. There was a fault or a change in the last 12 s. Or the network had a fault during
 *   the later write, and a process ended before that had healed. Or the client sent the later write to a running node
 *   after its removal with `--force`.
 */
import { describe, expect, test } from "bun:test";
import { Prng } from "../../../src/base/prng.ts";
import type { Heard } from "../../../src/simulator/clients.ts";
import { drawPlan } from "../../../src/simulator/draw-plan.ts";
import { BucketChanges } from "../../../src/simulator/features/bucket-changes.ts";
import { Crdts } from "../../../src/simulator/features/crdts.ts";
import { LargeValues } from "../../../src/simulator/features/large-values.ts";
import { LedgerClient } from "../../../src/simulator/features/ledger-client.ts";
import type { Entry, Shown } from "../../../src/simulator/features/ledger.ts";
import { Stage } from "../../../src/simulator/features/stage.ts";
import { strongKeys } from "../../../src/simulator/features/strong-keys.ts";
import { SHARED } from "../../../src/simulator/features/workload-run.ts";

const PLAN = {
  ...drawPlan(1, { features: ["keys"], nodes: 3, faults: [], changes: [] }),
  durationMs: 2000,
  olderNodes: [],
  knobs: { repairIntervalMs: "15s" },
};
const PART = { name: "keys", chance: "1", roundsMax: 1000 } as const;

/** The stage is scripted, so any write may have met a fault. */
function formedStage(): Stage {
  const stage = new Stage(PLAN, {}, true);
  stage.cluster.form();
  stage.makeBuckets([SHARED]);
  return stage;
}

function excuseEverything({ changes: { losses } }: Stage): void {
  losses.mayHaveTakenQuorum = () => true;
  Object.defineProperty(losses, "quorumsBrokenMs", { value: 0 });
}

/** Changes the responses that the clients get from now on. */
function tamper({ cluster }: Stage, change: (heard: Heard, request: string) => Heard): void {
  const send = cluster.send.bind(cluster);
  cluster.send = async (node, path, init = {}) =>
    change(await send(node, path, init), `${init.method ?? "GET"} ${path} ${init.body ?? ""}`);
}

describe("the ledger", () => {
  function ledger() {
    const stage = formedStage();
    const client = LedgerClient.of(stage, PART, "written once");
    const run = <T>(promise: Promise<T>): T => stage.cluster.world.runUntil(promise);
    const faultOf = (entry: Entry, shown: Shown, afterMs = 0): string | undefined => {
      const fromMs = stage.cluster.nowMs + afterMs;
      return client.faultOf(entry, shown, { what: "it", fromMs, untilMs: fromMs, isOfAll: true });
    };
    return { stage, client, run, faultOf };
  }

  test("a slow write and a slow touch expire by the same bound as any other", () => {
    const { stage, client, run, faultOf } = ledger();
    stage.cluster.world.network.disturb({ delayMs: 60 });
    const entry = run(client.put(SHARED.name, "slow", { ttlMs: 2000 }));
    expect(client.hadOneCoordinator(entry.sentMs)).toBe(false);
    expect(faultOf(entry, [entry.value], 2500)).toBeUndefined();
    expect(faultOf(entry, [entry.value], 3500)).toContain("has the key that ended");
    run(client.touch(entry, 8000));
    expect(faultOf(entry, [entry.value], 8500)).toBeUndefined();
    expect(faultOf(entry, [entry.value], 9500)).toContain("has the key that ended");
  });

  test("a deleted key that has returned passes only if it is absent for Redis", () => {
    const { stage, client, run } = ledger();
    const entry = run(client.put(SHARED.name, "returned"));
    entry.isSingle = false;
    run(client.delete(entry));
    const text = JSON.stringify({ siblings: [{ deleted: true }, { value: entry.value }] });
    tamper(stage, (heard, request) =>
      request.startsWith("GET") ? { ...heard, status: 300, text } : heard,
    );
    client.checkReturned();
    expect(client.findings.violations).toEqual([]);
    tamper(stage, (heard) => ({ ...heard, text: heard.text.replace('"result":0', '"result":1') }));
    client.checkReturned();
    expect(client.findings.violations).toMatchObject([
      { message: expect.stringContaining("Redis has") },
    ]);
  });

  test("two lost disks excuse an absent or a deleted value, but no foreign, expired or refused one", () => {
    const { stage, client, run, faultOf } = ledger();
    const [kept, deleted] = ["a", "b"].map((key) => run(client.put(SHARED.name, key)));
    run(client.delete(deleted));
    const expiring = run(client.put(SHARED.name, "c", { ttlMs: 1000 }));
    const refused = run(client.put(SHARED.name, "d", { headers: { "If-Match": "*" } }));
    expect(faultOf(kept, [])).toContain("lacks the write");
    expect(faultOf(deleted, [deleted.value])).toContain("has the key that ended");
    excuseEverything(stage);
    expect(faultOf(kept, [])).toBeUndefined();
    expect(faultOf(deleted, [deleted.value])).toBeUndefined();
    expect(faultOf(kept, ["foreign"])).toContain('has "foreign"');
    expect(faultOf(expiring, [expiring.value], 3000)).toContain("has the key that ended");
    expect(faultOf(refused, [refused.value])).toContain("has a write that was refused");
  });
});

describe("after two lost disks", () => {
  function lived(stage: Stage, workloads): void {
    const { world } = stage.cluster;
    stage.makeBuckets(workloads.flatMap(({ buckets }) => buckets));
    const clients = Promise.all(workloads.map((workload) => workload.run()));
    world.run(PLAN.durationMs);
    stage.isOver = true;
    world.runUntil(clients);
    excuseEverything(stage);
  }

  function complaintsOf(workload): string {
    workload.check();
    return workload.findings.violations.map(({ key, message }) => `${key} ${message}`).join("\n");
  }

  test("foreign bytes are found in large values, in strong keys and after a change of kind", () => {
    const stage = formedStage();
    const [large, strong] = [new LargeValues(stage, PART), strongKeys(stage, PART)];
    const kinds = new BucketChanges(stage);
    stage.cluster.world.runUntil(kinds.changeKind(new Prng("kind")));
    lived(stage, [large, strong, kinds]);
    tamper(stage, (heard, request) =>
      request.startsWith("GET /v1/kv/") ? { ...heard, status: 200, text: "foreign" } : heard,
    );
    const ofLarge = complaintsOf(large);
    expect(ofLarge).toContain('has "foreign"');
    expect(ofLarge).toContain("GET 200 has foreign");
    expect(complaintsOf(strong)).toContain('has read "foreign"');
    expect(complaintsOf(kinds)).toContain('has "foreign"');
  });

  test("a refused change is found in a CRDT and in a Redis collection", () => {
    const stage = formedStage();
    const crdts = new Crdts(stage, PART);
    tamper(stage, (heard, request) =>
      /^PATCH |"(SADD|HSET)"/.test(request) ? { ...heard, status: 503 } : heard,
    );
    lived(stage, [crdts]);
    const complaints = complaintsOf(crdts);
    expect(complaints).toContain("want 0 to 0");
    expect(complaints).toContain("has the refused");
  });
});

describe("the excuse for two lost disks", () => {
  /** Loses part of the first disk while keys are written, and then wipes the second. */
  function isExcused(kind: "damage" | "restore", isHealed: boolean): boolean {
    const stage = formedStage();
    const { cluster } = stage;
    const { losses } = stage.changes;
    const client = LedgerClient.of(stage, PART, "written once");
    const write = (key: string) =>
      cluster.world.runUntil(client.put(SHARED.name, key, { headers: { "X-Consistency": "ALL" } }));
    write("flushed");
    cluster.world.runUntil(cluster.node(0).inside.store.flush());
    // Every table is damaged, or the disk is rolled back unnoticed.
    const prng = Object.assign(new Prng(kind), { chance: (share: number) => share > 0.5 });
    const first = losses.cause(kind, 0, prng);
    write("later");
    if (kind === "restore" || isHealed) cluster.world.runUntil(first);
    if (isHealed) {
      for (const job of ["scrub", "repair"])
        cluster.request(0, `/v1/admin/${job}`, { method: "POST" });
      cluster.world.run(20_000);
    }
    void losses.cause("wipe", 1, prng);
    expect(losses.all).toHaveLength(2);
    expect(losses.mayHaveTakenQuorum(cluster.nowMs + 1)).toBe(false);
    return losses.mayHaveTakenQuorum(0);
  }

  test.each(["damage", "restore"] as const)("lasts until the disk is healed after a %s", (kind) => {
    expect([isExcused(kind, false), isExcused(kind, true)]).toEqual([true, false]);
  });
});
