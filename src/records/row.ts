/**
 * One record of a file or a body, whatever form that has: a JSON object with its key and value, or the reason why it is
 * none.
 *
 *   bytes -> text (`text.ts`) -> records in JSON (`json-rows.ts`) or in tables (`table-rows.ts`) -> their members
 *     (`members.ts`)
 */
import { HutchError, type RestCode } from "../base/errors.ts";

export interface Row {
  /** Where it begins, from 1, as an editor counts lines. */
  readonly line: number;
  /** The object verbatim, over several lines too; "" for one that is refused. */
  readonly json: string;
  /** Why this record alone cannot be taken. */
  readonly refusal: HutchError | undefined;
  /** The key of a refused record, where it is known. */
  readonly refusedKey?: { readonly key?: string; readonly keyB64?: string };
  /** Set for a key of a Redis dump, which may be left out (`left-out.ts`). */
  readonly dumped?: { readonly expiresAtMs: number; readonly isUnselected: boolean };
}

export function refusedRow(line: number, code: RestCode, why: string): Row {
  return { line, json: "", refusal: new HutchError(code, `Cannot read the record: ${why}`) };
}

/** Turns text that arrives in pieces into rows. */
export interface RowReader {
  /** Returns the rows that this piece completes. */
  push(text: string): Row[];
  /** The text is over. */
  end(): Row[];
}

/** Characters of one record. One that is longer is refused and not kept. */
export const ROW_LENGTH_MAX = 32 * 1024 * 1024;
