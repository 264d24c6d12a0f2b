/** The files of a backup, and what nodes say about the floors of buckets. */
import fc from "fast-check";
import { utf8 } from "../../src/base/bytes.ts";
import { parseFirstFormatKey } from "../../src/backup/format/first-format.ts";
import { encodeManifest, parseManifest } from "../../src/backup/format/manifest.ts";
import { keyOfLine } from "../../src/backup/transfer/export-lines.ts";
import { restoreQuestion } from "../../src/cli/backup/restore.ts";
import { encodePoint, parsePoint } from "../../src/backup/format/point-manifest.ts";
import { parseCheckpoint } from "../../src/backup/format/checkpoint.ts";
import { parseSavedLine } from "../../src/backup/format/saved-line.ts";
import { parseLineHead } from "../../src/backup/format/sorted-runs.ts";
import { parseTime } from "../../src/cli/console/time-option.ts";
import { DELETION_ENTRY } from "../../src/cluster/whole-buckets/deletion/deletion-table.ts";
import { FLOOR_ENTRY } from "../../src/cluster/local/buckets/bucket-floors.ts";
import {
  ALL_FLOORS,
  FLOOR_QUESTION,
  ONE_FLOOR,
} from "../../src/cluster/local/node/floor-exchange.ts";
import {
  IMPORTS_ANSWER,
  IMPORTS_QUESTION,
  IMPORT_MARK,
} from "../../src/cluster/local/node/import-marks.ts";
import {
  PAGE_MERGED,
  PAGE_QUESTION,
  PAGE_READ,
} from "../../src/cluster/keys/replicated/page-answers.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../src/quorum/operation.ts";
import { whole } from "./arbitrary-cluster.ts";
import { type Decoder, decoder, REFUSED } from "./decoder.ts";

const textOf = (input: Uint8Array): string => Buffer.from(input).toString("utf8");
const json = (value: unknown): Uint8Array => utf8(JSON.stringify(value));

const bucket = fc.constantFrom("demo", "users", "0.b_c-d");
const member = fc.constantFrom("0123456789abcdef", "f".repeat(16));
const names = fc.uniqueArray(bucket, { maxLength: 2 });
const file = { name: "demo.ndjson", bytes: 9, parts: 1, sha256: "0".repeat(64) };
const contentsOf = (name: string) => ({
  bucket: name,
  keys: 1,
  tombstones: 0,
  largeValues: 0,
  largeBytes: 0,
  file,
});
const at = "2026-11-22T02:00:00Z";
const marker = { marker: "AQ", lifetimeMs: 9, takenMs: 1 };
const floors = fc.record({ ownHlc: whole, foreignHlc: whole, baselineHlc: whole });

