/**
 * `GET /v1/export/{bucket}` and `POST /v1/import/{bucket}`: a bucket as lines of JSON.
 *
 * Exported lines are `{"key","record"}` in byte order from one snapshot, deleted keys included; an
 * export that broke off resumes with `?after=` the last key. An import takes them and plain records
 * in any form that `records/` reads. The state of an exported one is merged, which assigns no
 * version and is idempotent; the others are written, and with `mode=write` exported ones are too.
 *
 * Memory: the records of one piece of the body, plus the writes that `KeyLanes` has under
 * way, each of which waits for a disk sync: that many go into one sync. Records of one key keep
 * their order. When all slots are taken the body is not read on. The replicas therefore set the
 * pace, and a write waits much longer for them than a client's would.
 */
import { z } from "zod";
import { DecodeError } from "../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES, base64url } from "../../base/bytes.ts";
import { HutchError, type RestCode, messageOf, retryOf } from "../../base/errors.ts";
import { PARTS_MAX } from "../../causality/change-parts.ts";
import { type RestoreCounts, noCounts } from "../../administration/restore.ts";
import { NO_METADATA } from "../../causality/payload.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import {
  type BucketProperties,
  DEFAULT_EXPIRY,
  type Expiry,
  type Metadata,
  type WriteRequest,
  emptyWrite,
} from "../../quorum/operation.ts";
import { kindOf } from "../../quorum/bucket-kind.ts";
import { quorumOf } from "../../quorum/parse-consistency.ts";
import { wholeBytesMax } from "../../quorum/whole-value.ts";
import { type FailedKey, failedKey } from "../../records/failed-key.ts";
import { LeftOut } from "../../records/left-out.ts";
import { type Members, memberSteps } from "../../records/members.ts";
import { QUOTINGS } from "../../records/cells.ts";
import { ESCAPES } from "../../records/escaped-rows.ts";
import { type RowOptions, readRows, requestKeys } from "../../records/read-rows.ts";
import type { Row } from "../../records/row.ts";
import { mediaTypeOf, requireType } from "../text/accept.ts";
import { type HeaderBlock, jsonAnswer } from "../exchange/answers.ts";
import { bytesOf, conditionOf } from "./batch-routes.ts";
import { ClientAborted } from "../request/body-reader.ts";
import { PATIENCE_SECONDS } from "../request/large-answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import {
  checkContentEncoding,
  checkContentType,
  checkMetadata,
  parseExpiresAt,
  parseTtl,
} from "../request/header-values.ts";
import {
  checkOptions,
  consistencyOf,
  defaultExpiryOf,
  idempotencyKeyOf,
  ignoreExpiry,
  timeoutOf,
} from "../exchange/headers.ts";
import { ignoreIfGiven } from "../exchange/ignored.ts";
import { checkBodyType } from "../exchange/json-body.ts";
import { JSON_DEPTH_MAX, type JsonBounds, parseJsonSteps } from "../text/json-text.ts";
import { expectStorable } from "../request/limits.ts";
import { changeOf, replacementOf } from "./change-body.ts";
import { readExportedLine } from "./exported-line.ts";
import { ImportIdempotency } from "./import-idempotency.ts";
import { KeyLanes, PAGED_LINE_LENGTH_MAX } from "./key-lanes.ts";
import { bucketOf, checkKey } from "../exchange/key-path.ts";
import { refuseNewKey } from "./new-key.ts";
import { NDJSON_TYPE, ndjsonAnswer } from "../exchange/streams.ts";
import { spelledSwitch, spelledWord } from "../text/spelled.ts";
import { causeFields, keyMember, restCodeOf } from "../text/problem.ts";
import { ImportWarnings } from "../../records/import-warnings.ts";
import { EPOCH_EXPIRIES } from "../../records/unset-expiry.ts";
import { OPERATION_COST_MS } from "../../quorum/call-cost.ts";
import { addCost } from "../exchange/request-cost.ts";

