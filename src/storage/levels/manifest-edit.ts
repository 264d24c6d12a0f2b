/**
 * One change of the store's file set, as the manifest records it (drawn in FORMATS.md).
 *
 * An edit is a sequence of fields, each a tag byte and its content; an unknown tag is an unknown format and refuses the
 * file.
 */
import { ByteReader, DecodeError } from "../../base/encoding/byte-reader.ts";
import type { ByteWriter } from "../../base/encoding/byte-writer.ts";
import {
  between,
  bytes,
  type Field,
  struct,
  u32,
  varint,
} from "../../base/encoding/message-table.ts";
import type { BlobUse } from "../blobs/blob.ts";
import { fileName } from "../file-names.ts";
import { TABLE_FORMAT_VERSION } from "../table/footer.ts";
import type { TableMetadata } from "../table/table-metadata.ts";
import {
  EMPTY_LEVELS,
  LEVEL_COUNT,
  applyLevelsEdit,
  type Levels,
  type LevelsEdit,
  movedBy,
} from "./levels.ts";
import type { LostRange } from "./lost-ranges.ts";

export interface ManifestEdit extends LevelsEdit {
  readonly nextFileId?: number;
  /** Everything up to here is in tables. */
  readonly flushedSequence?: number;
  /** Everything up to here had been synced to the log, or is in tables. */
  readonly durableSequence?: number;
  readonly addedWalIds?: readonly number[];
  /** Those of the added segments that have a blob. */
  readonly blobWalIds?: readonly number[];
  readonly removedWalIds?: readonly number[];
  readonly verified?: readonly VerifiedTable[];
  /** The latest content format that the store may hold. The first releases omit it for format 1. */
  readonly format?: number;
}

/**
 * The newest content format that this version can read. Every manifest records it, and a later one is refused.
 *
 *   2   records with pieces of CRDTs (`causality/parts.ts`)
 *   3   buckets for large values, which lie there in chunks
 *   4   tables that refer to blobs (`blobs/blob.ts`)
 *   6   grouped buckets; 5 is recorded by the tables themselves
 */
export const CONTENT_FORMAT = 6;

/** Every byte of the table's file was read back and is right. */
export interface VerifiedTable {
  readonly id: number;
  /** Unix ms. */
  readonly atMs: number;
}

export interface ManifestState {
  readonly levels: Levels;
  readonly nextFileId: number;
  readonly flushedSequence: number;
  /** The log must reach at least to here, or acknowledged writes are missing. */
  readonly durableSequence: number;
  /** Segments that hold writes which are not in tables, ascending. */
  readonly walIds: readonly number[];
  /** Those of them that have a blob of the same number (`blobs/log-blob.ts`). */
  readonly blobWalIds: readonly number[];
  /** Unix ms by table id; a table that is not in it was never read back as a whole. */
  readonly verifiedMs: ReadonlyMap<number, number>;
}

export const EMPTY_STATE: ManifestState = {
  levels: EMPTY_LEVELS,
  nextFileId: 1,
  flushedSequence: 0,
  durableSequence: 0,
  walIds: [],
  blobWalIds: [],
  verifiedMs: new Map(),
};

export function applyEdit(state: ManifestState, edit: ManifestEdit): ManifestState {
  const removed = new Set(edit.removedWalIds ?? []);
  const walIds = [...state.walIds.filter((id) => !removed.has(id)), ...(edit.addedWalIds ?? [])];
  return {
    verifiedMs: verifiedAfter(state.verifiedMs, edit),
    levels: applyLevelsEdit(state.levels, edit),
    nextFileId: Math.max(state.nextFileId, edit.nextFileId ?? 0),
    flushedSequence: Math.max(state.flushedSequence, edit.flushedSequence ?? 0),
    durableSequence: Math.max(state.durableSequence, edit.durableSequence ?? 0),
    walIds: walIds.sort((a, b) => a - b),
    blobWalIds: [...state.blobWalIds.filter((id) => !removed.has(id)), ...(edit.blobWalIds ?? [])],
  };
}

