/** `hutch buckets`: which there are, and their properties. */

import { HutchError } from "../../base/errors.ts";
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import { isKnownSize, isOldSize } from "../../base/text/uncounted.ts";
import type { BucketSize, CacheReport, CacheSummary } from "../../administration/reports.ts";
import { type BucketProperties } from "../../quorum/operation.ts";
import {
  formatDurationMs,
  formatSizeBytes,
  parseDurationMs,
  parseSizeBytes,
  parseSwitch,
} from "../../base/text/spellings.ts";
import { type Answers, ask, type ListedBucket } from "../../administration/answers.ts";
import { confirm } from "../console/confirm.ts";
import { type Options, flagOf, optionValue } from "../console/option-values.ts";
import { checkBucket, connect, connectionFlags } from "../console/connect.ts";
import { printAnswer, terminalWidth } from "../console/screen.ts";
import { type Column, counted, tableLines } from "../console/table.ts";
import { TypingMistake, note, print, visible } from "../console/terminal.ts";
import { deletePrefix } from "./delete-prefix.ts";
import { FRESH_SIZES_WAIT_MS, withFreshSizes } from "./fresh-sizes.ts";

const ANSWER_TIMEOUT_MS = 10_000;
const BUCKETS = "/v1/buckets";

export async function listBuckets(options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const answer = await ask(client, BUCKETS);
  const { buckets, waitedMs } = await withFreshSizes(client, answer.buckets, waitMsOf(options));
  printAnswer({ ...answer, buckets }, options, (list, width) =>
    bucketsLines(list, width, waitedMs),
  );
  if (options["json"] === true || !answer.buckets.some(({ cache }) => cache)) return;
  for (const line of cacheLines(await ask(client, "/v1/caches"), terminalWidth())) print(line);
}

function waitMsOf({ wait }: Options): number {
  return wait === false ? 0 : FRESH_SIZES_WAIT_MS;
}

/** A cache has one replica, and a strong bucket one order of writes, so neither has conflicts. */
const COLUMNS: readonly Column<ListedBucket>[] = [
  { title: "bucket", widthMin: 12, cell: ({ name }) => name },
  { title: "keys", align: "right", cell: ({ size }) => (isKnownSize(size) ? size.keys : "-") },
  { title: "size", align: "right", cell: usageText },
  { title: "copies", align: "right", cell: ({ n }) => String(n) },
  {
    title: "conflicts",
    cell: ({ cache, strong, conflicts }) => (cache ? "-" : strong ? "strong" : conflicts),
  },
  {
    title: "blind put",
    dropRank: 3,
    cell: ({ cache, strong, blindPut }) => (cache || strong ? "-" : blindPut),
  },
  { title: "consistency", widthMin: 8, cell: consistencyText },
  { title: "strict", dropRank: 4, cell: ({ strict }) => (strict ? "yes" : "no") },
  { title: "expiry", align: "right", cell: ({ ttl }) => ttlText(ttl) },
  {
    title: "siblings",
    align: "right",
    dropRank: 2,
    cell: (own) => (own.cache ? "-" : own.siblingsMax),
  },
  { title: "largest value", align: "right", dropRank: 1, cell: largestText },
];

/** @param waitedMs the time for which the command has waited for fresh sizes */
export function bucketsLines(
  { buckets }: Answers["/v1/buckets"],
  width: number,
  waitedMs = 0,
): readonly string[] {
  if (buckets.length === 0) return ["no bucket holds a key or has properties of its own"];
  const problems = buckets.flatMap(({ problem = [] }) => problem).map(visible);
  const served = buckets.filter(isServed);
  const hasOldSizes = served.some(({ size }) => isOldSize(size, waitedMs));
  const columns = hasOldSizes ? [...COLUMNS, ageColumn(waitedMs)] : COLUMNS;
  return [
    ...tableLines(columns, served, width),
    ...served.flatMap(readOnlyLine),
    ...problems,
    ...uncountedLine(buckets.flatMap(({ size }) => size?.uncounted ?? [])),
    ...(hasOldSizes ? ["some sizes are old; `hutch buckets show BUCKET` renews one"] : []),
  ];
}

function ageColumn(waitedMs: number): Column<ListedBucket> {
  return {
    title: "counted",
    align: "right",
    cell: ({ size }) =>
      isOldSize(size, waitedMs) ? { text: `${formatSpanMs(size.ageMs)} ago`, style: "yellow" } : "",
  };
}

function uncountedLine(nodes: readonly string[]): string[] {
  if (nodes.length === 0) return [];
  return [`sizes are estimated without ${visible([...new Set(nodes)].join(", "))}: no count yet`];
}

function readOnlyLine({ name, readOnly, links }: ListedBucket): string[] {
  if (!readOnly) return [];
  return [`bucket ${name} is read-only${links.length > 0 ? ", and follows another cluster" : ""}`];
}

function usageText({ size, quotaBytes }: ListedBucket): string {
  const used = isKnownSize(size) ? formatBytes(size.bytes) : "-";
  return quotaBytes ? `${used} of ${formatBytes(quotaBytes)}` : used;
}

