/**
 * An export has a tombstone in place of each expired value, under the dot of that value (`causality/expired.ts`).
 * Merging it is unsafe in two cases:
 *
 * - The clock of the exporting node was ahead, and the tombstone would destroy a value that is still live here.
 * - A linked cluster may keep whichever payload of a dot it had first, so replicas would stay apart.
 *
 * Invariant: such a tombstone yields to the payload that a quorum holds. Otherwise it gets a new dot and keeps its
 * timestamp, which every version merges alike.
 */
import { type Payload, tombstone } from "../../../causality/payload.ts";
import type { Record } from "../../../causality/record.ts";
import { entryOf } from "../../../causality/siblings.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

export class UnsafeTombstones {
  readonly #saved: Record;
  readonly #payloads: Payload[] = [];

  constructor(node: NodeWith<"buckets" | "nowMs">, bucket: string, saved: Record) {
    const isSafe = ({ expiresAtMs }: Payload): boolean =>
      expiresAtMs <= node.nowMs() && node.buckets.served(bucket).properties.links.length === 0;
    this.#saved = saved;
    for (const { values } of saved)
      for (const { payload } of values)
        if (isTrimmed(payload) && !isSafe(payload)) this.#payloads.push(payload);
  }

  get isEmpty(): boolean {
    return this.#payloads.length === 0;
  }

  /** The saved state, with the payloads that `held` has for the dots of the tombstones. */
  yieldingTo(held: Record): Record {
    if (this.isEmpty) return this.#saved;
    return this.#saved.map((entry) => ({
      ...entry,
      values: entry.values.map((value) => {
        if (!this.#payloads.includes(value.payload)) return value;
        const own = entryOf(held, entry.actor)?.values ?? [];
        return own.find(({ counter }) => counter === value.counter) ?? value;
      }),
    }));
  }

  /** For `withReplacedPayloads`. */
  readonly replacementOf = (payload: Payload): Payload | undefined =>
    this.#payloads.includes(payload) ? tombstone(payload.hlc) : undefined;
}

function isTrimmed({ isTombstone, piece, expiresAtMs }: Payload): boolean {
  return isTombstone && piece === undefined && expiresAtMs !== 0;
}
