/**
 * Reads a log file and finds the end of its intact part.
 *
 * Records follow each other without gaps, and the first one that does not verify ends the intact part. The rest is
 * searched byte by byte for valid records, only to learn which sequence numbers they prove durable. The caller then
 * tells a torn tail (no later record proves that the bad one was synced) from corruption (one does).
 */
import { type Disk, DiskError } from "../../ports/disk.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { CorruptionError } from "../../base/errors.ts";
import {
  decodeLogHeader,
  recordAt,
  LOG_HEADER_BYTES,
  RECORD_HEADER_BYTES,
  RECORD_TYPES,
  type LogHeader,
  type LogRecord,
} from "./log-format.ts";

export interface LogScan {
  readonly name: string;
  readonly bytes: Uint8Array;
  /** The header, or the reason why there is none. */
  readonly header: LogHeader | string;
  readonly records: readonly LogRecord[];
  /** `records` and the valid records after the corruption, for callers that salvage. */
  readonly allRecords: readonly LogRecord[];
  /** Where the sound part ends; `bytes.length` when all of it is sound. */
  readonly soundEnd: number;
  /** Where the zeros at the end of the file begin, and at least `soundEnd`: a segment in use has prepared zeros. */
  readonly writtenEnd: number;
  /** Highest sequence that any record, before or after the corruption, proves to have been synced; -1 for none. */
  readonly provenSequence: number;
  /** The writer closed the file cleanly. */
  readonly isClosed: boolean;
}

/** Reads the whole file; at most one segment at a time is in memory. EIO is a `CorruptionError`. */
export function readWholeFile(disk: Disk, name: string): Uint8Array {
  const file = disk.open(name, "read");
  try {
    const bytes = new Uint8Array(file.size());
    const count = file.read(bytes, 0);
    return count === bytes.length ? bytes : bytes.subarray(0, count);
  } catch (cause) {
    if (!(cause instanceof DiskError)) throw cause; // lack of memory is not corruption
    throw new CorruptionError(`Cannot read "${name}": the disk reports an error`, name, -1, cause);
  } finally {
    file.close();
  }
}

/** As `scanLog` of a whole file; one that the disk cannot read has no sound part. */
export function readLog(disk: Disk, name: string): LogScan {
  try {
    return scanLog(name, readWholeFile(disk, name));
  } catch (error) {
    if (error instanceof CorruptionError) return withoutHeader(name, EMPTY_BYTES, error.message);
    throw error;
  }
}

export function scanLog(name: string, bytes: Uint8Array): LogScan {
  const header = decodeLogHeader(bytes);
  if (typeof header === "string") return withoutHeader(name, bytes, header);
  const records: LogRecord[] = [];
  let soundEnd = LOG_HEADER_BYTES;
  for (;;) {
    const record = recordAt(bytes, soundEnd, header.salt);
    if (record === undefined) break;
    records.push(record);
    soundEnd = record.end;
  }
  const allRecords = [...records, ...searchRecords(bytes, soundEnd + 1, header.salt)];
  let { durableSequence: provenSequence } = header;
  for (const record of allRecords)
    provenSequence = Math.max(provenSequence, record.durableSequence);
  const isClosed = records.at(-1)?.type === RECORD_TYPES.close;
  const writtenEnd = Math.max(soundEnd, bytes.findLastIndex((byte) => byte !== 0) + 1);
  return {
    name,
    bytes,
    header,
    records,
    allRecords,
    soundEnd,
    writtenEnd,
    provenSequence,
    isClosed,
  };
}

function withoutHeader(name: string, bytes: Uint8Array, header: string): LogScan {
  const nothing = { records: [], allRecords: [], soundEnd: 0, provenSequence: -1, isClosed: false };
  return { name, bytes, header, writtenEnd: bytes.length, ...nothing };
}

/** Searches for records byte by byte. The salt is secret, so stored values cannot pose as records. */
function* searchRecords(bytes: Uint8Array, from: number, salt: number): Generator<LogRecord> {
  let offset = from;
  while (offset <= bytes.length - RECORD_HEADER_BYTES) {
    const record = recordAt(bytes, offset, salt);
    if (record !== undefined) yield record;
    offset = record === undefined ? offset + 1 : record.end;
  }
}
