/**
 * The wire protocol between two nodes: a handshake (the *hello*) each way, then *batches* of frames. All fixed widths
 * are little-endian.
 *
 *   hello   crc u32 | versions min u8, max u8 | purpose u8 | cluster id 16 | node id 8 | incarnation varint | cluster
 *           name text
 *   batch   version u8 | crc u32 | sentAt u32 | frame ...              the crc covers everything after it; sentAt:
 *                                                                      `link-age.ts`
 *
 *   request 1..126    kind u8 | bytes u32 | budgetMs u32 | id varint | body        bytes: the length after this field
 *                     body | trace (`peer-trace.ts`)                               only for a traced request
 *   request 127       as above, with the body: content bytes | kind u8 | body      `compressed-records.ts`
 *   reply   128..255  kind u8 | bytes u32 | id varint | body
 *
 * Up to the purpose, the hello is the same in all future versions, and a later version appends its fields at the end.
 * Batches use the highest version that both sides know. The length of a frame lets a node reply `not-implemented` to an
 * unknown kind of request.
 *
 * A frame is written once, directly into its queue (`peer-frames.ts`), and its budget is filled in when it is sent. The
 * reader verifies the checksum first, and each bound before it allocates. Any deviation from the format, including
 * trailing bytes, is a `DecodeError` and ends the link.
 */
import { assert } from "../../base/assert.ts";
import { pooledBytes } from "../../base/collections/byte-pool.ts";
import { ByteReader, DecodeError, readU32 } from "../../base/encoding/byte-reader.ts";
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import {
  type ValueOf,
  choice,
  node,
  raw,
  struct,
  text,
  u8,
  varint,
} from "../../base/encoding/message-table.ts";
import { crc32 } from "../../kernels/kernels.ts";
import { SEAL_TAG_BYTES } from "../../ports/cipher.ts";
import { HELLO_BYTES_MAX, MESSAGE_BYTES_MAX } from "../../ports/transport.ts";
import { type Compression, decompressValue } from "../../storage/store.ts";
import { PLAIN_BYTES_MAX, withRecord } from "./compressed-records.ts";
import { decodeReply, encodeReply, REPLY_CODES } from "./peer-codec-replies.ts";
import { decodeRequest, encodeRequest, REQUEST_CODES } from "./peer-codec-requests.ts";
import type { PeerReply, PeerRequest } from "./peer-messages.ts";
import { isTraceable, readTrace, TRACE_BYTES_MIN, traceOf, writeTrace } from "./peer-trace.ts";

export interface VersionRange {
  readonly min: number;
  readonly max: number;
}
/** Versions of batches that this build speaks. The oldest is that of the previous release (`cluster-version.ts`). */
export const VERSIONS = { min: 18, max: 19 } as const satisfies VersionRange;

export const CLUSTER_ID_BYTES = 16;
const CLUSTER_NAME_BYTES_MAX = 256;

/** The identity of the node at one end of a link, and the purpose of the link. */
const HELLO = struct({
  versions: struct({ min: u8, max: u8 }),
  /** A `knock` asks to join a cluster, and may request nothing else. Frozen: indexes are on the wire. */
  purpose: choice(["member", "knock"] as const, "purpose"),
  /** All zero for a node that has none yet. */
  clusterId: raw(CLUSTER_ID_BYTES),
  nodeId: node,
  incarnation: varint,
  clusterName: text(CLUSTER_NAME_BYTES_MAX),
});
export type Hello = ValueOf<typeof HELLO>;

export function encodeHello(hello: Hello): Uint8Array {
  assert(hello.clusterId.length === CLUSTER_ID_BYTES, "a cluster id has 16 bytes");
  const writer = new ByteWriter(64);
  writer.u32(0);
  HELLO.write(writer, hello);
  assert(writer.length <= HELLO_BYTES_MAX, "a hello is at most 4 KiB");
  writer.setU32(0, crc32(writer.view().subarray(4)));
  return writer.finish();
}

/** A hello of this version or a later one. Its views are on `bytes`. */
export function decodeHello(bytes: Uint8Array): Hello {
  const reader = new ByteReader(bytes);
  if (reader.u32() !== crc32(bytes.subarray(4)))
    throw new DecodeError("Cannot read hello: its checksum is wrong");
  const hello = HELLO.read(reader);
  const { min, max } = hello.versions;
  if (min === 0 || min > max) throw new DecodeError("Cannot read hello: its versions are no range");
  if (max <= VERSIONS.max) reader.expectEnd();
  return hello;
}

/** The version that both sides speak, or `undefined`. */
export function commonVersion(ours: VersionRange, theirs: VersionRange): number | undefined {
  const version = Math.min(ours.max, theirs.max);
  return version >= ours.min && version >= theirs.min ? version : undefined;
}

/** version u8, crc u32, sentAt u32 */
export const BATCH_HEAD_BYTES = 9;
/** The limit for a frame that is sent alone, also on an encrypted link. */
export const FRAME_BYTES_MAX = MESSAGE_BYTES_MAX - BATCH_HEAD_BYTES - SEAL_TAG_BYTES;
const CRC_OFFSET = 1;
const CRC_END = 5;
/** kind u8, bytes u32 */
const FRAME_HEAD_BYTES = 5;
/** Frozen: the kind of a frame whose request has its record compressed. */
const COMPRESSED_CODE = 127;
const BUDGET_MS_MAX = 0xffffffff;

/**
 * Appends a request frame without its budget, which `setBudget` fills in.
 *
 * @param content the compressed record, which `request` then lacks
 */