export const EXPORT_QUERY = z.object({
  prefix: z.string().optional().describe("only the keys that start with these bytes"),
  after: z.string().optional().describe("resumes after this key"),
  whole: spelledSwitch()
    .optional()
    .describe(
      "aborts at the first possible gap instead of at the end, so that a retry can use `after`",
    ),
});

const MODES = ["merge", "write"] as const;
const FORMATS = ["csv", "ndjson"] as const;

export const IMPORT_QUERY = z.object({
  mode: spelledWord(...MODES)
    .optional()
    .describe(
      "`merge` accepts only exported records; `write` stores exported records as new writes too",
    ),
  counts: spelledSwitch().optional().describe("counts the outcomes of exported records"),
  format: spelledWord(...FORMATS)
    .optional()
    .describe("detected from the content by default"),
  encoding: z
    .string()
    .optional()
    .describe("character set of a text without a byte-order mark, UTF-8 unless given"),
  key: z
    .string()
    .optional()
    .describe("the fields that form the key, such as `id` or `user,day`; the row is the value"),
  "allow-slashes": spelledSwitch().optional().describe("any field of `key` may contain a slash"),
  "expiry-field": z.string().optional().describe("with `key`, the field with the expiry"),
  "epoch-expiry": z
    .enum(EPOCH_EXPIRIES)
    .optional()
    .describe("an expiry on or before 1970-01-01 means `never`, or `expired`"),
  escape: z.enum(ESCAPES).optional().describe("the CSV escapes of cqlsh: `backslash` or `twice`"),
  quoting: z
    .enum(QUOTINGS)
    .optional()
    .describe("quotes in a table enclose cells (`csv`), or are text (`none`)"),
  "skip-columns": z.string().optional().describe("CSV columns to leave out, with commas"),
  database: z
    .string()
    .optional()
    .describe("the number of the database to take from a Redis dump; the others are left out"),
  redis: spelledSwitch()
    .optional()
    .describe("the records come from a Redis dump, so they make a bucket of no chosen kind strong"),
});

/** The time limit of one write, unless the request or `request-timeout-max` sets another one. */
const WRITE_TIMEOUT_MS = 10_000;
/** A write that has timed out is retried, if that is idempotent. */
const WRITE_ATTEMPTS_MAX = 3;

/** The limits for an exported state, which includes all its siblings and their metadata. */
export const RECORD_BOUNDS: JsonBounds = {
  // The values of a PATCH, and up to nine for each part of a CRDT.
  valuesMax: 64 * 1024 + 9 * PARTS_MAX,
  // A field of a map may be as deep as a PATCH, and lies seven levels down.
  depthMax: JSON_DEPTH_MAX + 7,
};

const TABLE_TYPES = ["text/csv", "text/tab-separated-values"];
const IMPORT_TYPES = [
  NDJSON_TYPE,
  "application/ndjson",
  "application/jsonl",
  "application/json",
  ...TABLE_TYPES,
  "application/gzip",
];

export function exportBucket(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/export/");
  exchange.grant?.requirePrefix(bucket, EMPTY_BYTES);
  requireType(exchange.header("accept"), [NDJSON_TYPE, "application/json"]);
  checkOptions(exchange, bucket);
  const after = exchange.query.bytes("after") ?? EMPTY_BYTES;
  const prefix = exchange.query.bytes("prefix") ?? EMPTY_BYTES;
  return ndjsonAnswer(exchange, exportLines(exchange, bucket, after, prefix));
}

async function* exportLines(
  exchange: Exchange,
  bucket: string,
  after: Uint8Array,
  prefix: Uint8Array,
): AsyncGenerator<unknown, void, undefined> {
  const isWhole = exchange.query.flag("whole");
  for await (const { key, record } of exchange.services.kv.listings.export(
    bucket,
    after,
    isWhole,
    exchange.signal,
    prefix,
  )) {
    exchange.grant?.requirePrefix(bucket, EMPTY_BYTES);
    yield { ...keyMember(key), record };
  }
}

