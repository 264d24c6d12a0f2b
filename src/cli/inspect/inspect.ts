/** `hutch inspect wal|sstable|manifest FILE`: shows the contents of a data file, and whether it is intact. */
import { statSync } from "node:fs";
import { basename, dirname, resolve } from "node:path";
import "../../bun/native-kernels.ts";
import { messageOf } from "../../base/errors.ts";
import { BunDisk } from "../../bun/disk/disk.ts";
import { EXIT } from "../console/exit-codes.ts";
import { print } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import { hex, utf8Text } from "../../base/bytes.ts";
import type { Disk } from "../../ports/disk.ts";
import {
  type ManifestState,
  EMPTY_STATE,
  applyEdit,
  decodeEdit,
} from "../../storage/levels/manifest-edit.ts";
import {
  type LogKind,
  type LogRecord,
  LOG_KINDS,
  RECORD_TYPES,
} from "../../storage/log/log-format.ts";
import { fileName } from "../../storage/file-names.ts";
import { type LogScan, readWholeFile, scanLog } from "../../storage/log/log-scan.ts";
import { readU32 } from "../../base/encoding/byte-reader.ts";
import type { BlockIndex } from "../../storage/table/block-index.ts";
import { UNCOMPRESSED } from "../../storage/table/compression.ts";
import {
  bloomOffset,
  directoryOffset,
  summariesBytes,
  summariesOffset,
  type Footer,
  propertiesOffset,
} from "../../storage/table/footer.ts";
import { TRAILER_BYTES } from "../../storage/table/section.ts";
import { TableFile } from "../../storage/table/table-file.ts";
import type { Options } from "../console/option-values.ts";

const INSPECTORS = {
  wal: (disk: BunDisk, name: string) => inspectLog(disk, name, "wal"),
  manifest: (disk: BunDisk, name: string) => inspectLog(disk, name, "manifest"),
  sstable: inspectTable,
} as const;

export function inspectFile(kind: keyof typeof INSPECTORS, file: string, options: Options): void {
  const path = resolve(file);
  // Before the disk is opened: that would make a directory that is not there.
  withReason("usage", `Cannot inspect "${file}"`, () => statSync(path));
  const lines = INSPECTORS[kind](new BunDisk(dirname(path)), basename(path));
  const isSound = !lines.some(saysDamaged);
  if (options["json"] === true) print(JSON.stringify({ kind, file, isSound, lines }, null, 2));
  else lines.forEach((line) => print(line));
  if (!isSound) process.exitCode = EXIT.io;
}

/** Keys are quoted, and may contain any text. */
function saysDamaged(line: string): boolean {
  return /damaged:/i.test(line.replaceAll(/"(?:[^"\\]|\\.)*"/g, ""));
}

/** Records listed one by one; a segment of small writes has hundreds of thousands. */
const RECORDS_SHOWN_MAX = 50;

/** The description of the write-ahead log at `path`; damage is a line of it. */
function inspectLog(disk: Disk, path: string, kind: LogKind): string[] {
  const scan = scanLog(path, readWholeFile(disk, path));
  const { header } = scan;
  if (typeof header === "string") return [`${kind} ${path}`, `  DAMAGED: ${header}`];
  return [
    `${kind} ${path}`,
    ...(header.kind === LOG_KINDS[kind] ? [] : [`  DAMAGED: not a ${kind}, kind ${header.kind}`]),
    `  id ${header.fileId}, format ${header.format}, ${scan.bytes.length} bytes`,
    `  cluster ${hex(header.clusterId)}, node ${hex(header.nodeId)}`,
    `  starts at sequence ${header.startSequence}, durable up to ${header.durableSequence} by then`,
    ...soundnessLines(scan, kind),
    ...(kind === "manifest" ? stateLines(scan) : []),
    ...recordLines(scan),
  ];
}

/** A torn tail is what a power loss leaves and loses nothing; a record proven durable behind it makes it damage. */
function soundnessLines(scan: LogScan, kind: LogKind): string[] {
  const records = `${scan.records.length} records in [0, ${scan.soundEnd})`;
  if (scan.soundEnd === scan.bytes.length)
    return [`  ${records}, all sound, ${scan.isClosed ? "closed in order" : "not closed"}`];
  if (kind === "wal" && scan.soundEnd === scan.writtenEnd)
    return [
      `  ${records}, all sound, then ${scan.bytes.length - scan.soundEnd} zeros, as prepared for later records`,
    ];
  const lastSequence = scan.records.at(-1)?.sequence ?? 0;
  const rest = scan.bytes.length - scan.soundEnd;
  const verdict =
    scan.provenSequence > lastSequence
      ? `DAMAGED: records up to sequence ${scan.provenSequence} had been synced`
      : "a torn tail, as a power loss leaves it: nothing in it was acknowledged";
  return [`  ${records}`, `  ${rest} bytes from ${scan.soundEnd} do not verify: ${verdict}`];
}

function stateLines(scan: LogScan): string[] {
  let state: ManifestState = EMPTY_STATE;
  for (const record of scan.records) {
    try {
      state = applyEdit(state, decodeEdit(scan.bytes, record.payloadStart, record.end));
    } catch (thrown) {
      return [`  DAMAGED: edit ${record.sequence}: ${messageOf(thrown)}`];
    }
  }
  const lost = state.levels.lostRanges.length;
  const levels = state.levels.tables.flatMap((tables, level) =>
    tables.length === 0 ? [] : [`  level ${level}: tables ${tables.map(({ id }) => id).join(" ")}`],
  );
  return [
    `  next file ${state.nextFileId}, everything up to sequence ${state.flushedSequence} is in tables`,
    `  log segments ${state.walIds.join(" ") || "none"}`,
    ...state.blobWalIds.map((id) => `  log segment ${id} has values in ${fileName("blob", id)}`),
    ...levels,
    ...(lost === 0 ? [] : [`  lost ranges ${lost}`]),
  ];
}