function largestText({ valueBytesMax }: BucketProperties): string {
  return formatBytes(valueBytesMax);
}

function consistencyText({ strong, cache, consistency }: BucketProperties): string {
  if (strong) return "STRONG";
  return cache ? "cache" : consistency;
}

function isServed({ problem }: ListedBucket): boolean {
  return problem === undefined;
}

function ttlText(seconds: number): string {
  return seconds === 0 ? "none" : formatDurationMs(seconds * 1000);
}

const CACHE_COLUMNS: readonly Column<CacheSummary>[] = [
  { title: "cache", widthMin: 12, cell: ({ bucket }) => bucket },
  { title: "policy", dropRank: 2, cell: ({ policy }) => policy },
  { title: "full", align: "right", cell: ({ bytes, roomBytes }) => percent(bytes, roomBytes) },
  { title: "of", align: "right", dropRank: 3, cell: ({ roomBytes }) => formatBytes(roomBytes) },
  { title: "keys", align: "right", cell: ({ keys }) => keys },
  { title: "reads", align: "right", dropRank: 1, cell: (cache) => readsOf(cache) },
  { title: "found", align: "right", cell: foundText },
  { title: "evicted", align: "right", cell: ({ evictions }) => evictions },
];

/** The usage and hit rate of each cache. */
export function cacheLines({ caches, silent }: CacheReport, width: number): readonly string[] {
  if (caches.length === 0) return [];
  const missing = silent.length === 0 ? [] : [`without ${visible(silent.join(", "))}: no response`];
  return ["", ...tableLines(CACHE_COLUMNS, caches, width), ...missing];
}

function readsOf({ hits, misses }: CacheSummary): number {
  return hits + misses;
}

function foundText(cache: CacheSummary): string {
  return readsOf(cache) === 0 ? "-" : percent(cache.hits, readsOf(cache));
}

function percent(part: number, whole: number): string {
  return `${((100 * part) / Math.max(1, whole)).toFixed(1)} %`;
}

export async function showBucket(bucket: string, options: Options): Promise<void> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const answer = (await client.json(pathOf(bucket))) as Omit<ListedBucket, "name">;
  const asked = [{ name: bucket, size: answer.size }];
  const { buckets, waitedMs } = await withFreshSizes(client, asked, waitMsOf(options));
  const size = buckets[0]?.size;
  printAnswer({ ...answer, size }, options, propertyLines);
  // Scripts pass the lines of standard output to `buckets set`.
  if (options["json"] !== true) for (const line of sizeLines(size, waitedMs)) note(line);
}

export function sizeLines(size: BucketSize | undefined, waitedMs: number): readonly string[] {
  if (size === undefined) return [];
  const { keys, bytes, uncounted = [] } = size;
  const amount = isKnownSize(size) ? `${counted(keys, "key")}, ${formatBytes(bytes)}` : "unknown";
  const age = isOldSize(size, waitedMs) ? `, counted ${formatSpanMs(size.ageMs)} ago` : "";
  return ["", `size: ${amount}${age}`, ...uncountedLine(uncounted)];
}

export async function setBucket(bucket: string, options: Options): Promise<void> {
  const change = changeFrom(options);
  const client = connect(options, ANSWER_TIMEOUT_MS);
  const path = pathOf(bucket) + (options["force"] === true ? "?force=1" : "");
  const answer = await client.ask("PATCH", path, change).catch((thrown: unknown) => {
    throw inFlags(thrown, change);
  });
  printAnswer(answer as BucketProperties, options, propertyLines);
}

export async function deleteBucket(bucket: string, options: Options): Promise<void> {
  const withKeys = options["withKeys"] === true;
  const what = withKeys ? "all keys and the properties" : "the properties";
  if (!(await confirm(`Delete ${what} of bucket ${bucket}?`, options))) return;
  // This attempt comes first, so a linked bucket or a weak token is refused before any key is deleted.
  let refusal = await deleteIfEmpty(bucket, options);
  if (refusal !== undefined && withKeys) {
    await deletePrefix(bucket, { ...options, all: true, yes: true }).catch((cause: unknown) => {
      if (cause instanceof HutchError && cause.code === "unavailable")
        note(`bucket ${bucket} keeps its properties; delete it again when all nodes are up`);
      if (!(cause instanceof HutchError) || cause.code !== "read-only") throw cause;
      throw new HutchError(
        cause.code,
        `Cannot delete bucket "${bucket}": an operator has made the bucket read-only; ` +
          `run \`hutch buckets set ${bucket} --read-only false${connectionFlags(options)}\` first`,
        { cause },
      );
    });
    if (await isStrong(bucket, options))
      return note(
        `the keys are deleted; bucket ${bucket} stays strong, so that a late write cannot make it ordinary ` +
          "before a restore; repeat the command to delete the bucket too",
      );
    refusal = await deleteIfEmpty(bucket, options);
  }
  if (refusal === undefined) return note(`bucket ${bucket} is deleted`);
  const withTheirKeys = `hutch buckets delete ${bucket} --with-keys${connectionFlags(options)}`;
  const [why, advice] = withKeys
    ? ["keys were written meanwhile", "stop its writers, and repeat the command"]
    : ["it holds keys", `\`${withTheirKeys}\` deletes them too`];
  throw new TypingMistake(`Cannot delete bucket "${bucket}": ${why}`, advice, refusal.code);
}

