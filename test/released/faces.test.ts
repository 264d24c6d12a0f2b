/** Programs, scripts and people who use what a release has taught them go on with this version: it may answer more, and never less. */
import { describe, expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { WHY_NO_WALK } from "../support/walk.ts";
import { type Answer, answersOf, lossesOf, type Printed, printedBy, shapeOf } from "./answers.ts";
import { ReleasedCluster } from "./cluster.ts";
import { type BucketContents, contentsOf, lossesIn } from "./contents.ts";
import { type Names, namesIn } from "./names.ts";
import { RELEASES } from "./releases.ts";
import { withRestoredBackup } from "./restored.ts";

const releases = RELEASES.map((release) => ({ name: basename(release), release }));

describe.each(releases)("release $name", ({ release }) => {
  const textOf = (name: string): string => readFileSync(join(release, name), "utf8");

  testUnless(WHY_NO_WALK)("its program and its requests get what they got", async () => {
    const printed = JSON.parse(textOf("printed.json")) as Printed;
    const answers = JSON.parse(textOf("answers.json")) as Answer[];
    await ReleasedCluster.onCopyOf(release, ROOT, async (cluster) => {
      expect(lossesOf(await printedBy(cluster, textOf("program.ts")), printed)).toEqual([]);
      const found = await answersOf(cluster, textOf("requests.sh"));
      expect(answers.flatMap((was, index) => changesOf(found[index], was))).toEqual([]);
    });
  });

  test("its exports, commands and options are there", async () => {
    const was = JSON.parse(textOf("names.json")) as Names;
    const now = await namesIn(ROOT);
    for (const kind of ["exports", "commands"] as const)
      for (const [place, names] of Object.entries(was[kind]))
        expect([place, now[kind][place]]).toEqual([place, expect.arrayContaining([...names])]);
  });

  test("its backups and tables are taken", async () => {
    const contents = JSON.parse(textOf("contents.json")) as BucketContents[];
    const { early } = JSON.parse(textOf("made.json")) as { early: readonly string[] };
    await withRestoredBackup(release, async (node, run, directory) => {
      writeFileSync(join(directory, "values.csv"), withoutExpiredRows(textOf("backup/values.csv")));
      await run("import", "table", "values.csv");
      await run("import", "exported", "backup/values.ndjson");
      const found = await contentsOf(async (path) => (await fetch(node.url + path)).text());
      const saved = contents.filter(({ bucket }) => early.includes(bucket));
      expect(lossesIn(found, saved.map(asRestored))).toEqual([]);
      const expired = expiredKeysIn(saved.find(({ bucket }) => bucket === "values")!);
      for (const bucket of ["table", "exported"])
        expect(valuesIn(found, bucket, expired)).toEqual(valuesIn(found, "values", expired));
    });
  });
});

test("what is gone, or of another kind, is found; what is new is none of it", () => {
  const was = shapeOf({ a: 1, b: [{ c: "x" }, { d: null }], e: [] });
  expect(lossesOf(shapeOf({ a: 2, b: [{ c: "y", d: 1, f: 1 }], e: [1], g: 1 }), was)).toEqual([]);
  expect(lossesOf(shapeOf({ a: "1", b: [{ d: 1 }] }), was)).toEqual([
    '.a was "number", is "string"',
    ".b[].c is gone",
    ".e is gone",
  ]);
});

/** Statuses that say "this is not there": later it may be. */
const NOT_THERE = [405, 501];
/** A strong bucket refused this write, and now serves it at `STRONG`. */
const WEAK_WRITE = "curl $U/v1/kv/seats/12a -X PUT -d bob -H 'X-Consistency: ONE'";

function changesOf(now: Answer | undefined, was: Answer): string[] {
  if (was.request === WEAK_WRITE && now?.status === 204) return [];
  if (now !== undefined && now.status !== was.status && NOT_THERE.includes(was.status)) return [];
  if (now?.status !== was.status) return [`${was.request}: was ${was.status}, is ${now?.status}`];
  const headers = was.headers.filter((name) => !now.headers.includes(name));
  const lost = [...headers.map((name) => `header ${name}`), ...lossesOf(now.body, was.body)];
  return lost.map((what) => `${was.request}: ${what}`);
}

interface ExportedValue {
  readonly value?: string;
  readonly valueB64?: string;
  readonly large?: object;
  readonly expiresAtMs?: number;
}

const exportedValues = (record: object): ExportedValue[] =>
  (record as { entries: { values: ExportedValue[] }[] }).entries.flatMap(({ values }) => values);

/**
 * Returns the part of a bucket that a restore has to reproduce exactly. A restored bucket has no links. Large values and
 * the keys of strong buckets get new versions, so `kinds.test.ts` compares them by value. A TTL may have run out since
 * the release.
 */
function asRestored({ bucket, properties, keys }: BucketContents): BucketContents {
  const keepsVersion = ({ large, expiresAtMs = Infinity }: ExportedValue): boolean =>
    large === undefined && expiresAtMs > Date.now();
  return {
    bucket,
    properties: "links" in properties ? { ...properties, links: [] } : properties,
    keys: properties["strong"]
      ? []
      : keys.filter(({ record }) => exportedValues(record).every(keepsVersion)),
  };
}

/** An import refuses a row whose expiry has passed. */
function withoutExpiredRows(table: string): string {
  const hasExpired = (row: string): boolean => {
    const [expiresAt] = /\d{4}-\d\d-\d\dT[\d:.]+Z/.exec(row) ?? [];
    return expiresAt !== undefined && Date.parse(expiresAt) <= Date.now();
  };
  return table
    .split("\n")
    .filter((row) => !hasExpired(row))
    .join("\n");
}

function expiredKeysIn({ keys }: BucketContents): unknown[] {
  const hasExpired = ({ expiresAtMs = Infinity }: ExportedValue): boolean =>
    expiresAtMs <= Date.now();
  return keys.filter(({ record }) => exportedValues(record).some(hasExpired)).map(({ key }) => key);
}

/** Keys and values, without what a table does not have. */
function valuesIn(
  contents: readonly BucketContents[],
  bucket: string,
  skipped: readonly unknown[],
): unknown[] {
  const { keys } = contents.find((one) => one.bucket === bucket)!;
  const compared = keys.filter(({ key }) => !skipped.includes(key));
  return compared.map(({ key, record }) => {
    const [only] = exportedValues(record);
    return [key, only!.value, only!.valueB64];
  });
}
