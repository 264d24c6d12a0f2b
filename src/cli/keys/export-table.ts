/**
 * Keys as rows of CSV with their values and metadata, in the form that `hutch import` reads.
 *
 * A spreadsheet runs a cell that begins like a formula, and any writer of the key may have put one
 * there. Such a key or value goes in base64, which never starts like a formula for such text. Other
 * bytes may have a base64 that does; a space in front marks it as text and is not part of the
 * value.
 */
import { base64url, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { ListedJson } from "../../client/wire/listing.ts";
import { EXPORTED_COLUMNS } from "../../records/heading.ts";
import { visible } from "../console/terminal.ts";

/** Full-width signs count too, in some locales, and so do leading characters that a spreadsheet ignores. */
const FORMULA = /^\s*[=+\-@\uff1d\uff0b\uff0d\uff20]/;
const NUMBER = /^[+-]?\d+(?:[.,]\d+)?(?:[Ee][+-]?\d+)?$/;
/** At the start of a row they would mean something else: that another file begins there, or that the row is empty. */
const MISTAKABLE = /^\ufeff|^\s+$/;

export class ExportTable {
  readonly heading: string;
  /** The number of keys and values that were written in base64 because of their first characters. */
  movedCount = 0;
  readonly #isPlain: boolean;
  readonly #separator: string;

  /** @param isPlain for readers that evaluate no formulas: all text is written verbatim */
  constructor(isPlain: boolean, separator = ",") {
    this.#isPlain = isPlain;
    this.#separator = separator;
    this.heading = formatCsvRecord(EXPORTED_COLUMNS, separator);
  }

  /** @throws HutchError where a key has several values, which a table cannot show without dropping some */
  row(listed: ListedJson): string {
    const { key, keyB64, value, valueB64, contentType, contentEncoding, meta, expiresAt } = listed;
    if (value === undefined && valueB64 === undefined)
      throw new HutchError(
        "bad-request",
        `Cannot export key "${visible(key ?? keyB64 ?? "")}" as CSV: it has several values; ` +
          "resolve them, or export NDJSON",
      );
    const cells = [
      ...this.#cells(key, keyB64),
      ...this.#cells(value, valueB64),
      this.#harmless(contentType),
      this.#harmless(contentEncoding),
      meta === undefined ? "" : JSON.stringify(meta),
      expiresAt ?? "",
    ];
    return formatCsvRecord(cells, this.#separator);
  }

  /** Returns the text cell and the base64 cell. */
  #cells(text: string | undefined, encoded: string | undefined): [string, string] {
    if (text === undefined) return ["", this.#harmless(encoded)];
    const isMoved = !this.#isPlain && isFormula(text);
    if (isMoved) this.movedCount++;
    return isMoved || MISTAKABLE.test(text) ? ["", base64url(utf8(text))] : [text, ""];
  }

  #harmless(cell = ""): string {
    return !this.#isPlain && isFormula(cell) ? ` ${cell}` : cell;
  }
}

function isFormula(cell: string): boolean {
  return FORMULA.test(cell) && !NUMBER.test(cell);
}

/** One record with its line end, as RFC 4180 has it. */
export function formatCsvRecord(fields: readonly string[], separator = ","): string {
  return `${fields.map((field) => formatField(field, separator)).join(separator)}\r\n`;
}

function formatField(field: string, separator: string): string {
  const isQuoted = /["\r\n]/.test(field) || field.includes(separator);
  return isQuoted ? `"${field.replaceAll('"', '""')}"` : field;
}
