/** The current commands take the files that the commands of each release have written: backups, tables and folders. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { chmodSync, cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { hutch, withDirectory, withNode } from "../harness/node-process.ts";
import { type BucketContents, contentsOf, lossesIn } from "./contents.ts";
import type { Made } from "./data-maker.ts";
import type { Operations } from "./operations.ts";
import { type KeyRead, readsOf, sendTo, unexpiredReads } from "./reads.ts";
import { RELEASES } from "./releases.ts";
import { withRestoredBackup } from "./restored.ts";
import { expectHigherTokens, expectKindsUsable, hasKinds } from "./usable.ts";

const releases = RELEASES.map((release) => ({ name: basename(release), release }));
const textOf = (...path: string[]): string => readFileSync(join(...path), "utf8");

describe.each(releases)("release $name", ({ release }) => {
  const jsonOf = <T>(name: string): T => JSON.parse(textOf(release, name)) as T;

  test("its tables are imported, and its backup restores every value with its type", () =>
    withRestoredBackup(release, async (node, run, directory) => {
      const { early, fencingTokens } = jsonOf<Required<Made>>("made.json");
      const isSaved = ({ bucket }: { bucket: string }): boolean => early.includes(bucket);
      writeFileSync(
        join(directory, "values.csv"),
        withoutExpiredRows(textOf(release, "backup/values.csv")),
      );
      await run("import", "table", "values.csv");
      await run("import", "exported", "backup/values.ndjson");
      const found = await contentsOf(async (path) => (await fetch(node.url + path)).text());
      const saved = jsonOf<BucketContents[]>("contents.json").filter(isSaved);
      expect(lossesIn(found, saved.map(asRestored))).toEqual([]);
      const expired = expiredKeysIn(saved.find(({ bucket }) => bucket === "values")!);
      for (const bucket of ["table", "exported"])
        expect(valuesIn(found, bucket, expired)).toEqual(valuesIn(found, "values", expired));

      if (!hasKinds(release)) return;
      const send = sendTo(node.url);
      const reads = jsonOf<KeyRead[]>("reads.json").filter(isSaved);
      expect(await readsOf(send, reads)).toEqual(unexpiredReads(reads, Date.now()));
      await expectKindsUsable(send);
      await expectHigherTokens(send, fencingTokens);
    }));

  if (!existsSync(join(release, "operations.json"))) return;
  const { points } = jsonOf<Operations>("operations.json");

  if (points !== undefined)
    test("a backup of one bucket and each point of a chain are restored", () =>
      withDirectory((directory) =>
        withNode(async ({ url }) => {
          cpSync(join(release, "points"), directory, { recursive: true });
          const read = async (key: string) => {
            const response = await fetch(`${url}/v1/kv/${key}`);
            return response.ok ? response.text() : response.status;
          };
          const restored = async (...words: string[]) => {
            const args = ["snapshot", "restore", ...words, "--yes", "--url", url];
            const { exitCode, stderr } = await hutch(args, { directory });
            expect(exitCode, stderr).toBe(0);
            return Promise.all(["users/ann", "users/bob", "orders/1"].map(read));
          };
          const between = new Date(points.betweenMs).toISOString();
          expect(await restored("part")).toEqual(["full", "full", 404]);
          expect(await restored("chain", "--at", between)).toEqual(["first", "full", "full"]);
          expect(await restored("chain", "--exact")).toEqual(["second", 404, "full"]);
          if (points.groupedKey !== undefined) expect(await read(points.groupedKey)).toBe("second");
        }),
      ));

  test("hutch init adds a machine to its folders, and keeps their secrets", () =>
    withDirectory(async (directory) => {
      const original = join(release, "deploy");
      cpSync(original, directory, { recursive: true });
      // The archive keeps no such modes.
      for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true }))
        chmodSync(join(entry.parentPath, entry.name), entry.isFile() ? 0o600 : 0o700);
      const { exitCode, stderr } = await hutch(["init", directory, "--add", "d=192.0.2.4"]);
      expect(exitCode, stderr).toBe(0);
      for (const file of ["operator/ca-key.pem", "operator/app.token", "a/cluster.keys"])
        expect(textOf(directory, file)).toBe(textOf(original, file));
      for (const file of ["cluster.keys", "ca.pem", "tokens.json"])
        expect(textOf(directory, "d", file)).toBe(textOf(original, "a", file));
      expect(textOf(directory, "d/hutch.toml")).toContain("192.0.2.1");
    }));
});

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
 * the keys of strong buckets get new versions, so they are compared by value. A TTL may have run out since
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
