/**
 * Notices the text format of PostgreSQL's `COPY`, which MySQL writes too, in a table that is read without the options
 * for it. It is TSV in which backslashes escape and quotes are text. A file cannot prove that, so it gets a warning.
 */
import type { Escape } from "./escaped-rows.ts";
import type { Heading } from "./heading.ts";
import { mayBePlainTsv } from "./stray-quotes.ts";

const BACKSLASH = 0x5c;
const QUOTE = 0x22;
/** What these databases write. `\N` is a NULL, and `\.` ends a table of `pg_dump`. */
const KNOWN_ESCAPE = /\\(?:[\\bfnrtv0Z\t\r\n]|[N.](?![^\t\r\n]))/g;
const QUOTED_CELL = /(?:^|\t)"/;
/** A cell with doubled quotes, as spreadsheets write JSON. */
const CSV_CELL = /(?:^|\t)"[^"\t\\]*""/;

export class CopyTextSigns {
  #hasSign = false;
  /** A backslash escapes nothing, as in `C:\Users`. */
  #isRuledOut = false;

  get isLikely(): boolean {
    return this.#hasSign && !this.#isRuledOut;
  }

  /** @param raw the bytes of a row */
  see(raw: Buffer, heading: Heading, escape: Escape | undefined): void {
    if (this.#isRuledOut || !mayBePlainTsv(heading)) return;
    if (escape === undefined) {
      if (raw.includes(BACKSLASH)) this.#seeBackslashes(raw.toString());
    } else if (escape === "backslash" && heading.quoting === undefined)
      this.#hasSign ||= raw.includes(QUOTE) && QUOTED_CELL.test(raw.toString());
  }

  #seeBackslashes(row: string): void {
    this.#hasSign ||= !CSV_CELL.test(row);
    this.#isRuledOut = row.replaceAll(KNOWN_ESCAPE, "").includes("\\");
  }
}
