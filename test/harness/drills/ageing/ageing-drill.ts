/**
 * Three real nodes age under load, by a calendar of `plans.ts`.
 *
 *   each month   load: overwrites, values that expire, tenants that come and go, the month's events
 *                rest: the disk space has to return (`rest.ts`), and then the new values are read
 *   at the end   every key is read
 *
 * A violation is a refused or failed write, a lost or resurrected value, disk space that stays in use, or a large step
 * of compaction. The drill goes on after one.
 * It throws if an operation of the calendar fails, or requests are slow or repeated too often (`requests.ts`).
 */
import { randomBytes } from "node:crypto";
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { Prng } from "../../../../src/base/prng.ts";
import { forEachConcurrently } from "../../../../src/cluster/peers/pacing/for-each-concurrently.ts";
import { hutch } from "../../node-process.ts";
import { until } from "../../until.ts";
import { GrowingCluster } from "../growing-cluster.ts";
import { Application, type Write } from "./application.ts";
import { namesIn, unlessGone } from "./disk-use.ts";
import { LARGEST_VALUE_BYTES, type Load, OVERWRITTEN_BUCKET, Overwrites } from "./overwrites.ts";
import type { AgeingEvent, AgeingPlan, Month } from "./plans.ts";
import { Requests } from "./requests.ts";
import { AT_REST, type Bound, COMPACTED, mib, TABLE_BYTES, untilReclaimed } from "./rest.ts";

export interface AgeingOptions {
  readonly plan: AgeingPlan;
  readonly directory: string;
  /** Selects keys, sizes and nodes. */
  readonly seed: string;
  /** The time within which the disk space has to return. A rest ends as soon as it has. */
  readonly restMs: number;
  readonly note: (line: string) => void;
  /** Modules that each node loads first. */
  readonly preloads?: readonly string[];
}

/** Small files, and a calendar of seconds. Timeouts and probes are slow, so that a busy machine fails no write. */
const SETTINGS = [
  ...["--memtable-bytes", "2MiB", "--table-bytes", `${TABLE_BYTES}`, "--level-base-bytes", "4MiB"],
  ...["--wal-segment-bytes", "4MiB", "--partitions", "32", "--scrub-interval", "30s"],
  ...["--scrub-bytes-per-second", "32MiB", "--hint-ttl", "30s", "--drift-max", "1s"],
  ...["--request-timeout", "30s", "--request-timeout-max", "30s", "--replica-timeout", "4s"],
  ...["--gossip-interval", "1s"],
];
/** One stall of the machine can fail all requests in flight, which are up to 13. */
const RETRIES_PER_MONTH_MAX = 15;
const SETTLE_MS = 300_000;
/** Files go a moment after the compaction that has replaced them. */
const REMOVAL_MS = 2000;
const NEWCOMERS = ["n4", "n5"];
/** A node runs four deletions at most. */
const TENANTS_AT_ONCE = 4;
const TENANT_VALUE_BYTES = [100, 100, 1000, 1000, 3500, 20_000];
const TTL_SECONDS = 1;
const PHOTO_BYTES = 50_000;
/** 32 SSTables of the target level, and a level 0 of 16 MiB. */
const STEP_BYTES_MAX = 48 * TABLE_BYTES;
const STEP_POLL_MS = 200;
/** The default of the setting. */
const LEVEL_0_SLOWDOWN = 12;
/** They fill two memtables. */
const FILL_WRITES = 400;

/** A bucket that is filled and dropped. */
interface Doomed {
  readonly name: string;
  readonly keyCount: number;
  readonly valueBytes: number;
}

/** From `/v1/admin/storage`. */
interface StoreCounts {
  readonly levels: readonly { readonly tables: number; readonly bytes: number }[];
  readonly compactions: number;
  readonly compactionBytesRead: number;
}

const EVENTS: Doomed = { name: "events", keyCount: 4000, valueBytes: 1000 };
const PAGES: Doomed = { name: "pages", keyCount: 1200, valueBytes: 3500 };
const ARCHIVE: Doomed = { name: "archive", keyCount: 8000, valueBytes: 10_000 };

