/**
 * The `Idempotency-Key` of an import holds for each write as `<key>#<line>.<place in that line>`. So a repeat may leave
 * a line empty, and the others are still recognised.
 *
 * An exported record that overwrites its key does so again in a repeat. The later records of that key then have to be
 * applied again too, so they get no key.
 */
import { base64url } from "../../base/bytes.ts";
import { requestKeys } from "../../records/read-rows.ts";
import type { Row } from "../../records/row.ts";

export class ImportIdempotency {
  readonly #key: string;
  readonly #overwritten = requestKeys();
  #line = 0;
  #place = 0;

  /** @param key "" for none */
  constructor(key: string) {
    this.#key = key;
  }

  /** Call it for every row, in their order. */
  begin({ line }: Row): void {
    this.#place = line === this.#line ? this.#place + 1 : 0;
    this.#line = line;
  }

  noteOverwrite(key: Uint8Array): void {
    if (this.#key !== "") this.#overwritten.add(base64url(key));
  }

  /** The idempotency key for the write of the current row; "" for none. */
  ofWrite(key: Uint8Array): string {
    if (this.#key === "" || this.#overwritten.has(base64url(key))) return "";
    return `${this.#key}#${this.#line}.${this.#place}`;
  }
}
