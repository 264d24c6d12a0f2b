/**
 * Reads a table that escapes with backslashes, as cqlsh writes it. The CSV parser must not see an escaped quote or
 * separator, so each escape passes through it as a backslash and four hex digits, and then becomes `\uXXXX`.
 */
import type { Row, RowReader } from "./row.ts";

const CONTROLS: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };
const ESCAPE = /\\([^]|$)/g;
const HIDDEN_IN_JSON = /\\\\([0-9a-f]{4})/g;

export class EscapedRows implements RowReader {
  readonly #table: RowReader;
  /** A backslash at the end of a piece belongs to the next one. */
  #pending = "";

  constructor(table: RowReader) {
    this.#table = table;
  }

  push(piece: string): Row[] {
    const text = this.#pending + piece;
    this.#pending = "";
    const hidden = text.replaceAll(ESCAPE, (_, character: string) => {
      if (character !== "") return hide(CONTROLS[character] ?? character);
      this.#pending = "\\";
      return "";
    });
    return this.#table.push(hidden).map(revealed);
  }

  end(): Row[] {
    const last = this.#pending === "" ? [] : this.#table.push(hide(this.#pending));
    return [...last, ...this.#table.end()].map(revealed);
  }
}

function hide(character: string): string {
  const code = character.charCodeAt(0);
  return code < 0x80 ? `\\${code.toString(16).padStart(4, "0")}` : character;
}

function revealed(row: Row): Row {
  return { ...row, json: row.json.replaceAll(HIDDEN_IN_JSON, "\\u$1") };
}
