/**
 * The encoding of a client's write that is forwarded to its coordinator. It carries the whole parsed request.
 *
 *   flags u8          bit 0 delete · bit 1 sloppy · bits 2-3 expiry kind · bits 4-5 condition kind ·
 *                     bit 6 condition "*" · bit 7 patch; bits 0 and 7 together are a touch
 *   consistency       level u8 | n r w pr pw dw as varints
 *   timeoutMs varint
 *   expiry            varint ms, only for `after` and `at`
 *   value bytes | content type | content encoding | context | idempotency key | session          texts
 *   metadata          count varint, then name and value texts
 *   condition         count varint and texts, only for a list of ETags
 */
import { type ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { readMetadata, writeMetadata } from "../../causality/payload.ts";
import type { Consistency } from "../../quorum/consistency.ts";
import {
  type Condition,
  DEFAULT_EXPIRY,
  type Expiry,
  NO_CONDITION,
  type WriteDraft,
  type WriteRequest,
  emptyWrite,
} from "../../quorum/operation.ts";
import {
  choiceAt,
  readChoice,
  readCount,
  readFlags,
  readText,
  writeChoice,
  writeText,
  writeWhole,
  RepeatedText,
} from "../../base/encoding/message-fields.ts";

/** The limit for one condition. The REST API's limit of 16 KiB of headers applies long before it. */
const ETAGS_MAX = 4096;

/** Frozen: indexes are on the wire; append only. */
const LEVELS: readonly Consistency["level"][] = ["", "ONE", "QUORUM", "ALL", "STRONG"];
const EXPIRIES: readonly Expiry["kind"][] = ["default", "after", "at", "keep"];
const CONDITIONS: readonly Condition["kind"][] = ["none", "if-match", "if-none-match", "command"];

const IS_DELETE = 1;
const IS_SLOPPY = 1 << 1;
const EXPIRY_SHIFT = 2;
const CONDITION_SHIFT = 4;
const IS_ANY_ETAG = 1 << 6;
const IS_PATCH = 1 << 7;
const KNOWN_FLAGS = 0b1111_1111;

const CONTENT_TYPE = new RepeatedText();

export function encodeWriteRequest(writer: ByteWriter, request: WriteRequest): void {
  writer.u8(flagsOf(request));
  writeConsistency(writer, request.consistency);
  writeWhole(writer, request.timeoutMs);
  writeExpiry(writer, request.expiry);
  writer.bytes(request.value);
  writeText(writer, request.contentType);
  writeText(writer, request.contentEncoding);
  writeText(writer, request.context);
  writeText(writer, request.idempotencyKey);
  writeText(writer, request.session);
  writeMetadata(writer, request.meta);
  writeEtags(writer, request.condition);
}

function flagsOf({ kind, consistency, expiry, condition }: WriteRequest): number {
  return (
    (kind === "delete" || kind === "touch" ? IS_DELETE : 0) |
    (kind === "patch" || kind === "touch" ? IS_PATCH : 0) |
    (consistency.isSloppy ? IS_SLOPPY : 0) |
    (EXPIRIES.indexOf(expiry.kind) << EXPIRY_SHIFT) |
    (CONDITIONS.indexOf(condition.kind) << CONDITION_SHIFT) |
    ("etags" in condition && condition.etags === "*" ? IS_ANY_ETAG : 0)
  );
}

function writeConsistency(writer: ByteWriter, consistency: Consistency): void {
  const { level } = consistency;
  // The node that received the write handles the other clusters. For the coordinator, the level is a strict quorum.
  writeChoice(writer, LEVELS, level === "EACH_QUORUM" ? "QUORUM" : level);
  writer.varint(consistency.n);
  writer.varint(consistency.r);
  writer.varint(consistency.w);
  writer.varint(consistency.pr);
  writer.varint(consistency.pw);
  writer.varint(consistency.dw);
}

function writeExpiry(writer: ByteWriter, expiry: Expiry): void {
  if (expiry.kind === "after") writeWhole(writer, expiry.ttlMs);
  else if (expiry.kind === "at") writeWhole(writer, expiry.wallMs);
}

function writeEtags(writer: ByteWriter, condition: Condition): void {
  if (!("etags" in condition) || condition.etags === "*") return;
  writer.varint(condition.etags.length);
  for (const etag of condition.etags) writeText(writer, etag);
}

export function decodeWriteRequest(reader: ByteReader): WriteDraft {
  const flags = readFlags(reader, KNOWN_FLAGS);
  const consistency = readConsistency(reader, (flags & IS_SLOPPY) !== 0);
  const request = emptyWrite(kindOf(flags), consistency, reader.varint());
  request.expiry = readExpiry(reader, (flags >>> EXPIRY_SHIFT) & 0b11);
  if (request.kind === "touch" && request.expiry.kind !== "after")
    throw new DecodeError("Cannot read write: it is a touch without a TTL");
  request.value = reader.view();
  request.contentType = CONTENT_TYPE.read(reader);
  request.contentEncoding = readText(reader);
  request.context = readText(reader);
  request.idempotencyKey = readText(reader);
  request.session = readText(reader);
  request.meta = readMetadata(reader);
  request.condition = readCondition(reader, flags);
  return request;
}

function kindOf(flags: number): WriteRequest["kind"] {
  if ((flags & IS_PATCH) === 0) return (flags & IS_DELETE) === 0 ? "put" : "delete";
  return (flags & IS_DELETE) === 0 ? "patch" : "touch";
}

function readConsistency(reader: ByteReader, isSloppy: boolean): Consistency {
  const level = readChoice(reader, LEVELS, "consistency level");
  const n = reader.varint();
  const r = reader.varint();
  const w = reader.varint();
  const pr = reader.varint();
  const pw = reader.varint();
  const dw = reader.varint();
  if (r < 1 || r > n || w < 1 || w > n || pr > r || pw > w || dw > w)
    throw new DecodeError(`Cannot read consistency: its counts contradict each other`);
  return { n, r, w, pr, pw, dw, isSloppy, level };
}

function readExpiry(reader: ByteReader, code: number): Expiry {
  const kind = choiceAt(EXPIRIES, code, "expiry");
  switch (kind) {
    case "default":
      return DEFAULT_EXPIRY;
    case "after":
      return { kind, ttlMs: reader.varint() };
    case "at":
      return { kind, wallMs: reader.varint() };
    case "keep":
      return { kind };
  }
}

function readCondition(reader: ByteReader, flags: number): Condition {
  const kind = choiceAt(CONDITIONS, (flags >>> CONDITION_SHIFT) & 0b11, "condition");
  const isAny = (flags & IS_ANY_ETAG) !== 0;
  if (kind === "if-match" || kind === "if-none-match")
    return { kind, etags: isAny ? "*" : readEtags(reader) };
  if (isAny) throw new DecodeError("Cannot read condition: any ETag of none");
  return kind === "none" ? NO_CONDITION : { kind };
}

function readEtags(reader: ByteReader): string[] {
  const count = readCount(reader, ETAGS_MAX, 1);
  const etags: string[] = [];
  for (let i = 0; i < count; i++) etags.push(readText(reader));
  return etags;
}