interface ImportError extends FailedKey {
  readonly line: number;
  readonly code: RestCode;
  readonly detail: string;
}

export async function importBucket(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, "/v1/import/");
  requireType(exchange.header("accept"), ["application/json"]);
  checkBodyType(exchange, IMPORT_TYPES);
  checkOptions(exchange, bucket);
  const task = new Import(exchange, bucket);
  exchange.allowSilence(0);
  try {
    await exchange.services.room.withinStream(exchange, () => task.run());
  } catch (thrown) {
    throw withReport(thrown, task);
  } finally {
    exchange.allowSilence(PATIENCE_SECONDS);
  }
  const { imported, failed, dropped } = task;
  addCost(exchange, imported * OPERATION_COST_MS);
  const errors = task.errors.toSorted((a, b) => a.line - b.line);
  const headers: HeaderBlock = dropped > 0 ? { "X-Conflict-Dropped": String(dropped) } : {};
  const unchecked = task.seenKeys.uncheckedCount;
  const { expired, otherDatabases } = task.leftOut;
  const counts = Object.entries({ unchecked, expired, otherDatabases }).filter(([, n]) => n > 0);
  const report = { imported, failed, errors, counts: task.counts, ...Object.fromEntries(counts) };
  const warnings = task.warnings.texts();
  return jsonAnswer(
    exchange,
    { ...report, ...(warnings.length > 0 && { warnings }) },
    200,
    headers,
  );
}

/** One record, decoded: its key, and the function that writes it. */
interface ImportStep {
  readonly key: Uint8Array;
  /** Returns how many concurrent values were dropped for it. */
  readonly run: (attempt: number) => Promise<number>;
  readonly isIdempotent: boolean;
  readonly isExported?: true;
}

/** The import of one body, and its progress. */
class Import {
  imported = 0;
  failed = 0;
  /** Concurrent values that the bucket has dropped. They are reported in a header. */
  dropped = 0;
  /** It has begun a CRDT update, which a repeat may apply again. */
  hasChanges = false;
  /** The first `importErrorsMax`. */
  readonly errors: ImportError[] = [];
  /** Only on request, because an outcome costs a read. */
  readonly counts: RestoreCounts | undefined;
  readonly seenKeys = requestKeys();
  readonly leftOut = new LeftOut();
  readonly warnings: ImportWarnings;
  /** After one write has used up its attempts, the others get only one. */
  #attemptsMax = WRITE_ATTEMPTS_MAX;
  readonly #exchange: Exchange;
  readonly #bucket: string;
  readonly #mode: (typeof MODES)[number] | undefined;
  readonly #properties: BucketProperties;
  readonly #consistency: Consistency;
  readonly #timeoutMs: number;
  /** For values without one of their own. */
  readonly #expiry: Expiry;
  readonly #idempotency: ImportIdempotency;
  #hasExported = false;
  readonly #isFromRedis: boolean;

