/** One cell of the matrix: a bucket, an interface, and a key of its own. REST is the witness of what is stored. */
import { expect } from "bun:test";
import { onKey } from "./http-interfaces.ts";
import type { Interface } from "./interface.ts";
import type { Place } from "./site.ts";

/** The outcome of an operation that did what the table says of it. */
export const OK = "ok";

export interface Stored {
  readonly status: number;
  /** In Latin-1, so that it holds any bytes; a hash where the value is long. */
  readonly value: string;
  readonly type: string | null;
  readonly encoding: string | null;
  readonly owner: string | null;
  readonly expiresAt: string | null;
}

export function fingerprint(bytes: Uint8Array): string {
  return bytes.length > 1000 ? `#${Bun.hash(bytes)}` : Buffer.from(bytes).toString("latin1");
}

export class Cell {
  readonly at: Place;
  /** An operation runs only where the interface has the methods that it names. */
  readonly via: Required<Interface>;
  readonly key: string;
  /** A second key, with the same prefix. */
  readonly other: string;
  readonly prefix: string;
  #arranged: readonly Stored[] | undefined;

  constructor(at: Place, via: Interface, name: string) {
    this.at = at;
    this.via = via as Required<Interface>;
    this.prefix = `${name}/`;
    this.key = `${name}/a`;
    this.other = `${name}/b`;
  }

  /** Writes what the operation finds. A refusal has to leave it as it is. */
  async arrange(write: (origin: Place) => Promise<unknown>): Promise<Stored> {
    await this.at.site.arrange(this.at, write).catch(({ message }) => {
      throw new Error(`Cannot arrange the cell: ${message}`);
    });
    this.#arranged = [await this.stored(), await this.stored(this.other)];
    return this.#arranged[0]!;
  }

  given(value: string, headers: Record<string, string> = {}, key = this.key): Promise<Stored> {
    return this.arrange((origin) => onKey(origin, "PUT", key, value, headers));
  }

  async stored(key = this.key): Promise<Stored> {
    const response = await onKey(this.at, "GET", key);
    const { status, headers } = response;
    if (status === 404) return ABSENT;
    return {
      status,
      value: fingerprint(await response.bytes()),
      type: headers.get("Content-Type"),
      encoding: headers.get("Content-Encoding"),
      owner: headers.get("X-Meta-Owner"),
      expiresAt: headers.get("X-Expires-At"),
    };
  }

  async expectValue(value: string | undefined, key = this.key): Promise<void> {
    expect(await this.stored(key)).toMatchObject(value === undefined ? ABSENT : { value });
  }

  /** `OK`, the difference that `operation` returns, or the code of a refusal that has changed nothing. */
  async outcomeOf(operation: (cell: Cell) => Promise<string | void>): Promise<string> {
    try {
      return (await operation(this)) ?? OK;
    } catch (thrown) {
      const { code, message } = thrown as Error & { code?: string };
      if (code === undefined) return `FAULT: ${Bun.stripANSI(message).replace(/\s+/g, " ")}`;
      const now = [await this.stored(), await this.stored(this.other)];
      const isUnchanged = Bun.deepEquals(now, this.#arranged ?? [ABSENT, ABSENT]);
      return isUnchanged ? code : `FAULT: ${code}, and a key has changed`;
    }
  }
}

export const ABSENT: Stored = {
  status: 404,
  value: "",
  type: null,
  encoding: null,
  owner: null,
  expiresAt: null,
};