function recordLines({ records }: LogScan): string[] {
  const shown = records.slice(-RECORDS_SHOWN_MAX);
  const hidden = records.length - shown.length;
  return [
    ...(hidden === 0 ? [] : [`  ${hidden} records before these`]),
    ...shown.map((record) => `  ${recordText(record)}`),
  ];
}

function recordText(record: LogRecord): string {
  const type =
    Object.entries(RECORD_TYPES).find(([, value]) => value === record.type)?.[0] ?? "unknown";
  const bytes = record.end - record.payloadStart;
  return `${type} at sequence ${record.sequence}, ${bytes} bytes, durable up to ${record.durableSequence} by then`;
}

const KEY_TEXT_LENGTH_MAX = 64;

/** The description of the SSTable at `path`; damage is a line of it. */
export function inspectTable(disk: Disk, path: string): string[] {
  let tableFile: TableFile;
  try {
    tableFile = TableFile.openPath(disk, path, -1);
  } catch (thrown) {
    return [`table ${path}`, `  damaged: ${messageOf(thrown)}`];
  }
  try {
    return [
      `table ${path}`,
      ...footerLines(tableFile.footer),
      ...lines("bloom filter", () => [
        `  bloom filter ok: ${tableFile.readBloomFilter().length} bytes`,
      ]),
      ...lines("prefix filter", () => prefixFilterLines(tableFile)),
      ...lines("properties", () => propertyLines(tableFile)),
      ...lines("block summaries", () => summaryLines(tableFile)),
      ...lines("run directory", () => directoryLines(tableFile)),
      ...lines("index", () => blockLines(tableFile, tableFile.readIndex())),
    ];
  } finally {
    tableFile.close();
  }
}

/** Returns the output of `describe`, or a line that reports its failure. */
function lines(part: string, describe: () => string[]): string[] {
  try {
    return describe();
  } catch (thrown) {
    return [`  ${part} DAMAGED: ${messageOf(thrown)}`];
  }
}

function prefixFilterLines(tableFile: TableFile): string[] {
  const { offset, length } = tableFile.prefixFilterRange;
  if (length === 0) return [];
  tableFile.readPrefixFilter();
  return [`  prefix filter ok at ${offset} (${length})`];
}

function footerLines(footer: Footer): string[] {
  return [
    `  format version ${footer.version}`,
    `  id ${footer.tableId}, ${footer.fileBytes} bytes, checksum ${footer.checksum.toString(16).padStart(8, "0")}`,
    `  data blocks ${footer.blockCount} in [0, ${footer.indexOffset})`,
    `  index at ${footer.indexOffset} (${footer.indexBytes})`,
    `  bloom filter at ${bloomOffset(footer)} (${footer.bloomBytes})`,
    `  properties at ${propertiesOffset(footer)} (${footer.propertiesBytes})`,
    ...(footer.directoryBytes === 0
      ? []
      : [
          `  block summaries at ${summariesOffset(footer)} (${summariesBytes(footer)})`,
          `  run directory at ${directoryOffset(footer)} (${footer.directoryBytes})`,
        ]),
  ];
}

function propertyLines(tableFile: TableFile): string[] {
  const properties = tableFile.readProperties();
  return [
    `  origin ${properties.origin}, created ${properties.createdMs} ms after 1970`,
    `  entries ${properties.entryCount}, of them deletes ${properties.deletionCount}`,
    `  keys ${keyText(properties.smallestKey)} to ${keyText(properties.largestKey)}`,
    `  sequences ${properties.smallestSequence} to ${properties.largestSequence}`,
    `  block content ${properties.contentBytes} bytes before compression`,
    ...properties.blobs.map(
      ({ id, bytes }) => `  ${bytes} bytes of values in ${fileName("blob", id)}`,
    ),
  ];
}

function summaryLines(tableFile: TableFile): string[] {
  const bytes = summariesBytes(tableFile.footer);
  if (bytes === 0) return [];
  tableFile.readSection(summariesOffset(tableFile.footer), bytes);
  return ["  block summaries ok"];
}

function directoryLines(tableFile: TableFile): string[] {
  const directory = tableFile.readDirectory();
  if (directory === undefined) return [];
  const { runCount, dueMs } = directory;
  const due = dueMs === Infinity ? "nothing expires" : `first expiry ${dueMs} ms after 1970`;
  return [`  run directory ok: runs ${runCount}, ${due}`];
}

function blockLines(tableFile: TableFile, index: BlockIndex): string[] {
  return Array.from({ length: index.blockCount }, (_, at) => {
    const offset = index.blockOffset(at);
    const length = index.blockEnd(at) - offset;
    const place = `block ${at} at ${offset} (${length}) from ${keyText(index.separator(at))}`;
    return lines(place, () => [
      `  ${place}: ${sectionText(tableFile.readSection(offset, length))}`,
    ]);
  }).flat();
}

function sectionText(section: Uint8Array): string {
  if (section[section.length - TRAILER_BYTES] === UNCOMPRESSED) return "plain, ok";
  return `zstd of ${readU32(section, 0)} bytes, ok`;
}

/** Text where the key is printable, else hex; internal keys begin with two bytes of partition. */
function keyText(key: Uint8Array): string {
  const text = utf8Text(key);
  const isPrintable = text !== undefined && /^[\x20-\x7e]*$/.test(text);
  const full = isPrintable ? JSON.stringify(text) : `0x${hex(key)}`;
  if (full.length <= KEY_TEXT_LENGTH_MAX) return full;
  return `${full.slice(0, KEY_TEXT_LENGTH_MAX)}... (${key.length} bytes)`;
}
