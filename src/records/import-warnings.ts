/** What an import has read differently than its user may expect. No record fails because of it. */
import { CopyTextSigns } from "./copy-text.ts";
import type { Row } from "./row.ts";

const NUMBER = /^(-?)(\d+)(?:\.\d+)?$/;
/** Further keys are only counted. */
const GARBLED_KEYS_MAX = 100;
/** Workers KV has no longer key. */
const KEY_SHOWN_MAX = 512;

export class ImportWarnings {
  /** The age of a TTL counts from here. */
  readonly nowMs: number;
  /** The version of a dump that is later than the known ones. */
  laterVersion: number | undefined = undefined;
  ignoredTtlCount = 0;
  hasIndexColumn = false;
  isBulkGet = false;
  /** The line of a table's last row, if that lacks both cells and a line end. */
  cutLine: number | undefined = undefined;
  readonly copyText: CopyTextSigns = new CopyTextSigns();
  /** For each position in a composite key, the number of digits before the point of its first number. */
  readonly #digitCounts: number[] = [];
  readonly #unsortedFields = new Set<string>();
  readonly #emptyFields = new Set<string>();
  #incompleteKeyCount = 0;
  readonly #garbledKeys: string[] = [];
  #garbledCount = 0;
  #isEmpty = false;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  /** Passes the rows of the whole input on, and notices if there is none. */
  async *watching(batches: AsyncIterable<readonly Row[]>): AsyncGenerator<readonly Row[]> {
    this.#isEmpty = true;
    for await (const rows of batches) {
      this.#isEmpty &&= rows.length === 0;
      yield rows;
    }
  }

  seeGarbledValue(key: string): void {
    if (++this.#garbledCount <= GARBLED_KEYS_MAX)
      this.#garbledKeys.push(JSON.stringify(key.slice(0, KEY_SHOWN_MAX)));
  }

  /** @param fields the names of the parts, with commas between them */
  seeCompositeKey(parts: readonly string[], fields: string): void {
    const names = fields.split(",");
    if (parts.includes("")) this.#incompleteKeyCount++;
    for (const [at, part] of parts.entries()) {
      if (part === "") this.#emptyFields.add(names[at]!);
      // The first part is a partition key, which has no order.
      else if (at > 0 && this.#isUnsorted(part, at)) this.#unsortedFields.add(names[at]!);
    }
  }

  #isUnsorted(part: string, at: number): boolean {
    const [, sign, digits] = NUMBER.exec(part) ?? [];
    if (digits === undefined) return false;
    return sign === "-" || (this.#digitCounts[at] ??= digits.length) !== digits.length;
  }

  texts(): string[] {
    const { laterVersion, ignoredTtlCount: count } = this;
    const texts: string[] = [];
    if (this.#isEmpty) texts.push("the input is empty: it has no records, so nothing was imported");
    if (laterVersion !== undefined)
      texts.push(
        `the dump has the unknown version ${laterVersion}; compare some keys with the server's`,
      );
    if (this.hasIndexColumn)
      texts.push("skipped the first column, which has no name; name it in the heading to keep it");
    if (this.cutLine !== undefined)
      texts.push(
        `the last row, at line ${this.cutLine}, has fewer cells than the heading and no line end; ` +
          "if the file was cut off, import the whole file",
      );
    if (this.copyText.isLikely)
      texts.push(
        "if this is the text format of PostgreSQL or MySQL, its backslashes or quotes were misread; " +
          "import it with --escape --quoting none (in a request ?escape=backslash&quoting=none)",
      );
    if (this.isBulkGet)
      texts.push(
        "`wrangler kv bulk get` may leave out expiries and metadata, and garbles values that are not text",
      );
    if (this.#garbledCount > 0) texts.push(this.#garbledText());
    if (count > 0)
      texts.push(
        `kept ${count} ${count === 1 ? "item" : "items"} without an expiry, because DynamoDB ignores ` +
          "a TTL that is no number, or over five years old",
      );
    if (this.#unsortedFields.size > 0)
      texts.push(
        `the numbers in ${quoted(this.#unsortedFields)} sort as text in the keys, so 9 comes after 12; ` +
          "if their order matters, pad them with zeros to one width, without a sign, and import into an empty bucket",
      );
    const incomplete = this.#incompleteKeyCount;
    if (incomplete > 0)
      texts.push(
        `${incomplete} ${incomplete === 1 ? "key has" : "keys have"} an empty part in ${quoted(this.#emptyFields)}; ` +
          "fill or remove those rows, or name other fields with --key (in a request ?key=)",
      );
    return texts;
  }

  #garbledText(): string {
    const unnamedCount = this.#garbledCount - this.#garbledKeys.length;
    const keys =
      this.#garbledKeys.join(", ") + (unnamedCount > 0 ? ` and ${unnamedCount} more` : "");
    return (
      `the value of ${keys} may be garbled, because it contains U+FFFD; ` +
      "copy a binary value with `wrangler kv key get` and `hutch put --file`"
    );
  }
}

function quoted(fields: ReadonlySet<string>): string {
  return Array.from(fields, (field) => JSON.stringify(field)).join(", ");
}