async function isStrong(bucket: string, options: Options): Promise<boolean> {
  const client = connect(options, ANSWER_TIMEOUT_MS);
  return ((await client.json(pathOf(bucket))) as BucketProperties).strong;
}

/** Returns the node's refusal if the bucket holds keys. */
async function deleteIfEmpty(bucket: string, options: Options): Promise<HutchError | undefined> {
  try {
    await connect(options, ANSWER_TIMEOUT_MS).ask("DELETE", pathOf(bucket));
    return undefined;
  } catch (thrown) {
    if (thrown instanceof HutchError && thrown.code === "bucket-not-empty") return thrown;
    throw thrown;
  }
}

function pathOf(bucket: string): string {
  return `${BUCKETS}/${checkBucket(bucket)}`;
}

type Property = readonly [flag: string, value: string];

const PROPERTY_COLUMNS: readonly Column<Property>[] = [
  { title: "property", cell: ([flag]) => flag },
  { title: "value", cell: ([, value]) => value },
];

export function propertyLines(shape: BucketProperties, width: number): readonly string[] {
  const rows: readonly Property[] = [
    ["--n", String(shape.n)],
    ["--conflicts", shape.conflicts],
    ["--blind-put", shape.blindPut],
    ["--consistency", shape.consistency],
    ["--strict", String(shape.strict)],
    ["--strong", String(shape.strong)],
    ...cacheRows(shape),
    ["--read-only", String(shape.readOnly)],
    ["--ttl", shape.ttl === 0 ? "0" : ttlText(shape.ttl)],
    ["--expiry-events", String(shape.expiryEvents ?? false)],
    ["--siblings-max", String(shape.siblingsMax)],
    ["--value-bytes-max", formatBytes(shape.valueBytesMax).replace(".0 ", "").replace(" ", "")],
    ["--quota-bytes", shape.quotaBytes ? formatSizeBytes(shape.quotaBytes) : "0"],
  ];
  return tableLines(PROPERTY_COLUMNS, rows, width);
}

function cacheRows({ cache }: BucketProperties): readonly Property[] {
  if (!cache) return [["--cache", "none"]];
  return [
    ["--cache", formatSizeBytes(cache.bytesMax)],
    ["--cache-policy", cache.policy],
  ];
}

/** A node's error names members of the body, but the user has typed flags and looks for those. */
function inFlags(thrown: unknown, change: object): unknown {
  if (!(thrown instanceof HutchError)) return thrown;
  const message = thrown.message.replaceAll(/"(\w+)"/g, (quoted, name: string) =>
    Object.hasOwn(change, name) ? flagOf(name) : quoted,
  );
  return new HutchError(thrown.code, message, { retry: thrown.retry, cause: thrown.cause });
}

/** The body of the request that the options describe. */
export function changeFrom(options: Options): Record<string, unknown> {
  const change: Record<string, unknown> = {};
  for (const name of ["conflicts", "blindPut", "consistency"])
    if (options[name] !== undefined) change[name] = options[name];
  for (const name of ["n", "siblingsMax"])
    if (options[name] !== undefined)
      change[name] = optionValue(options, name, parseWhole, "a whole number");
  for (const name of ["strict", "strong", "readOnly", "expiryEvents"])
    if (options[name] !== undefined)
      change[name] = optionValue(options, name, parseSwitch, "true or false");
  if (options["ttl"] !== undefined)
    change["ttl"] = optionValue(options, "ttl", secondsOf, "a time such as 7d, or 0 for none");
  if (options["valueBytesMax"] !== undefined)
    change["valueBytesMax"] = optionValue(
      options,
      "valueBytesMax",
      parseSizeBytes,
      "a size such as 64KiB",
    );
  if (options["quotaBytes"] !== undefined)
    change["quotaBytes"] = optionValue(
      options,
      "quotaBytes",
      quotaOf,
      "a size such as 10GiB, or none",
    );
  const cache = cacheFrom(options);
  if (cache !== undefined) change["cache"] = cache;
  return change;
}

function cacheFrom(options: Options): object | null | undefined {
  const { cache: size, cachePolicy: policy } = options;
  if (size === undefined && policy === undefined) return undefined;
  if (parseSwitch(String(size)) === false || size === "none") return null;
  const bytesMax =
    size === undefined
      ? undefined
      : optionValue(options, "cache", parseSizeBytes, "a size such as 64MiB, or none");
  return { bytesMax, policy };
}

function quotaOf(text: string): number | undefined {
  return text === "none" ? 0 : parseSizeBytes(text);
}

function secondsOf(text: string): number | undefined {
  const ms = parseDurationMs(text, 1000);
  return ms === undefined || ms % 1000 !== 0 ? undefined : ms / 1000;
}

function parseWhole(text: string): number | undefined {
  return /^\d{1,9}$/.test(text) ? Number(text) : undefined;
}