  constructor(exchange: Exchange, bucket: string) {
    this.#exchange = exchange;
    this.#bucket = bucket;
    this.warnings = new ImportWarnings(exchange.services.clock.wallMs());
    this.#mode = exchange.query.word("mode", MODES);
    this.counts = exchange.query.flag("counts") ? noCounts() : undefined;
    this.#isFromRedis = exchange.query.flag("redis");
    this.#properties = exchange.services.kv.buckets.properties(bucket);
    this.#consistency = consistencyOf(exchange, bucket);
    this.#timeoutMs = timeoutOf(exchange, WRITE_TIMEOUT_MS);
    this.#expiry = defaultExpiryOf(exchange);
    const isRecognised = kindOf(this.#properties).isDurable;
    if (!isRecognised) ignoreIfGiven(exchange, "idempotency-key", "idempotency-key");
    this.#idempotency = new ImportIdempotency(isRecognised ? idempotencyKeyOf(exchange) : "");
  }

  async run(): Promise<void> {
    const exchange = this.#exchange;
    const { bodies, kv, room, limits, turns } = exchange.services;
    const lanes = new KeyLanes(limits.concurrentWritesMax, exchange);
    const options = {
      ...rowOptionsOf(exchange),
      seenKeys: this.seenKeys,
      warnings: this.warnings,
      valueBytesMax: wholeBytesMax(this.#properties),
    };
    const takesPages = kv.backups.takesPages(this.#bucket);
    const slice = turns.begin();
    try {
      for await (const rows of this.warnings.watching(readRows(bodies.chunks(exchange), options))) {
        if (slice.isOver) await slice.next();
        for (const row of rows) {
          if (slice.isOver) await slice.next();
          if (row.json.length > room.recordBytesMax) {
            this.#idempotency.begin(row);
            this.#fail(row, room.tooLarge(), undefined);
            continue;
          }
          if (exchange.needsBucket && !kv.missing.existsHere(this.#bucket))
            await kv.missing.expect(this.#bucket);
          await room.untilThereIs(row.json.length);
          exchange.requireCaller();
          exchange.requireAllowed();
          const takenBytes = room.take(row.json.length);
          const step = await this.#decoded(row);
          if (step === undefined) {
            room.release(takenBytes);
            continue;
          }
          // Reading a long record and writing it are two long things.
          if (slice.isOver) await slice.next();
          const task = async (): Promise<void> => {
            if (!exchange.signal.aborted) await this.#take(step, row);
            room.release(takenBytes);
          };
          const isShort = row.json.length <= PAGED_LINE_LENGTH_MAX;
          await lanes.add(base64url(step.key), task, takesPages && isShort && step.isExported);
        }
      }
    } finally {
      // Even after a truncated body, the accepted records are written before the response.
      await lanes.drained();
    }
  }

  /** Never throws: a line that fails is in the report. */
  async #take(step: ImportStep, row: Row): Promise<void> {
    try {
      const dropped = await this.#withRetries(step);
      this.dropped += dropped;
      this.imported++;
    } catch (thrown) {
      this.#fail(row, thrown, { keyB64: base64url(step.key) });
    }
  }

  async #withRetries({ run, isIdempotent }: ImportStep): Promise<number> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await run(attempt);
      } catch (thrown) {
        if (!isIdempotent || restCodeOf(thrown) !== "write-indeterminate") throw thrown;
        if (this.#exchange.signal.aborted) throw thrown;
        if (attempt < this.#attemptsMax) continue;
        this.#attemptsMax = 1;
        throw thrown;
      }
    }
  }

  /** `undefined` for a line that has failed. */
  async #decoded(row: Row): Promise<ImportStep | undefined> {
    const { json, refusal } = row;
    let members: Members | undefined;
    this.#idempotency.begin(row);
    try {
      if (refusal !== undefined) throw refusal;
      const exported = readExportedLine(json);
      if (exported !== undefined) return this.#merge(exported.members, exported.record);
      const { turns } = this.#exchange.services;
      members = await turns.run(memberSteps(json));
      if (members.record === undefined) return this.#write(members, row);
      const record = await turns.run(parseJsonSteps(members.record, RECORD_BOUNDS));
      return this.#merge(members, record);
    } catch (thrown) {
      this.#fail(row, thrown, members);
      return undefined;
    }
  }

  #merge(members: Members, record: unknown): ImportStep {
    const exported = { key: this.#keyOf(members), record };
    const { kv } = this.#exchange.services;
    const run =
      this.#mode === "write"
        ? kv.keys.importWrite.bind(kv.keys)
        : kv.keys.importMerge.bind(kv.keys);
    if (!this.#hasExported) this.#nameUnmetOptions();
    this.#hasExported = true;
    if (this.#mode === "write") this.#idempotency.noteOverwrite(exported.key);
    return {
      key: exported.key,
      run: () => run(this.#bucket, exported, this.counts),
      isIdempotent: true,
      isExported: true,
    };
  }

  /** An exported record keeps its own expiry, and is stored at a quorum, which may be sloppy. */
  #nameUnmetOptions(): void {
    ignoreExpiry(this.#exchange);
    const { n, w, pw, level } = this.#consistency;
    const properties = this.#properties;
    const mayBeSloppy = n > 1 && !properties.strict && kindOf(properties).mergesVersions;
    if (w > quorumOf(n) || level === "EACH_QUORUM" || (pw > 0 && mayBeSloppy))
      ignoreIfGiven(this.#exchange, "x-consistency", "consistency");
  }

  #write(members: Members, { dumped }: Row): ImportStep {
    if (this.#mode === "merge")
      throw new HutchError(
        "bad-request",
        "Cannot merge a value: mode=merge takes only exported records",
      );
    const key = this.#keyOf(members);
    const { kv, limits, clock } = this.#exchange.services;
    const isChange = members.patch !== undefined;
    const { kind, value } = contentOf(members);
    expectStorable(value, this.#properties, this.#bucket);
    const idempotencyKey = this.#idempotency.ofWrite(key);
    const request: WriteRequest = {
      ...emptyWrite(kind, this.#consistency, this.#timeoutMs),
      caller: this.#exchange,
      value,
      idempotencyKey,
      condition: conditionOf(members),
      replacesCrdt: members.replaceCrdt === true,
      contentType: checkContentType(members.contentType ?? ""),
      contentEncoding: checkContentEncoding(members.contentEncoding ?? ""),
      meta: checkMetadata(metadataOf(members.meta), limits.metadataBytesMax),
      expiry: expiryOf(members, clock.wallMs()) ?? this.#defaultExpiry(isChange),
    };
    // The file may come from Redis, or from a bucket that Redis clients have written.
    const keyBytesMax = Math.max(limits.keyBytesMax, limits.redisKeyBytesMax);
    const isFirst = idempotencyKey !== "" && this.#exchange.head.isFirstAttempt;
    const run = async (attempt: number): Promise<number> => {
      if (key.length > keyBytesMax)
        await refuseNewKey(this.#exchange, this.#bucket, key, keyBytesMax);
      if (this.#isFromRedis || dumped !== undefined) await this.#decideKind();
      this.hasChanges ||= isChange;
      const write = isFirst && attempt === 1 ? { ...request, isFirstAttempt: true } : request;
      return (await kv.keys.write(this.#bucket, key, write)).state.conflictDropped;
    };
    // The retry of a conditional write would be refused because of its own first attempt.
    const isPlain = !isChange && members.ifMatch === undefined;
    return { key, run, isIdempotent: isPlain && this.#properties.blindPut !== "sibling" };
  }

  /** The keys of a dump count as Redis writes. A read-only bucket refuses them, and so keeps its kind. */
  async #decideKind(): Promise<void> {
    const { kv, clock } = this.#exchange.services;
    if (!kv.buckets.properties(this.#bucket).readOnly)
      await kv.automaticKind.decide(this.#bucket, clock.monoMs() + this.#timeoutMs);
  }

  #defaultExpiry(isChange: boolean): Expiry {
    if (isChange && this.#expiry !== DEFAULT_EXPIRY) ignoreExpiry(this.#exchange);
    return isChange ? DEFAULT_EXPIRY : this.#expiry;
  }

  #keyOf(members: Members): Uint8Array {
    const key = checkKey(bytesOf(members, "key", "bad-key"));
    this.#exchange.grant?.requirePrefix(this.#bucket, key);
    return key;
  }

  #fail(row: Row, thrown: unknown, members: Members | undefined): void {
    const { line } = row;
    const { id: requestId, services } = this.#exchange;
    const code = thrown instanceof DecodeError ? "bad-request" : restCodeOf(thrown);
    if (this.leftOut.takes(row, code, services.clock.wallMs())) return;
    this.failed++;
    if (code === "internal")
      services.logger.error("import_line_failed", { requestId, line, ...causeFields(thrown) });
    if (this.errors.length >= services.limits.importErrorsMax) return;
    const detail = code === "internal" ? "The node's log has the cause" : messageOf(thrown);
    this.errors.push({ line, code, detail, ...failedKey(row, members) });
  }
}

function contentOf(members: Members): Pick<WriteRequest, "kind" | "value"> {
  const { patch, crdt, meta, contentEncoding } = members;
  if (patch === undefined && crdt !== true)
    return { kind: "put", value: bytesOf(members, "value", "bad-request") };
  if (metadataOf(meta).length > 0 || contentEncoding)
    throw new HutchError(
      "bad-request",
      'Cannot keep "meta" or "contentEncoding" with a patch or a CRDT; send them with a plain value',
    );
  if (patch !== undefined) return { kind: "patch", value: changeOf(patch) };
  return { kind: "patch", value: replacementOf(bytesOf(members, "value", "bad-request")) };
}

/** An import that cannot continue reports its progress. */
function withReport(thrown: unknown, { imported, failed, hasChanges }: Import): unknown {
  if (thrown instanceof ClientAborted || !(thrown instanceof HutchError)) return thrown;
  const isPassing = thrown.retry !== "no" || retryOf(thrown.code) !== "no";
  return new HutchError(thrown.code, thrown.message, {
    data: { ...thrown.data, imported, failed },
    retry: hasChanges && isPassing ? "safe-with-idempotency-key" : thrown.retry,
    cause: thrown,
  });
}

function rowOptionsOf(exchange: Exchange): RowOptions {
  const named = (name: string): string => exchange.query.text(name) ?? "";
  const type = exchange.header("content-type") ?? "";
  const format = exchange.query.word("format", FORMATS);
  const isTable = TABLE_TYPES.includes(mediaTypeOf(type));
  const charset = isTable ? /;\s*charset="?([^\s";]+)/i.exec(type)?.[1] : undefined;
  return {
    format: format ?? (isTable ? "csv" : ""),
    isNamedCsv: mediaTypeOf(type) === "text/csv",
    encoding: named("encoding") || (charset ?? ""),
    skipColumns: named("skip-columns").split(","),
    escape: exchange.query.word("escape", ESCAPES),
    quoting: exchange.query.word("quoting", QUOTINGS),
    keyField: named("key"),
    allowsSlashes: exchange.query.flag("allow-slashes"),
    expiryField: named("expiry-field"),
    epochExpiry: exchange.query.word("epoch-expiry", EPOCH_EXPIRIES),
    database: databaseOf(named("database")),
    lengthMax: exchange.services.limits.importLineBytesMax,
  };
}

function databaseOf(text: string): number | undefined {
  if (text === "") return undefined;
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new HutchError("bad-request", `Cannot use database "${text.slice(0, 32)}": want a number`);
}

function expiryOf({ ttl, expiresAt }: Members, nowMs: number): Expiry | undefined {
  if (ttl !== undefined && expiresAt !== undefined)
    throw new HutchError("bad-ttl", "Cannot use both ttl and expiresAt; send only one of them");
  if (ttl !== undefined) return parseTtl(String(ttl), nowMs);
  return expiresAt === undefined ? undefined : parseExpiresAt(expiresAt, nowMs);
}

function metadataOf(meta: Readonly<Record<string, string>> | undefined): Metadata {
  if (meta === undefined) return NO_METADATA;
  // Of two names that differ only in case, the later one wins.
  return [...new Map(Object.entries(meta).map(([name, value]) => [name.toLowerCase(), value]))];
}
