/** The tables of docs/reference/kinds-of-bucket.md, made of those of the matrix. `bun run docs` writes them. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, pageText } from "../../harness/pages.ts";
import { BUCKET_NAMES } from "./buckets.ts";
import { DIFFERENCES, type Difference } from "./differences.ts";
import { VALUES, VALUE_NAMES, type ValueKind } from "./values.ts";

export const PAGE = "docs/reference/kinds-of-bucket.md";

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  return [head, head.map(() => "---"), ...rows].map((row) => `| ${row.join(" | ")} |`).join("\n");
}

/** Subjects that have the same columns share a row. */
function groupedRows<Subject extends string, Column extends string>(
  subjects: readonly Subject[],
  columns: readonly Column[],
  has: (subject: Subject, column: Column) => boolean,
): string[][] {
  const groups = Map.groupBy(subjects, (subject) => {
    const present = columns.filter((column) => has(subject, column));
    const missing = columns.filter((column) => !has(subject, column));
    if (missing.length === 0) return "all";
    return missing.length * 2 < present.length
      ? `all except ${missing.join(", ")}`
      : present.join(", ");
  });
  return [...groups].map(([text, names]) => [names.join(", "), text]);
}

function valueTable(): string {
  const rows = groupedRows(VALUE_NAMES, BUCKET_NAMES, (name, kind) =>
    (VALUES[name] as ValueKind).buckets.includes(kind),
  );
  return table(["value", "kinds of bucket"], rows);
}

function differenceRow({ buckets, values, interfaces, operations, outcome, reason }: Difference) {
  const refused = outcome === "read-only" ? ["any write"] : operations;
  const lists = [buckets, values, interfaces, refused].map((list) => list?.join(", ") ?? "any");
  const isCode = !outcome.includes(" ");
  return [...lists, isCode ? `\`${outcome}\`` : outcome, reason];
}

const TABLES: Readonly<Record<string, () => string>> = {
  "## Values": valueTable,
  "## Differences": () =>
    table(
      ["bucket", "value", "interface", "operation", "result", "why"],
      DIFFERENCES.map(differenceRow),
    ),
};

/** The page with the first table below each of these headings made anew. */
export function withTables(page: string): string {
  return Object.entries(TABLES).reduce((text, [heading, make]) => {
    const start = text.indexOf("\n|", text.indexOf(`\n${heading}\n`)) + 1;
    const length = /^(\|.*\n)+/.exec(text.slice(start))![0].length;
    return `${text.slice(0, start)}${make()}\n${text.slice(start + length)}`;
  }, page);
}

if (import.meta.main) writeFileSync(join(ROOT, PAGE), withTables(pageText(PAGE)));
