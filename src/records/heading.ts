/** The first row of a table: the meaning of each column, and the separator. */
import { HutchError } from "../base/errors.ts";
import { type CellForm, parseCells } from "./cells.ts";
import { keyAdvice } from "./key-advice.ts";

/** The heading of `hutch export`, which quotes as in CSV with either separator. */
export const EXPORTED_COLUMNS: readonly string[] = [
  "key",
  "keyB64",
  "value",
  "valueB64",
  "contentType",
  "contentEncoding",
  "meta",
  "expiresAt",
];

const COLUMNS = [
  "key",
  "keyB64",
  "value",
  "valueB64",
  "contentType",
  "contentEncoding",
  "meta",
  "ttl",
  "expiresAt",
  "ifMatch",
] as const;

export type Column = (typeof COLUMNS)[number];

/** Tried in this order, where no line `sep=;` names another. */
const SEPARATORS: readonly string[] = [",", ";", "\t", "|"];
const SEPARATOR_LINE = /^"?sep=(.)"?$/i;
const LINE_SHOWN_MAX = 80;
/**
 * A longer line is not a heading. Searching one of many MB for names would block the event loop for
 * seconds.
 */
export const HEADING_LENGTH_MAX = 64 * 1024;
/** The characters of a name that are neither letters nor digits. */
const NO_WORD = /[^\p{L}\p{M}\p{N}]+/gu;

export interface Heading extends CellForm {
  /** The name of the file, or the media type, says CSV and not TSV. */
  readonly isNamedCsv?: boolean;
  /** The names as written. */
  readonly names: readonly string[];
  /** The meaning of each column; `undefined` for one without a name. */
  readonly columns: readonly (Column | "skipped" | "own" | undefined)[];
}

/** The separator that spreadsheets name in a line of its own above the heading. */
export function separatorOf(line: string): string | undefined {
  return SEPARATOR_LINE.exec(line)?.[1];
}

/** True for a line that a table begins with and nothing else does. */
export function beginsTable(line: string): boolean {
  if (/^[{[]|^$/.test(line)) return false;
  return separatorOf(line) !== undefined || SEPARATORS.some((one) => hasKey(namesIn(line, one)));
}

/**
 * @param separator "" for the one that makes a column of keys
 * @param skipped names of columns to leave out, in any spelling
 * @throws HutchError `bad-request` where it is not clear what a column holds
 */
export function readHeading(line: string, separator: string, skipped: readonly string[]): Heading {
  const tried = separator === "" ? SEPARATORS : [separator];
  const found = tried.find((one) => hasKey(namesIn(line, one)));
  if (found === undefined)
    throw refusal(
      `no column is named "key" in ${JSON.stringify(line.slice(0, LINE_SHOWN_MAX))}; the ` +
        "first line must name the columns, such as key,value; " +
        keyAdvice(namesIn(line, widestOf(line, tried))),
    );
  const heading = headingOf(line, found, skipped, columnOf);
  const { names, columns } = heading;
  const unknown = names.filter((name, at) => columns[at] === undefined && plain(name) !== "");
  if (unknown.length > 0)
    throw refusal(
      `${unknown.map((name) => JSON.stringify(name)).join(", ")}: want ` +
        `${COLUMNS.join(", ")}; --skip-columns ${unknown.map(typeable).join(",")} leaves out the rest ` +
        `(in a request ?skip-columns=); ${keyAdvice(names)}`,
    );
  const twice = columns.find((column, at) => isColumn(column) && columns.indexOf(column) < at);
  if (twice !== undefined) throw refusal(`two columns are named "${twice}"`);
  if (!columns.includes("value") && !columns.includes("valueB64"))
    throw refusal(`no column is named "value"; ${keyAdvice(names)}`);
  return heading;
}

/**
 * Reads the heading of a table with user-defined columns. The separator is the one that yields the
 * most columns.
 */
export function freeHeading(line: string, separator: string, skipped: readonly string[]): Heading {
  const tried = separator === "" ? SEPARATORS : [separator];
  const heading = headingOf(line, widestOf(line, tried), skipped, (name) =>
    name.trim() === "" ? undefined : "own",
  );
  const own = new Set<string>();
  for (const [at, name] of heading.names.entries()) {
    if (heading.columns[at] !== "own") continue;
    if (own.has(name.trim())) throw refusal(`two columns are named ${JSON.stringify(name.trim())}`);
    own.add(name.trim());
  }
  return heading;
}

/** pandas and R write the number of each row into a first column without a name. */
export function hasIndexColumn(names: readonly string[]): boolean {
  return names.length > 1 && names[0]!.trim() === "";
}

/** The separator that yields the most columns. */
function widestOf(line: string, separators: readonly string[]): string {
  return separators.reduce((best, one) =>
    namesIn(line, one).length > namesIn(line, best).length ? one : best,
  );
}

/** @param holds returns the meaning of the column with this name */
function headingOf(
  line: string,
  separator: string,
  skipped: readonly string[],
  holds: (name: string) => Heading["columns"][number],
): Heading {
  const names = namesIn(line, separator);
  const left = skipped.map(plain).filter((name) => name !== "");
  const columns = names.map((name) => (left.includes(plain(name)) ? "skipped" : holds(name)));
  if (hasIndexColumn(names)) columns[0] = "skipped";
  return { separator, isSpaced: isSpaced(line, separator), names, columns };
}

function isColumn(column: Heading["columns"][number]): column is Column {
  return column !== undefined && column !== "skipped" && column !== "own";
}

function hasKey(names: readonly string[]): boolean {
  return names.some((name) => ["key", "keyb64"].includes(plain(name)));
}

function columnOf(name: string): Column | undefined {
  return COLUMNS.find((column) => column.toLowerCase() === plain(name));
}

/** `Content Type`, `content_type` and `CONTENT-TYPE` are one name; one without letters and digits is itself. */
function plain(name: string): string {
  return name.toLowerCase().replaceAll(NO_WORD, "") || name.trim();
}

/** The name as any shell takes it, between commas too. */
function typeable(name: string): string {
  return name.replaceAll(NO_WORD, " ").trim().replaceAll(" ", "-") || `'${name.trim()}'`;
}

function namesIn(line: string, separator: string): readonly string[] {
  if (line.length > HEADING_LENGTH_MAX) return [];
  const form = { separator, isSpaced: isSpaced(line, separator) };
  return parseCells(Buffer.from(line), form).rows[0]?.cells ?? [];
}

function isSpaced(line: string, separator: string): boolean {
  const [, ...others] = line.split(separator);
  return others.length > 0 && others.every((part) => part.startsWith(" "));
}

function refusal(why: string): HutchError {
  return new HutchError("bad-request", `Cannot read the heading of the table: ${why}`);
}