export class AgeingDrill {
  readonly #options: AgeingOptions;
  readonly #cluster: GrowingCluster;
  readonly #requests: Requests;
  readonly #application: Application;
  readonly #overwrites: Overwrites;
  readonly #violations: string[] = [];
  readonly #refusalCounts = new Map<string, number>();
  /** The value in which a bit flips. Its bytes show where it lies on the disk. */
  readonly #marked = randomBytes(PHOTO_BYTES);
  /** From 1. */
  #month = 0;
  /** Unix ms after which no value with a TTL is left. */
  #expiredAtMs = 0;
  /** The node snapshot that each node has. */
  #snapshot: string | undefined;
  #snapshotCount = 0;

  readonly #events: Readonly<Record<AgeingEvent, () => Promise<void>>> = {
    "store 50 KB values": () => this.#application.writeAll(this.#writes("scans", 250, PHOTO_BYTES)),
    "drop 50 KB values": () => this.#dropAmongPhotos(),
    "drop 1 KB values": () => this.#fillAndDrop([EVENTS]),
    "drop 3.5 KB values": () => this.#fillAndDrop([PAGES]),
    "drop 1 KB and 3.5 KB values": () => this.#fillAndDrop([EVENTS, PAGES]),
    "drop beside rotating snapshots": () => this.#dropBesideSnapshots(),
    "thin out a large store": () => this.#thinOut(),
    "grow to five": () => this.#grow(),
    "shrink to three": () => this.#shrink(),
    "raise n": () => this.#raiseN(),
    scrub: () => this.#onEachNode("scrub"),
    "flip a bit": () => this.#flipBit("n2"),
  };

  constructor(options: AgeingOptions) {
    const { plan, directory, seed, preloads } = options;
    const prng = new Prng(`ageing/${seed}`);
    this.#options = options;
    this.#cluster = new GrowingCluster(
      directory,
      [...SETTINGS, "--gc-delay", plan.gcDelay],
      preloads,
    );
    this.#requests = new Requests(prng.fork("nodes"), RETRIES_PER_MONTH_MAX * plan.months.length);
    this.#application = new Application(this.#requests);
    this.#overwrites = new Overwrites(this.#application, prng.fork("load"), 60 * plan.scale);
  }

  /** Returns the violations. */
  async run(): Promise<readonly string[]> {
    await this.#found();
    for (const month of this.#options.plan.months) {
      this.#month++;
      await this.#live(month);
      await this.#rest(month);
    }
    await this.#application.verify("all");
    const { retryCount, longestMs } = this.#requests;
    this.#options.note(
      `${this.#application.acknowledgedCount} writes were acknowledged, ${retryCount} requests were repeated, ` +
        `and the longest took ${Math.round(longestMs)} ms`,
    );
    return [...this.#application.violations, ...this.#violations];
  }

  /** Kills the nodes, and returns their logs by name. */
  stop(): Promise<ReadonlyMap<string, string>> {
    return this.#cluster.stop();
  }

  async #found(): Promise<void> {
    const application = this.#application;
    await this.#cluster.found(3);
    await this.#settle();
    const overwritten = { conflicts: "lww", valueBytesMax: LARGEST_VALUE_BYTES };
    await application.setProperties(OVERWRITTEN_BUCKET, overwritten);
    await application.setProperties("logs", { n: 2 });
    await this.#settle();
    await application.put({ bucket: "photos", key: "marked", bytes: PHOTO_BYTES }, this.#marked);
    await application.writeAll(this.#writes("names", 10_000, 100));
    await application.writeAll(this.#writes("logs", 500, 1000));
    this.#options.note("three nodes have the first keys");
  }

  async #live({ events }: Month): Promise<void> {
    const { loadMs } = this.#options.plan;
    await this.#overwrites.during("heavy", () =>
      Promise.all([this.#writeExpiring(), this.#changeTenants(), Bun.sleep(loadMs)]),
    );
    this.#note("tenants have come and gone");
    for (const event of events) {
      await this.#overwrites.during(loadDuring(event), this.#events[event]);
      this.#note(event);
    }
  }

  async #writeExpiring(): Promise<void> {
    const writes = [...this.#writes("sessions", 100, 3500), ...this.#writes("carts", 20, 50_000)];
    await this.#application.writeAll(
      writes.map((write) => ({ ...write, ttlSeconds: TTL_SECONDS })),
    );
    this.#expiredAtMs = Date.now() + 1000 * TTL_SECONDS;
  }

  async #rest({ compacts }: Month): Promise<void> {
    await this.#settle();
    await this.#expectReclaimed(AT_REST, this.#options.restMs);
    if (this.#snapshot !== undefined) await this.#endSnapshots();
    if (compacts === true) {
      await Promise.all(this.#cluster.names.map((name) => this.#run(name, "maintain", "compact")));
      await this.#expectReclaimed(COMPACTED, REMOVAL_MS);
    }
    await until("all TTLs have passed", () => Date.now() > this.#expiredAtMs);
    await this.#application.verify("unread");
    await this.#expectNoRefusals();
  }

  /** A client does not notice the refusal of one replica, because the other two are a quorum. */
  async #expectNoRefusals(): Promise<void> {
    for (const name of this.#cluster.names) {
      const count = await this.#cluster.metric(name, "hutch_store_refused_writes_total");
      if (count !== (this.#refusalCounts.get(name) ?? 0))
        this.#violations.push(
          `month ${this.#month}: the store of ${name} has refused ${count} writes so far`,
        );
      this.#refusalCounts.set(name, count);
    }
  }

  async #expectReclaimed(bound: Bound, waitMs: number): Promise<void> {
    const { expectedBytes } = this.#application;
    const rest = await untilReclaimed(this.#cluster, expectedBytes, bound, waitMs);
    const uses = rest.uses.map((use) => `${mib(use.usedBytes)}/${mib(use.liveBytes)}`);
    this.#note(
      `${bound.state} after ${Math.round(rest.tookMs / 1000)} s, used/live MiB ${uses.join(" ")}`,
    );
    for (const violation of rest.violations)
      this.#violations.push(`month ${this.#month}, ${bound.state}: ${violation}`);
  }

  async #changeTenants(): Promise<void> {
    const application = this.#application;
    const tenantsOf = (month: number): string[] =>
      Array.from(
        { length: this.#options.plan.tenantsPerMonth },
        (_, at) => `tenant-${month}-${at}`,
      );
    await forEachConcurrently(TENANTS_AT_ONCE, tenantsOf(this.#month), async (bucket) => {
      await application.setProperties(bucket, { quotaBytes: 16 * 1024 * 1024 });
      await application.writeAll(
        TENANT_VALUE_BYTES.flatMap((bytes, kind) =>
          this.#writes(bucket, 2, bytes).map((write) => ({
            ...write,
            key: `${kind}/${write.key}`,
          })),
        ),
      );
    });
    const leaving = this.#month > 1 ? tenantsOf(this.#month - 1) : [];
    await forEachConcurrently(TENANTS_AT_ONCE, leaving, (bucket) => application.drop(bucket));
  }

  /** The dropped bucket has two fifths of each blob, so no blob falls below a half. */
  async #dropAmongPhotos(): Promise<void> {
    const bucket = `drafts-${this.#month}`;
    const writes = this.#writes("photos", 400, PHOTO_BYTES);
    await this.#application.writeAll(
      writes.map((write, index) => (index % 5 < 2 ? { ...write, bucket } : write)),
    );
    await this.#application.drop(bucket);
  }

  /** The values sink to the last level first, as they do with age, so that no ordinary compaction meets them. */
  async #fillAndDrop(buckets: readonly Doomed[]): Promise<void> {
    const bucketOf = (name: string): string => `${name}-${this.#month}`;
    for (const { name, keyCount, valueBytes } of buckets)
      await this.#application.writeAll(this.#writes(bucketOf(name), keyCount, valueBytes));
    await this.#onEachNode("compact");
    await Promise.all(buckets.map(({ name }) => this.#application.drop(bucketOf(name))));
  }

  /** The last snapshot has all the dead values, and stays for the month's rest. */
  async #dropBesideSnapshots(): Promise<void> {
    await this.#rotateSnapshots();
    await this.#fillAndDrop([EVENTS, PAGES]);
    await this.#rotateSnapshots();
  }

  async #rotateSnapshots(): Promise<void> {
    const before = this.#snapshot;
    this.#snapshot = `rotation-${++this.#snapshotCount}`;
    await this.#run("n1", "snapshot", "take", this.#snapshot);
    if (before !== undefined) await this.#run("n1", "snapshot", "rm", before, "--yes");
  }

  async #endSnapshots(): Promise<void> {
    await this.#run("n1", "snapshot", "rm", this.#snapshot!, "--yes");
    this.#snapshot = undefined;
  }

  /**
   * A compacted store loses a fifth of its keys, and reclaims them under load. A store of this size is merged before
   * level 0 is full, so the size of the steps is checked too.
   */
  async #thinOut(): Promise<void> {
    const { name, keyCount, valueBytes } = ARCHIVE;
    const bucket = `${name}-${this.#month}`;
    const writes = this.#writes(name, keyCount, valueBytes);
    await this.#fill(
      writes.map((write, index) => (index % 5 === 0 ? { ...write, bucket } : write)),
    );
    await this.#onEachNode("compact");
    const freedBytesMin = (writes.length * valueBytes) / 10;
    await Promise.all([
      ...this.#cluster.names.map((node) => this.#expectSmallSteps(node, freedBytesMin)),
      this.#application.drop(bucket),
    ]);
  }

  /**
   * Writes as fast as the slowest node compacts. Batches can outrun it, because a quorum does not wait for that node,
   * and it would then be right to refuse them.
   */
  async #fill(writes: readonly Write[]): Promise<void> {
    const hasRoom = async (name: string): Promise<boolean> =>
      (await this.#storeOf(name)).levels[0]!.tables < LEVEL_0_SLOWDOWN;
    for (let start = 0; start < writes.length; start += FILL_WRITES) {
      for (const name of this.#cluster.names)
        await until(`${name} catches up`, () => hasRoom(name), Boolean, SETTLE_MS, STEP_POLL_MS);
      await this.#application.writeAll(writes.slice(start, start + FILL_WRITES));
    }
  }

  #storeOf(name: string): Promise<StoreCounts> {
    return this.#cluster.json(name, "/v1/admin/storage");
  }

  /** Watches the compactions of a node until its last level has shrunk by `freedBytes`. */
  async #expectSmallSteps(name: string, freedBytes: number): Promise<void> {
    const first = await this.#storeOf(name);
    let [last, stepBytes] = [first, 0];
    const hasShrunk = async (): Promise<boolean> => {
      const now = await this.#storeOf(name);
      const stepCount = Math.max(1, now.compactions - last.compactions);
      stepBytes = Math.max(
        stepBytes,
        (now.compactionBytesRead - last.compactionBytesRead) / stepCount,
      );
      last = now;
      return now.levels.at(-1)!.bytes < first.levels.at(-1)!.bytes - freedBytes;
    };
    await until(`${name} reclaims under load`, hasShrunk, Boolean, SETTLE_MS, STEP_POLL_MS);
    this.#note(`${name} has merged in steps of up to ${mib(stepBytes)} MiB`);
    if (stepBytes > STEP_BYTES_MAX)
      this.#violations.push(
        `month ${this.#month}: ${name} has merged ${mib(stepBytes)} MiB in one step`,
      );
  }

  async #grow(): Promise<void> {
    await Promise.all(NEWCOMERS.map((name) => this.#cluster.start(name)));
    await this.#settle();
  }

  async #shrink(): Promise<void> {
    const cluster = this.#cluster;
    const staying = cluster.names.filter((name) => !NEWCOMERS.includes(name));
    for (const name of NEWCOMERS) {
      this.#requests.urls = staying.map((each) => cluster.url(each));
      await this.#run(staying[0]!, "leave", name, "--yes");
      const { code, log } = await cluster.ended(name);
      if (code !== 0) throw new Error(`${name} has left with exit code ${code}: ${log}`);
    }
    await this.#settle();
  }

  async #raiseN(): Promise<void> {
    await this.#application.setProperties("logs", { n: 3 });
    await this.#settle();
  }

  /** A compaction may move the value just before its bit flips, so the damage is repeated until the node finds it. */
  async #flipBit(name: string): Promise<void> {
    const cluster = this.#cluster;
    await until(`${name} finds the flipped bit`, async () => {
      for (const { path, offset } of this.#placesOfMarked(name))
        writeByte(path, offset, this.#marked[0]! ^ 1);
      await cluster.job(name, "scrub");
      return (await cluster.metric(name, "hutch_store_quarantined_tables")) > 0;
    });
    await until(
      `${name} has the damaged value again`,
      async () =>
        (await cluster.metric(name, "hutch_store_lost_ranges")) === 0 &&
        this.#placesOfMarked(name).length > 0,
      Boolean,
      SETTLE_MS,
      500,
    );
  }

  /** The intact copies in the node's blobs. */
  #placesOfMarked(name: string): { path: string; offset: number }[] {
    const dataDir = this.#cluster.dataDir(name);
    return namesIn(dataDir, "blob").flatMap((file) => {
      const path = join(dataDir, file);
      const offset = unlessGone(() => readFileSync(path).indexOf(this.#marked)) ?? -1;
      return offset < 0 ? [] : [{ path, offset }];
    });
  }

  async #onEachNode(kind: "compact" | "scrub"): Promise<void> {
    const jobs = await Promise.all(
      this.#cluster.names.map((name) => this.#cluster.job(name, kind)),
    );
    const failed = jobs.find(({ state }) => state !== "done");
    if (failed !== undefined) throw new Error(`Cannot ${kind}: ${failed.detail}`);
  }

  /** Waits until all nodes that run are members and no data moves, and then sends requests to all of them. */
  async #settle(): Promise<void> {
    const cluster = this.#cluster;
    const { version } = await until(
      "the layout has the nodes that run",
      () => cluster.layout(),
      ({ nodes, change }) => change === null && nodes.length === cluster.names.length,
      SETTLE_MS,
    );
    await cluster.settled(version, SETTLE_MS);
    this.#requests.urls = cluster.urls;
  }

  async #run(name: string, ...words: string[]): Promise<void> {
    const { exitCode, stderr } = await hutch([...words, "--url", this.#cluster.url(name)]);
    if (exitCode !== 0) throw new Error(`hutch ${words.join(" ")}: ${exitCode}: ${stderr}`);
  }

  /** New keys of this month. The plan's scale multiplies `count`. */
  #writes(bucket: string, count: number, bytes: number): Write[] {
    const length = count * this.#options.plan.scale;
    return Array.from({ length }, (_, at) => ({ bucket, key: `${this.#month}/${at}`, bytes }));
  }

  #note(line: string): void {
    this.#options.note(`month ${this.#month}: ${line}`);
  }
}

/** Without further large values, no ordinary compaction frees the space that these events leave dead. */
const loadDuring = (event: AgeingEvent): Load =>
  event.startsWith("drop") || event === "grow to five" ? "light" : "heavy";

function writeByte(path: string, offset: number, byte: number): void {
  const file = unlessGone(() => openSync(path, "r+"));
  if (file === undefined) return;
  try {
    writeSync(file, Uint8Array.of(byte), 0, 1, offset);
  } finally {
    closeSync(file);
  }
}
