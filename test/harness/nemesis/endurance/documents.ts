/**
 * Sends a share of the clients' values as JSON documents of 20 to 100 KB, while the histories keep the short values.
 *
 * A document is a function of its value. One that comes back byte for byte becomes that value again. Any other becomes
 * a value that no client has written, which the checkers report.
 */
import { Prng } from "../../../../src/base/prng.ts";
import type { ClientWorld } from "../../../../src/simulator/clients.ts";
import { withSend } from "../real-world.ts";

/** One of so many values is a document. */
const ONE_IN = 5;
/** A row with its comma has 100 bytes. */
const ROWS_MIN = 200;
const ROWS_MAX = 975;
const STOCK_ROWS = 4000;
const HEAD = /^\{"document":"([^"]*)"/;

export class Documents {
  readonly counts = { sent: 0, verified: 0 };
  readonly #rows: readonly string[] = drawRows();

  /** The text to store for `value`. */
  expand(value: string): string {
    const text = this.#textOf(value);
    if (text !== value) this.counts.sent++;
    return text;
  }

  /** The value that a stored text stands for. */
  shrink(text: string): string {
    const value = HEAD.exec(text)?.[1];
    if (value === undefined) return text;
    if (text !== this.#textOf(value)) return `a damaged document of ${value}`;
    this.counts.verified++;
    return value;
  }

  /** The same world, with documents in its keys. */
  around(world: ClientWorld): ClientWorld {
    return withSend(world, async (node, path, init) => {
      const { method, body } = init;
      const isValue = method === "PUT" && path.startsWith("/v1/kv/") && typeof body === "string";
      const heard = await world.send(
        node,
        path,
        isValue ? { ...init, body: this.expand(body) } : init,
      );
      if (typeof heard === "string" || heard.status !== 200) return heard;
      const hasSiblings = heard.headers.get("Content-Type")?.includes("siblings") === true;
      return {
        ...heard,
        text: hasSiblings ? this.#shrinkSiblings(heard.text) : this.shrink(heard.text),
      };
    });
  }

  #shrinkSiblings(envelope: string): string {
    try {
      return JSON.stringify(JSON.parse(envelope), (name, field: unknown) =>
        name === "value" && typeof field === "string" ? this.shrink(field) : field,
      );
    } catch {
      // `send` must not reject. The client fails on this text too, and reports it.
      return envelope;
    }
  }

  #textOf(value: string): string {
    const prng = new Prng(`nemesis/document/${Bun.hash(value)}`);
    if (prng.below(ONE_IN) > 0) return value;
    const first = prng.below(STOCK_ROWS - ROWS_MAX);
    const rows = this.#rows.slice(first, first + prng.between(ROWS_MIN, ROWS_MAX));
    return `{"document":"${value}","rows":[${rows.join()}]}`;
  }
}

function drawRows(): string[] {
  const prng = new Prng("nemesis/documents");
  return Array.from({ length: STOCK_ROWS }, () =>
    JSON.stringify({
      order: prng.bytes(22).toHex(),
      state: prng.pick(["open", "paid", "sent"]),
      cents: prng.between(10_000, 99_999),
      quantity: prng.between(10, 99),
    }),
  );
}