export function writeRequestFrame(
  writer: ByteWriter,
  id: number,
  request: PeerRequest,
  content?: Uint8Array,
): void {
  const code = REQUEST_CODES[request.kind];
  const start = beginFrame(writer, content === undefined ? code : COMPRESSED_CODE);
  writer.u32(0);
  writer.varint(id);
  if (content !== undefined) {
    writer.bytes(content);
    writer.u8(code);
  }
  encodeRequest(writer, request);
  const trace = traceOf(request);
  if (trace !== undefined) writeTrace(writer, trace);
  endFrame(writer, start);
}

/** Sets the budget of the request frame that starts at `start`: whole ms, at least 1. */
export function setBudget(writer: ByteWriter, start: number, budgetMs: number): void {
  const whole = Math.min(Math.max(1, Math.ceil(budgetMs)), BUDGET_MS_MAX);
  writer.setU32(start + FRAME_HEAD_BYTES, whole);
}

export function writeReplyFrame(writer: ByteWriter, id: number, reply: PeerReply): void {
  const start = beginFrame(writer, REPLY_CODES[reply.kind]);
  writer.varint(id);
  encodeReply(writer, reply);
  endFrame(writer, start);
}

function beginFrame(writer: ByteWriter, code: number): number {
  const start = writer.length;
  writer.u8(code);
  writer.u32(0);
  return start;
}

function endFrame(writer: ByteWriter, start: number): void {
  writer.setU32(start + 1, writer.length - start - FRAME_HEAD_BYTES);
}

/** An empty batch with capacity for `frameBytes`. */
export function beginBatch(frameBytes: number, version: number): ByteWriter {
  const batch = new ByteWriter(pooledBytes(BATCH_HEAD_BYTES + frameBytes));
  batch.u8(version);
  batch.u32(0);
  batch.u32(0);
  return batch;
}

/**
 * Finishes the batch and returns its bytes. The caller must not write to it afterwards.
 *
 * @param sentAtMs ms since the sender began to open the link, modulo 2^32
 */
export function sealBatch(batch: ByteWriter, sentAtMs = 0): Uint8Array {
  const bytes = batch.view();
  batch.setU32(CRC_END, Math.floor(sentAtMs) >>> 0);
  batch.setU32(CRC_OFFSET, crc32(bytes.subarray(CRC_END)));
  return bytes;
}

/**
 * Iterates over the frames of one message. `next` advances to a frame, and `readRequest` or `readReply` decodes its
 * body. A body that is not read is skipped.
 */
export class FrameReader {
  id = 0;
  isReply = false;
  /** The `sentAt` of the batch. */
  readonly sentAtMs: number;
  /** The remaining budget of a request, in ms. */
  budgetMs = 0;
  private code = 0;
  private plainBytesLeft = PLAIN_BYTES_MAX;
  private bodyEnd: number;
  private readonly reader: ByteReader;

  /** Checks version and checksum. */
  constructor(message: Uint8Array, version: number) {
    this.reader = new ByteReader(message);
    this.bodyEnd = BATCH_HEAD_BYTES;
    if (message.length < BATCH_HEAD_BYTES)
      throw new DecodeError(`Cannot read batch of ${message.length} bytes: too short`);
    if (message[0] !== version)
      throw new DecodeError(`Cannot read batch: version ${message[0]}, want ${version}`);
    if (readU32(message, CRC_OFFSET) !== crc32(message.subarray(CRC_END)))
      throw new DecodeError("Cannot read batch: its checksum is wrong");
    this.sentAtMs = readU32(message, CRC_END);
  }

  /** False at the end. */
  next(): boolean {
    const { reader } = this;
    reader.offset = this.bodyEnd;
    if (reader.remaining === 0) return false;
    this.code = reader.u8();
    const length = reader.u32();
    if (this.code === 0 || length > reader.remaining)
      throw new DecodeError(`Cannot read frame of ${length} bytes at ${reader.offset}`);
    this.bodyEnd = reader.offset + length;
    this.isReply = this.code >= 128;
    this.budgetMs = this.isReply ? 0 : reader.u32();
    this.id = reader.varint();
    if (reader.offset > this.bodyEnd) throw this.wrongLength();
    return true;
  }

  /** `undefined` for a kind that this version does not know, and for a compressed request without `compression`. */
  readRequest(compression?: Compression): PeerRequest | undefined {
    if (this.code !== COMPRESSED_CODE || compression === undefined) return this.readBody(this.code);
    const content = this.reader.view();
    const bare = this.readBody(this.reader.u8());
    if (bare === undefined) return undefined;
    const record = decompressValue(compression, content, this.plainBytesLeft);
    this.plainBytesLeft -= record.length;
    return withRecord(bare, record);
  }

  private readBody(code: number): PeerRequest | undefined {
    const request = decodeRequest(code, this.reader);
    if (request === undefined) return undefined;
    if (this.bodyEnd - this.reader.offset >= TRACE_BYTES_MIN && isTraceable(request))
      request.trace = readTrace(this.reader);
    this.expectBodyEnd();
    return request;
  }

  readReply(): PeerReply {
    const reply = decodeReply(this.code, this.reader);
    this.expectBodyEnd();
    return reply;
  }

  private expectBodyEnd(): void {
    if (this.reader.offset !== this.bodyEnd) throw this.wrongLength();
  }

  private wrongLength(): DecodeError {
    return new DecodeError(`Cannot read frame: it ends at ${this.bodyEnd}, its content does not`);
  }
}