export const BACKUP_DECODERS: readonly Decoder[] = [
  decoder({
    name: "manifest of a backup",
    covers: ["backup/format/manifest.ts parseManifest"],
    valid: fc.tuple(names, fc.boolean()).map(([all, isFirstFormat]) => {
      const buckets = all.map((name) => ({ name, ...DEFAULT_BUCKET_PROPERTIES }));
      const first = { at, cluster: "hutch", buckets };
      const added = { startedAt: at, clusterId: "00", contents: all.map(contentsOf) };
      const scope = all.length === 1 && { only: all, chain: { id: "0a", ...marker } };
      return isFirstFormat ? json(first) : encodeManifest({ ...first, ...added, ...scope });
    }),
    decode: (input) => {
      const read = parseManifest(textOf(input));
      // They become parts of paths, and of a question in a terminal.
      if (!read.buckets.every(({ name }) => /^[\w.-]+$/.test(name)))
        throw new Error("a path leads away");
      if (/[\x00-\x1f\x7f]/.test(restoreQuestion(read))) throw new Error("the question is obeyed");
      return read;
    },
    refusals: ["data-corrupt", "data-refused"],
  }),
  decoder({
    name: "manifest of a recovery point",
    covers: ["backup/format/point-manifest.ts parsePoint"],
    valid: names.map((all) => {
      const links = { name: "b.json", chainId: "0a", parent: "a.json", level: 0 };
      return encodePoint({ ...links, ...marker, startedAt: at, at, contents: all.map(contentsOf) });
    }),
    decode: (input) => parsePoint(textOf(input)),
    refusals: ["data-corrupt", "data-refused"],
  }),
  decoder({
    name: "checkpoint of a backup",
    covers: ["backup/format/checkpoint.ts parseCheckpoint"],
    valid: names.map((all) =>
      json({
        clusterId: "00",
        startedMs: 1,
        savedMs: 2,
        done: all.map(contentsOf),
        current: { contents: contentsOf("next"), lastKey: "YQ", waiting: ["Yg"] },
      }),
    ),
    decode: (input) => parseCheckpoint(input) ?? REFUSED,
    refusals: [],
  }),
  decoder({
    name: "key of an exported line",
    covers: ["backup/transfer/export-lines.ts"],
    valid: fc.string({ minLength: 1 }).map((key) => json({ key, record: {} })),
    decode: (input) => keyOfLine(input),
    refusals: ["bad-json"],
  }),
  decoder({
    name: "line of a backup",
    covers: ["backup/format/saved-line.ts parseSavedLine"],
    valid: fc.string({ minLength: 1 }).map((key) => {
      const values = [
        { counter: 1, large: { size: 9 } },
        { counter: 2, deleted: true },
      ];
      return json({ key, record: { v: 1, entries: [{ values }] }, values: { files: [file] } });
    }),
    decode: (input) => parseSavedLine(input, 0),
    refusals: ["data-corrupt"],
  }),
  decoder({
    name: "key of a line of a backup",
    covers: ["backup/format/sorted-runs.ts parseLineHead"],
    valid: fc.string({ minLength: 1 }).map((key) => json({ key, record: {} })),
    decode: (input) => parseLineHead(Buffer.from(input)) ?? REFUSED,
    refusals: [],
  }),
  decoder({
    name: "time of a restore",
    covers: ["cli/console/time-option.ts parseTime"],
    valid: fc.constantFrom(at, "2026-11-22 02:00", "2026-11-22", "90m", "1h30m ago").map(utf8),
    decode: (input) => parseTime(textOf(input), Date.parse(at)) ?? REFUSED,
    refusals: [],
  }),
  decoder({
    name: "large value in the first format of backups",
    covers: ["backup/format/first-format.ts parseFirstFormatKey"],
    valid: fc
      .record({
        key: fc.string({ minLength: 1 }),
        values: fc.array(
          fc.record({ contentType: fc.string(), metadata: fc.constant({ a: "b" }) }),
        ),
      })
      .map(json),
    decode: (input) => parseFirstFormatKey(textOf(input)) ?? REFUSED,
    refusals: [],
  }),
  ...(
    [
      ["local/buckets/bucket-floors.ts FLOOR_ENTRY", FLOOR_ENTRY, floors],
      [
        "whole-buckets/deletion/deletion-table.ts DELETION_ENTRY",
        DELETION_ENTRY,
        fc.record({
          id: fc.string(),
          bucket,
          prefix: fc.uint8Array(),
          startHlc: fc.nat(),
          state: fc.constantFrom("running", "done", "failed", "cancelled", "waiting"),
          cursor: fc.uint8Array(),
          deletedCount: fc.nat(),
          keptCount: fc.nat(),
          failedCount: fc.nat(),
          failedSample: fc.array(fc.uint8Array(), { maxLength: 3 }),
          problem: fc.string(),
          wait: fc.option(
            fc.record({
              members: fc.array(member, { maxLength: 3 }),
              removedCount: fc.nat(),
              awaited: fc.array(fc.record({ id: member, name: fc.string() }), { maxLength: 2 }),
            }),
            { nil: undefined },
          ),
        }),
      ],
      ["keys/replicated/page-answers.ts PAGE_MERGED", PAGE_MERGED, fc.array(fc.boolean())],
      [
        "keys/replicated/page-answers.ts PAGE_READ",
        PAGE_READ,
        fc.array(fc.option(fc.record({ record: fc.uint8Array(), floors }), { nil: undefined })),
      ],
      [
        "keys/replicated/page-answers.ts PAGE_QUESTION",
        PAGE_QUESTION,
        fc.oneof(
          fc.record({ kind: fc.constant("read"), keys: fc.array(fc.uint8Array()) }),
          fc.record({
            kind: fc.constant("merge"),
            merges: fc.array(
              fc.record({
                internalKey: fc.uint8Array(),
                record: fc.uint8Array(),
                isVerified: fc.boolean(),
                isConditional: fc.boolean(),
              }),
            ),
          }),
        ),
      ],
      ["local/node/import-marks.ts IMPORT_MARK", IMPORT_MARK, fc.nat()],
      [
        "local/node/import-marks.ts IMPORTS_QUESTION",
        IMPORTS_QUESTION,
        fc.record({ bucket, untilHlc: fc.nat() }),
      ],
      [
        "local/node/import-marks.ts IMPORTS_ANSWER",
        IMPORTS_ANSWER,
        fc.record({ untilHlc: fc.nat(), forgottenHlc: fc.nat() }),
      ],
      ["local/node/floor-exchange.ts ONE_FLOOR", ONE_FLOOR, floors],
      [
        "local/node/floor-exchange.ts ALL_FLOORS",
        ALL_FLOORS,
        fc.array(fc.record({ bucket, floors }), { maxLength: 3 }),
      ],
      [
        "local/node/floor-exchange.ts FLOOR_QUESTION",
        FLOOR_QUESTION,
        fc.oneof(
          fc.record({ kind: fc.constant("one"), bucket, partition: fc.nat() }),
          fc.record({ kind: fc.constant("all") }),
          fc.record({ kind: fc.constant("raise"), bucket, floors }),
        ),
      ],
    ] as [
      string,
      { encode(value: any): Uint8Array; decode(bytes: Uint8Array): unknown },
      fc.Arbitrary<unknown>,
    ][]
  ).map(([name, message, valid]) =>
    decoder({
      name,
      covers: [`cluster/${name}`],
      valid: valid.map(message.encode),
      decode: message.decode,
      encode: message.encode,
      refusals: ["decode"],
    }),
  ),
];