function verifiedAfter(
  before: ReadonlyMap<number, number>,
  edit: ManifestEdit,
): ReadonlyMap<number, number> {
  const { verified = [] } = edit;
  const moved = movedBy(edit);
  const removed = (edit.removed ?? []).filter((id) => !moved.has(id));
  if (verified.length === 0 && !removed.some((id) => before.has(id))) return before;
  const after = new Map(before);
  for (const { id, atMs } of verified) after.set(id, atMs);
  for (const id of removed) after.delete(id);
  return after;
}

/** Names of all tables, and of the blobs that they refer to. */
export function dataFilesOf({ levels }: ManifestState): string[] {
  const tables = levels.tables.flat();
  const blobIds = new Set(tables.flatMap(({ blobs }) => blobs.map(({ id }) => id)));
  return [
    ...tables.map(({ id }) => fileName("table", id)),
    ...[...blobIds].map((id) => fileName("blob", id)),
  ];
}

/** The edit that turns `EMPTY_STATE` into `state`. */
export function snapshotEdit(state: ManifestState): ManifestEdit {
  return {
    added: state.levels.tables.flatMap((tables, level) =>
      tables.map((table) => ({ level, table })),
    ),
    lostRanges: state.levels.lostRanges,
    nextFileId: state.nextFileId,
    flushedSequence: state.flushedSequence,
    durableSequence: state.durableSequence,
    addedWalIds: state.walIds,
    blobWalIds: state.blobWalIds,
    // The scrub may have dated a table just after a compaction had removed it.
    verified: state.levels.tables.flat().flatMap(({ id }) => {
      const atMs = state.verifiedMs.get(id);
      return atMs === undefined ? [] : [{ id, atMs }];
    }),
    format: CONTENT_FORMAT,
  };
}

/** Frozen. */
const TAGS = {
  added: 1,
  removed: 2,
  nextFileId: 3,
  flushedSequence: 4,
  addedWal: 5,
  removedWal: 6,
  lostRange: 7,
  durableSequence: 8,
  healed: 9,
  verified: 10,
  format: 11,
  blob: 12,
  tableVersion: 13,
  blobWal: 14,
} as const;

/** A copy, so that the bytes of the manifest can be freed. */
const key: Field<Uint8Array> = { ...bytes, read: (reader) => reader.view().slice() };
const LEVEL = between(varint, 0, LEVEL_COUNT - 1, "level");
const TABLE_VERSION = between(varint, 2, TABLE_FORMAT_VERSION, "table version");
const TABLE = struct<Omit<TableMetadata, "version" | "blobs">>({
  id: varint,
  fileBytes: varint,
  entryCount: varint,
  deletionCount: varint,
  smallestKey: key,
  largestKey: key,
  smallestSequence: varint,
  largestSequence: varint,
  checksum: u32,
});
const BLOB = struct<BlobUse>({ id: varint, bytes: varint });
const RANGE = struct<LostRange>({ sequenceMax: varint, start: key, end: key });
const VERIFIED = struct<VerifiedTable>({ id: varint, atMs: varint });

