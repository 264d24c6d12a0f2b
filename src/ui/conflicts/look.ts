/**
 * Looks for keys with siblings, by listing buckets in the order of their names. No node counts such
 * keys, and a store may be large: so one scan ends at the bounds below and reports its position,
 * and the next one continues there.
 */
import type { ListAnswer } from "../../client/client.ts";
import { client, getJson, isProblem } from "../api.ts";
import type { BucketFacts } from "../buckets/bucket-facts.ts";
import { bucketsThere } from "../keys/key-client.ts";
import { type StoredKey, keyOfJson } from "../keys/stored-key.ts";
import { counted } from "../parts/format.ts";

export interface Conflict {
  readonly bucket: string;
  readonly key: StoredKey;
  readonly valueCount: number;
}

export interface Looked {
  /** At most `CONFLICTS_MAX`; a scan ends there. */
  readonly conflicts: readonly Conflict[];
  readonly keyCount: number;
  readonly buckets: readonly string[];
  /** The one bucket that was chosen; "" for all. */
  readonly only: string;
  /** Whether there may be more buckets, which the token hides or an absent node has. */
  readonly lacksBuckets: boolean;
  /** Buckets whose keys are not all included here. */
  readonly unread: readonly string[];
  /** Where the next scan begins; `undefined` at the end of the last bucket. */
  readonly next: Start | undefined;
}

interface Start {
  readonly bucket: string;
  readonly cursor: string;
}

/** More conflicts than a user would merge by hand. */
export const CONFLICTS_MAX = 1000;
const LOOK_KEYS_MAX = 5000;
const LOOK_REQUESTS_MAX = 40;
/** A listing reads the values, too. */
const LOOK_BYTES_MAX = 32 * 1024 * 1024;
const PAGE_KEYS_MAX = 1000;
/** Shows how large the values of a bucket are. */
const FIRST_PAGE_KEYS = 32;

const NOTHING: Looked = {
  conflicts: [],
  keyCount: 0,
  buckets: [],
  only: "",
  lacksBuckets: false,
  unread: [],
  next: undefined,
};

/**
 * Runs one scan, and adds its results to those of the scans `before` it.
 *
 * @param only the one bucket to scan; "" for all
 */
export async function look(
  before: Looked | undefined,
  signal: AbortSignal,
  only = "",
): Promise<Looked> {
  const { buckets, isAll } =
    only === "" ? await bucketsToScan(signal) : { buckets: [only], isAll: true };
  const lacksBuckets = !isAll || before?.lacksBuckets === true;
  let looked: Looked = { ...(before ?? NOTHING), buckets, only, lacksBuckets };
  let next = before?.next ?? startAfter(buckets, "");
  let bytesLeft = LOOK_BYTES_MAX;
  let limit = FIRST_PAGE_KEYS;
  const keyCountMax = looked.keyCount + LOOK_KEYS_MAX;
  for (let requests = 0; next !== undefined && requests < LOOK_REQUESTS_MAX; requests++) {
    const { bucket, cursor } = next;
    const page = await pageOf(next, limit, signal);
    looked = withPage(looked, bucket, page);
    const bytes = page.keys.reduce((sum, { size }) => sum + size, 0);
    bytesLeft -= bytes;
    const { cursor: further = "" } = page;
    const isEnd = further === "" || further === cursor;
    next = isEnd ? startAfter(buckets, bucket) : { bucket, cursor: further };
    const meanBytes = Math.max(1, bytes / Math.max(1, page.keys.length));
    limit = isEnd ? FIRST_PAGE_KEYS : Math.min(PAGE_KEYS_MAX, Math.ceil(bytesLeft / meanBytes));
    if (bytesLeft <= 0 || looked.keyCount >= keyCountMax) break;
    if (looked.conflicts.length >= CONFLICTS_MAX) break;
  }
  return { ...looked, next };
}

/** A node's own list lacks a bucket without properties of which it stores no key, so all nodes are asked first. */
async function bucketsToScan(signal: AbortSignal): Promise<{ buckets: string[]; isAll: boolean }> {
  const path = "/v1/buckets?complete=1";
  const { buckets, complete } = await getJson<{
    buckets: readonly BucketFacts[];
    complete?: boolean;
  }>(path, signal).catch(async (thrown: unknown) => {
    if (!isProblem(thrown) || thrown.status < 500) throw thrown;
    return { buckets: await bucketsThere(signal), complete: false };
  });
  return { buckets: scannable(buckets), isAll: complete !== false };
}

/** A cache has no list and no conflicts. */
export function scannable(buckets: readonly BucketFacts[]): string[] {
  return buckets
    .filter(({ cache }) => !cache)
    .map(({ name }) => name)
    .toSorted();
}

/** Whether every key was seen, of the store or of the chosen bucket. */
export function isComplete({ next, unread, lacksBuckets }: Looked): boolean {
  return next === undefined && unread.length === 0 && !lacksBuckets;
}

function startAfter(buckets: readonly string[], name: string): Start | undefined {
  const bucket = buckets.find((each) => each > name);
  return bucket === undefined ? undefined : { bucket, cursor: "" };
}

const UNREAD: ListAnswer = { keys: [], partial: true, complete: false };

/** A bucket that cannot be listed hides none of the others. */
async function pageOf(
  { bucket, cursor }: Start,
  limit: number,
  signal: AbortSignal,
): Promise<ListAnswer> {
  try {
    return await client.list(bucket, { cursor, limit, consistency: "QUORUM", signal });
  } catch (thrown) {
    if (isProblem(thrown) && thrown.status !== 401) return UNREAD;
    throw thrown;
  }
}

function withPage(looked: Looked, bucket: string, { keys, partial }: ListAnswer): Looked {
  const found = keys
    .map((listed) => ({ bucket, key: keyOfJson(listed), valueCount: Number(listed.siblings) }))
    .filter(({ valueCount }) => valueCount > 1);
  const isNews = partial && !looked.unread.includes(bucket);
  return {
    ...looked,
    conflicts: [...looked.conflicts, ...found].slice(0, CONFLICTS_MAX),
    keyCount: looked.keyCount + keys.length,
    unread: isNews ? [...looked.unread, bucket] : looked.unread,
  };
}

/** Describes how far the scans have got. */
export function coverageOf(looked: Looked): string {
  const { keyCount, buckets, only, next } = looked;
  const seen = `${counted(keyCount, "key")} in ${only === "" ? counted(buckets.length, "bucket") : `bucket ${only}`}`;
  if (next === undefined && !isComplete(looked)) return `Scanned: ${seen}.`;
  if (keyCount === 0 && next === undefined)
    return `The ${only === "" ? "store" : "bucket"} has no keys.`;
  if (next === undefined) return `All keys were scanned: ${seen}.`;
  return `The first ${counted(keyCount, "key")} were scanned, up to bucket ${next.bucket}. There are more.`;
}
