/** The matrix has a row for each kind and a column for each interface that the source has, and the manual shows it. */
// Needs real time.
import { expect, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import manifest from "../../../package.json";
import { ROUTES } from "../../../src/http/routes.ts";
import { BUCKET_KINDS, kindOf } from "../../../src/quorum/bucket-kind.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../src/quorum/operation.ts";
import { ROOT, pageText } from "../../harness/pages.ts";
import { BUCKETS, BUCKET_NAMES, TUNING } from "./buckets.ts";
import { CELLS, outcomeAt } from "./cells.ts";
import { DIFFERENCES, differenceAt } from "./differences.ts";
import { rest } from "./http-interfaces.ts";
import { type Interface, refusal } from "./interface.ts";
import { INTERFACES, INTERFACE_NAMES } from "./interfaces.ts";
import { PAGE, withTables } from "./page.ts";
import { Site } from "./site.ts";

const SOURCE = {
  kinds: Object.keys(BUCKET_KINDS),
  properties: Object.keys(DEFAULT_BUCKET_PROPERTIES),
  routes: ROUTES.map(({ path }) => path),
  exports: Object.keys(manifest.exports),
  adapters: readdirSync(join(ROOT, "src/adapters")).map((name) => name.replace(".ts", "")),
};

/** Routes and exports that give no client access to keys. life.test.ts has buckets, backups, restores and deletions by prefix. */
const NOT_ON_KEYS = {
  routes:
    /^\/(v1\/(buckets|caches|backup|restore|deletions|cluster|admin|links?|token|openapi\.json)|healthz|readyz|metrics|ui|)(\/|$)/,
  exports: [".", "./dev", "./package.json"],
  adapters: ["newest", "obeyed-options"],
};

function withoutCells(source: typeof SOURCE): string[] {
  const rows = Object.values(BUCKETS);
  const kinds: string[] = rows.map(
    (row) => kindOf({ ...DEFAULT_BUCKET_PROPERTIES, ...(row as object) }).name,
  );
  const properties = [...TUNING, ...rows.flatMap((row) => Object.keys(row))];
  const covered = Object.values(INTERFACES).flatMap(({ covers }) => covers);
  return [
    source.kinds.filter((kind) => !kinds.includes(kind)),
    source.properties.filter((name) => !properties.includes(name)),
    source.routes.filter(
      (path) => !NOT_ON_KEYS.routes.test(path) && !covered.some((start) => path.startsWith(start)),
    ),
    source.exports.filter((name) => ![...NOT_ON_KEYS.exports, ...covered].includes(name)),
    source.adapters.filter(
      (name) => !NOT_ON_KEYS.adapters.includes(name) && !covered.includes(`./${name}`),
    ),
  ].flat();
}

test("every kind, bucket property, route, package export and adapter has its cells", () => {
  expect(withoutCells(SOURCE)).toEqual([]);
  for (const name of INTERFACE_NAMES)
    for (const kind of BUCKET_NAMES)
      expect(CELLS.some(({ via, bucket }) => via === name && bucket === kind)).toBe(true);
});

test.each([
  ["kinds", "queue"],
  ["properties", "versioned"],
  ["routes", "/s3/{bucket}/{key}"],
  ["exports", "./keyv"],
  ["adapters", "keyv"],
] as const)("a new entry in %s is reported", (list, name) => {
  expect(withoutCells({ ...SOURCE, [list]: [...SOURCE[list], name] })).toEqual([name]);
});

test("a cell reports a write that is dropped, and a refusal that has written", async () => {
  const site = new Site("wrong interfaces", 1, "ordinary");
  const cell = { operation: "write", bucket: "ordinary", via: "REST" } as const;
  const outcomeOf = (write: Interface["write"] & {}) => outcomeAt(site, cell, { ...rest, write });
  expect(await outcomeOf(async () => {})).toStartWith("FAULT");
  const refuseLate: typeof rest.write = async (...words) => {
    await rest.write(...words);
    throw refusal("read-only");
  };
  expect(await outcomeOf(refuseLate)).toBe("FAULT: read-only, and a key has changed");
});

test("every difference decides a cell", () => {
  const used = new Set(CELLS.map(differenceAt));
  expect(DIFFERENCES.filter((difference) => !used.has(difference))).toEqual([]);
});

test("kinds-of-bucket.md has the tables of the matrix (bun run docs writes them)", () => {
  const page = pageText(PAGE);
  expect(page).toBe(withTables(page));
  for (const kind of BUCKET_NAMES) expect(page).toContain(`\n| ${kind} | `);
});
