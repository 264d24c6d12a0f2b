/**
 * Readers of a whole bucket, which take seconds for a few dozen keys, so that faults and layout changes fall into their
 * scans. `checkers/scans.ts` judges those that end without a gap, and each page of a listing.
 *
 *   listing   small pages over REST, each from the next node; a partial page is asked for again
 *   export    one scan at one node, whose replicas send small pages
 *   backup    the list of all buckets, and an export that continues at the next node after each failure
 */
import { utf8, utf8Text } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import type { Prng } from "../base/prng.ts";
import { recordFromJson } from "../causality/record-json.ts";
import { isLive } from "../causality/restore-plan.ts";
import type { AskedPage, WholeScan } from "../checkers/scans.ts";
import type { ClusterNode } from "../cluster/cluster-node.ts";
import type { Clock } from "../ports/clock.ts";
import { SimCrash } from "../simulated-world/crash.ts";
import { type Answer, ask } from "./clients.ts";
import type { SimCluster } from "./cluster.ts";
import {
  type Plan,
  type PlannedBucket,
  type PlannedClient,
  type PlannedScan,
  SCAN_KINDS,
  type Step,
} from "./plan.ts";
import { KEPT_SCAN_MS_MAX } from "../cluster/whole-buckets/listing/kept-scans.ts";
import { PAGE_KEYS_MAX } from "../cluster/whole-buckets/listing/scan-answer.ts";
import { GROUPED_SUFFIX } from "../base/bucket-name.ts";

/** So many keys are written at once. Further puts and deletes follow throughout the run. */
const FIRST_KEYS = 24;
const WRITE_EVERY_MS = 700;
const FIRST_SCAN_MS = 150;
const SCAN_EVERY_MS = 1000;
/** It outlasts the snapshot that a replica keeps for a scan, which still has the keys that it has dropped. */
const STALL_MS = KEPT_SCAN_MS_MAX + 200;
const GROUPED_CHANCE = 0.4;
const RETRY_MS = 300;
const TIMEOUT_MS = 2000;
const NODE_DRAWS = 1000;

/** With one replica, no second source hides the mistake of the first. */
const SCANNED_BUCKET: PlannedBucket = {
  name: "scanned",
  conflicts: "siblings",
  blindPut: "supersede",
  strict: false,
  n: 1,
};

export type Keys = Pick<Plan, "buckets" | "clients" | "scans">;
export type Disturbances = Pick<Plan, "changes" | "faults">;

/** Adds scans of one bucket, and a client that writes each of its keys once, so that their presence is certain. */
export function withScans(
  prng: Prng,
  keys: Keys,
  durationMs: number,
  disturbances: Disturbances,
): Keys {
  const hasOwn = mayMoveOnlyReplica(disturbances) && prng.chance(0.5);
  const all = hasOwn ? [...keys.buckets, SCANNED_BUCKET] : keys.buckets;
  const bucket = hasOwn ? keys.buckets.length : prng.below(all.length);
  const name =
    all[bucket]!.name + (prng.fork("grouped").chance(GROUPED_CHANCE) ? GROUPED_SUFFIX : "");
  const buckets = all.with(bucket, { ...all[bucket]!, name });
  const length = Math.floor(durationMs / SCAN_EVERY_MS);
  const scans = Array.from({ length }, (_, at) => ({
    // Most layout changes begin in the first seconds of a run, so most scans do too.
    atMs: FIRST_SCAN_MS + Math.floor((at / length) ** 2 * durationMs),
    kind: prng.pick(SCAN_KINDS),
    bucket,
    node: prng.below(NODE_DRAWS),
    pageKeys: prng.pick([1, 1, 2, 5]),
    keyPauseMs: prng.pick([5, 20, 200]),
    stallMs: at % 4 === 3 ? 0 : STALL_MS,
    prefix: prng.pick(["", "", "g0/"]),
    isReverse: prng.chance(0.5),
    withValues: prng.chance(0.5),
  }));
  return { buckets, scans, clients: [...keys.clients, drawWriter(prng, bucket, durationMs)] };
}

/** A run without faults allows no failed write, and only an operator can end the damage to an only replica. */
function mayMoveOnlyReplica({ changes, faults }: Disturbances): boolean {
  return faults.length > 0 && changes.length > 0 && changes.every(({ kind }) => kind !== "damage");
}

function drawWriter(prng: Prng, bucket: number, durationMs: number): PlannedClient {
  const length = FIRST_KEYS + Math.floor(durationMs / WRITE_EVERY_MS);
  const steps = Array.from({ length }, (_, at): Step => {
    const isDelete = at >= FIRST_KEYS && prng.chance(0.5);
    const number = isDelete ? prng.below(at) : at;
    return {
      kind: isDelete ? "delete" : "put",
      afterMs: at < FIRST_KEYS ? 1 : WRITE_EVERY_MS,
      bucket,
      key: `g${number % 4}/${number}`,
      level: "",
      node: prng.below(NODE_DRAWS),
      timeoutMs: TIMEOUT_MS,
      isInformed: isDelete,
      isConditional: false,
      ttlMs: 0,
      bytes: isDelete ? 0 : prng.pick([0, 300]),
      retries: [],
      isRepeated: false,
      startsSession: false,
    };
  });
  return { name: "once", usesSessions: false, steps };
}