export function encodeEdit(writer: ByteWriter, edit: ManifestEdit): void {
  const put = <Item>(tag: number, field: Field<Item>, items: readonly Item[] = []): void => {
    for (const item of items) {
      writer.u8(tag);
      field.write(writer, item);
    }
  };
  for (const { level, table } of edit.added ?? []) {
    put(TAGS.added, LEVEL, [level]);
    TABLE.write(writer, table);
    put(TAGS.blob, BLOB, table.blobs);
    if (table.version > 1) put(TAGS.tableVersion, TABLE_VERSION, [table.version]);
  }
  put(TAGS.removed, varint, edit.removed);
  if (edit.nextFileId !== undefined) put(TAGS.nextFileId, varint, [edit.nextFileId]);
  if (edit.flushedSequence !== undefined) put(TAGS.flushedSequence, varint, [edit.flushedSequence]);
  if (edit.durableSequence !== undefined) put(TAGS.durableSequence, varint, [edit.durableSequence]);
  put(TAGS.addedWal, varint, edit.addedWalIds);
  put(TAGS.blobWal, varint, edit.blobWalIds);
  put(TAGS.removedWal, varint, edit.removedWalIds);
  put(TAGS.healed, RANGE, edit.healed);
  put(TAGS.lostRange, RANGE, edit.lostRanges);
  put(TAGS.verified, VERIFIED, edit.verified);
  const { format = 1 } = edit;
  if (format > 1) put(TAGS.format, varint, [format]);
}

interface DecodedTable extends TableMetadata {
  version: number;
  readonly blobs: BlobUse[];
}

/** The edit has a field or a version that only a later program writes. */
export class LaterEditError extends DecodeError {}

/** Throws `DecodeError` unless `content[start, end)` is exactly one edit. */
export function decodeEdit(content: Uint8Array, start: number, end: number): ManifestEdit {
  const reader = new ByteReader(content, start, end);
  const edit = {
    added: [] as { level: number; table: DecodedTable }[],
    removed: [] as number[],
    addedWalIds: [] as number[],
    blobWalIds: [] as number[],
    removedWalIds: [] as number[],
    lostRanges: [] as LostRange[],
    healed: [] as LostRange[],
    verified: [] as VerifiedTable[],
    nextFileId: 0,
    flushedSequence: 0,
    durableSequence: 0,
    format: 1,
  };
  while (reader.remaining > 0) {
    const tag = reader.u8();
    if (tag === TAGS.added)
      edit.added.push({
        level: LEVEL.read(reader),
        table: { ...TABLE.read(reader), version: 1, blobs: [] },
      });
    else if (tag === TAGS.blob) lastOf(edit.added).blobs.push(BLOB.read(reader));
    else if (tag === TAGS.tableVersion)
      lastOf(edit.added).version = readVersion(reader, "a table of version", TABLE_FORMAT_VERSION);
    else if (tag === TAGS.removed) edit.removed.push(reader.varint());
    else if (tag === TAGS.nextFileId) edit.nextFileId = reader.varint();
    else if (tag === TAGS.flushedSequence) edit.flushedSequence = reader.varint();
    else if (tag === TAGS.durableSequence) edit.durableSequence = reader.varint();
    else if (tag === TAGS.addedWal) edit.addedWalIds.push(reader.varint());
    else if (tag === TAGS.blobWal) edit.blobWalIds.push(reader.varint());
    else if (tag === TAGS.removedWal) edit.removedWalIds.push(reader.varint());
    else if (tag === TAGS.lostRange) edit.lostRanges.push(RANGE.read(reader));
    else if (tag === TAGS.healed) edit.healed.push(RANGE.read(reader));
    else if (tag === TAGS.verified) edit.verified.push(VERIFIED.read(reader));
    else if (tag === TAGS.format)
      edit.format = readVersion(reader, "content of format", CONTENT_FORMAT);
    else throw new LaterEditError(`Cannot read manifest edit: unknown field ${tag}`);
  }
  return edit;
}

/** Version 1 is the default, and is never written. */
function readVersion(reader: ByteReader, what: string, newest: number): number {
  const version = reader.varint();
  if (version >= 2 && version <= newest) return version;
  const message = `Cannot read manifest edit: ${what} ${version}, this program knows ${newest}`;
  throw version > newest ? new LaterEditError(message) : new DecodeError(message);
}

/** Blob uses and the version belong to the table right before them. */
function lastOf(added: readonly { readonly table: DecodedTable }[]): DecodedTable {
  const last = added.at(-1);
  if (last === undefined) throw new DecodeError("Cannot read manifest edit: a field of no table");
  return last.table;
}
