/** Unexpected errors in the background jobs that only read, on whole nodes in virtual time. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import type { FindingsReport } from "../../src/administration/findings.ts";
import { AssertionError } from "../../src/base/assert.ts";
import { LoadHistory } from "../../src/cluster/membership/scale/load-history.ts";
import { LocalSizes } from "../../src/cluster/whole-buckets/sizes/local-sizes.ts";
import { SizeSample } from "../../src/cluster/whole-buckets/sizes/size-sample.ts";
import { RateMeter } from "../../src/http/observe/rate-meter.ts";
import { MemoryTrend } from "../../src/node/memory-trend.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { FetchQueue } from "../../src/storage/cold/fetch-queue.ts";
import { FailStop } from "../../src/storage/failure.ts";
import { Manifest } from "../../src/storage/levels/manifest.ts";
import { JOB_FAILURE_KEPT_MS, ReadingJobs } from "../../src/storage/reading-jobs.ts";
import { TableSample } from "../../src/storage/reclaim/table-sample.ts";
import { BlobScrub } from "../../src/storage/scrub/blob-scrub.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { fakeMeter } from "../support/fakes/fake-meter.ts";

afterEach(() => void mock.restore());

function mistake(): never {
  throw new AssertionError("planted");
}

/** One node with one table. Unless it is strict, the simulator does not hear of its failed jobs. */
function started(isStrict = false) {
  const ports = () => ({
    meter: fakeMeter(() => 5e8),
    load: { measure: () => ({ busy: 0, memory: 0 }), idleCores: () => 1 },
    ...(!isStrict && { onJobFailure: () => undefined }),
  });
  const flags = { partitions: "16", scrubIntervalMs: "10s" };
  const cluster = new SimCluster("jobs", { nodes: 1, flags, ports }).form();
  const { store } = cluster.node(0).inside;
  for (const bucket of ["a", "b"])
    cluster.request(0, `/v1/kv/${bucket}/k`, { method: "PUT", body: "v" });
  cluster.world.runUntil(store.flush());
  return { cluster, store };
}

function jobsOn(clock): ReadingJobs {
  return new ReadingJobs({ clock, logger: silentLogger }, new FailStop(silentLogger));
}

test.each([
  ["dead-bytes", TableSample, "update"],
  ["scrub", BlobScrub, "takeTurn"],
  ["bucket-sizes", SizeSample, "of"],
  ["size-survey", LocalSizes, "sharesOf"],
  ["load", LoadHistory, "note"],
  ["memory-trend", MemoryTrend, "record"],
  ["rate-history", RateMeter, "measure"],
])("the node survives an error in %s, reports it, and retries later", (job, part, method) => {
  const { cluster } = started();
  const { calls } = spyOn(part.prototype, method).mockImplementationOnce(mistake).mock;
  const pass = (): void => {
    cluster.json(0, "/v1/buckets/a");
    cluster.world.run(3000);
  };
  const untilCall = (count: number): void => {
    for (let left = 40; left > 0 && calls.length < count; left--) pass();
  };
  untilCall(1);
  pass();
  expect(calls).toHaveLength(1);
  expect(cluster.request(0, "/v1/kv/a/k").status).toBe(200);
  const { findings } = cluster.json<FindingsReport>(0, "/v1/cluster/findings");
  const finding = findings.find(({ code }) => code === "background-job-failed");
  expect(finding?.message).toEndWith(`on n1 (${job}).`);
  const logged = cluster.world.log.filter(({ event }) => event === "background_job_failed");
  expect(logged).toMatchObject([{ level: "error", fields: { job, reason: "planted" } }]);
  untilCall(2);
  expect(calls.length).toBeGreaterThan(1);
});

test("a bucket whose count fails does not pause the others", () => {
  const { cluster } = started();
  spyOn(SizeSample.prototype, "of").mockImplementationOnce(mistake);
  expect(cluster.json(0, "/v1/buckets/a").size.uncounted).toEqual(["n1"]);
  expect(cluster.json(0, "/v1/buckets/b").size.keys).toBe(1);
});

test("a failing sample leaves no old estimate to act on", () => {
  const { cluster, store } = started();
  const hidden = spyOn(TableSample.prototype, "hidden");
  hidden.mockImplementation(() => ({ deletedBytes: 1000, otherBytes: 0, unflushedBytes: 0 }));
  cluster.world.run(6000);
  expect(store.stats().deadBytes).toBeGreaterThanOrEqual(1000);
  hidden.mockImplementation(mistake);
  cluster.world.runUntil(store.compact());
  expect(store.stats().deadBytes).toBe(0);
});

test("the simulator breaks on a survived assertion, also at a node with a faulty disk", () => {
  const { cluster } = started(true);
  cluster.mayFail.add(0);
  spyOn(TableSample.prototype, "update").mockImplementation(mistake);
  cluster.world.run(6000);
  expect(cluster.failures).toEqual(["n1: a background job has failed: planted"]);
});

test.each(["date", "quarantine"])("a scrub that cannot write its %s stops the node", (what) => {
  const { cluster, store } = started();
  cluster.world.run(6000);
  if (what === "quarantine") cluster.machines[0].disk.unlink(store.tableFiles[0]);
  const append = spyOn(Manifest.prototype, "append").mockImplementationOnce(mistake);
  cluster.world.run(10_000);
  expect(append.mock.calls[0][0]).toHaveProperty(what === "date" ? "verified" : "removed");
  expect(store.failure?.message).toContain("planted; the node stops");
  expect(cluster.isUp(0)).toBe(false);
});

test("an error in the poll for cold reads lets the readers go on", async () => {
  const clock = { monoMs: () => 0, sleep: async () => undefined };
  const jobs = jobsOn(clock);
  const queue = new FetchQueue(clock, jobs);
  await queue.whenFetched([{ file: { isCached: mistake }, offset: 0, end: 1 }], Infinity);
  expect([jobs.failed, queue.isFull]).toEqual([["cold-reads"], true]);
});

test("the pause doubles up to its maximum, and an old failure is forgotten", () => {
  const clock = new ManualClock();
  const jobs = jobsOn(clock);
  const pauseSeconds = (): number => jobs.report("scrub", new Error("planted")) / 1000;
  expect(Array.from({ length: 8 }, pauseSeconds)).toEqual([10, 20, 40, 80, 160, 320, 600, 600]);
  clock.advance(JOB_FAILURE_KEPT_MS);
  expect(jobs.failed).toEqual([]);
  expect(pauseSeconds()).toBe(10);
});