interface ListedPage {
  readonly keys: readonly { readonly key: string }[];
  readonly cursor: string;
  readonly partial: boolean;
}

/** A scan in progress. */
interface Reading extends Omit<PlannedScan, "bucket"> {
  readonly bucket: string;
  readonly keys: string[];
  readonly nodes: number[];
  /** The cursor of a listing, or the last key of an export. */
  position: string;
}

export class Scanning {
  readonly whole: WholeScan[] = [];
  readonly pages: AskedPage[] = [];
  readonly #cluster: SimCluster;
  readonly #isOver: () => boolean;

  /** @param isOver from then on, a scan makes no pause and no retry */
  constructor(cluster: SimCluster, isOver: () => boolean) {
    this.#cluster = cluster;
    this.#isOver = isOver;
  }

  async run({ scans = [], buckets }: Plan): Promise<void> {
    await Promise.all(
      scans.map((scan) => this.#scan(scan, buckets[scan.bucket % buckets.length]!.name)),
    );
  }

  /** Ends the small pages of exports, with which a listing of many keys on distant nodes takes seconds. */
  atRest(): void {
    const cluster = this.#cluster;
    for (const node of cluster.present.filter((index) => cluster.isStarted(index)))
      cluster.clusterOf(node).clients.listing.pageKeysMax = PAGE_KEYS_MAX;
  }

  async #scan(planned: PlannedScan, bucket: string): Promise<void> {
    const cluster = this.#cluster;
    await cluster.sleep(planned.atMs);
    const startMs = cluster.nowMs;
    const range = planned.kind !== "listing" && { prefix: "", isReverse: false };
    const reading: Reading = { ...planned, ...range, bucket, keys: [], nodes: [], position: "" };
    if (await this.#complete(reading))
      this.whole.push({ ...reading, startMs, endMs: cluster.nowMs });
  }

  async #complete(reading: Reading): Promise<boolean> {
    const cluster = this.#cluster;
    for (let draw = reading.node; !this.#isOver(); draw++) {
      const node = cluster.present[draw % cluster.present.length]!;
      reading.nodes.push(node);
      const isListing = reading.kind === "listing";
      if (await (isListing ? this.#listPage(node, reading) : this.#exportAt(node, reading)))
        return true;
      if (reading.kind === "export") break;
      await cluster.sleep(isListing ? reading.keyPauseMs * reading.pageKeys : RETRY_MS);
    }
    return false;
  }

  /** Returns whether the listing has ended. */
  async #listPage(node: number, reading: Reading): Promise<boolean> {
    const { bucket, prefix, pageKeys, isReverse, withValues, position } = reading;
    const query = `prefix=${prefix}&limit=${pageKeys}&reverse=${isReverse}&values=${withValues}&cursor=${position}`;
    const startMs = this.#cluster.nowMs;
    const heard = await ask(this.#cluster, node, `/v1/kv/${bucket}?${query}`, {}, TIMEOUT_MS);
    const page = pageOrFailure(heard);
    const failure = typeof page === "string" ? page : "";
    this.pages.push({ bucket, startMs, endMs: this.#cluster.nowMs, failure });
    if (typeof page === "string") return false;
    const { keys, cursor } = page;
    reading.keys.push(...keys.map(({ key }) => key));
    reading.position = cursor;
    return cursor === "";
  }

  /** Reads inside the node's process, because a response would buffer all of these few keys at once. */
  async #exportAt(node: number, reading: Reading): Promise<boolean> {
    const cluster = this.#cluster;
    if (!cluster.isStarted(node)) return false;
    const { clock } = cluster.machines[node]!;
    const inside = cluster.clusterOf(node);
    try {
      const exported = clock.sleep(1).then(() => this.#export(inside, clock, reading));
      return (await Promise.race([exported, cluster.ended(node)])) !== "lost";
    } catch (thrown) {
      if (thrown instanceof HutchError || thrown instanceof SimCrash) return false;
      throw thrown;
    }
  }

  async #export({ clients }: ClusterNode, clock: Clock, reading: Reading): Promise<void> {
    const { kind, bucket, position, keyPauseMs } = reading;
    const isBackup = kind === "backup";
    if (
      isBackup &&
      position === "" &&
      !(await clients.buckets.all()).some(({ name }) => name === bucket)
    )
      return;
    clients.listing.pageKeysMax = reading.pageKeys;
    for await (const { key, record } of clients.listings.export(bucket, utf8(position), isBackup)) {
      const pauseMs = reading.position === "" ? keyPauseMs + reading.stallMs : keyPauseMs;
      reading.position = utf8Text(key)!; // the keys of a plan are text
      if (isLive(recordFromJson(record), 0)) reading.keys.push(reading.position);
      if (!this.#isOver()) await clock.sleep(pauseMs);
    }
  }
}

export function pageOrFailure(heard: Answer | string): ListedPage | string {
  if (typeof heard === "string") return heard;
  if (heard.status > 500 || heard.text.includes('"data-corrupt"')) return `HTTP ${heard.status}`;
  if (heard.status !== 200) throw new Error(`a listing got ${heard.status}: ${heard.text}`);
  const page = JSON.parse(heard.text) as ListedPage;
  return page.partial ? "partial" : page;
}
