/**
 * Frees the payloads of expired values in this node's records and hints, without asking any other node
 * (docs/internals/decisions/tombstones.md#trimming).
 *
 * Invariant: a value is trimmed only if it expired `drift-max` ago by the wall clock, and this process has held it for
 * its whole lifetime by the monotonic clock. A wrong wall clock therefore destroys no live value, even if all nodes
 * share it.
 *
 * Trimming changes no version vector, ETag, fencing token or order of writes. A node that refuses puts also trims
 * values from 32 bytes, because collection may be waiting for that node.
 */
import { expiringValues, trimmableAtMs, withoutExpired } from "../../../causality/expired.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { Payload } from "../../../causality/payload.ts";
import type { WriteBatch } from "../../../storage/store.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { decodeHint, hintedKeyIn } from "../../local/hints/hint-format.ts";
import { moveReminder } from "../../local/keyspace/expiry-index.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { QuietMark } from "./quiet-mark.ts";

type NodeParts = NodeWith<"store" | "buckets" | "cluster" | "data">;

export class Trimmer {
  /** For the metrics. */
  readonly counters = { records: 0, bytes: 0, failedSweeps: 0 };
  readonly #node: NodeParts;
  readonly #ages: QuietMark;

  constructor(node: NodeParts, ages: QuietMark) {
    this.#node = node;
    this.#ages = ages;
  }

  /** Adds the trimmed record or hint to the batch, or a later reminder. Returns the bytes that it has read. */
  trim(batch: WriteBatch, key: Uint8Array, expiredByMs: number, changed: KeyPlace[]): number {
    const node = this.#node;
    const hinted = hintedKeyIn(key);
    const place = node.buckets.locate(hinted ?? key);
    if (hinted === undefined && !node.cluster.isOwner(place)) return 0;
    const stored = hinted === undefined ? node.data.replica.read(place) : node.store.get(key);
    if (stored === undefined) return 0;
    const bytes = hinted === undefined ? stored.value : decodeHint(stored.value).record;
    // A small value is here for its event. Trimming it would make the Merkle trees differ until all replicas have.
    const isOnlyEvent =
      place.bucket.properties.expiryEvents === true && trimmableAtMs(bytes) === Infinity;
    if (isOnlyEvent && node.store.hasRoomFor("put")) return bytes.length;
    const heldMs = this.#ages.heldMs(stored.sequence);
    // A timestamp after the expiry may come from a wrong clock, and then tells nothing of the lifetime.
    const unprovenMs = ({ expiresAtMs, hlc }: Payload): number =>
      expiresAtMs < wallMsOfHlc(hlc) ? Infinity : expiresAtMs - wallMsOfHlc(hlc) - heldMs;
    const before = decodeStored(bytes);
    const after = withoutExpired(before, expiredByMs, (payload) => unprovenMs(payload) <= 0);
    if (after === before) {
      if (isOnlyEvent) return bytes.length;
      const times = expiringValues(before).map((payload) =>
        Math.max(payload.expiresAtMs, expiredByMs + unprovenMs(payload)),
      );
      moveReminder(batch, key, Infinity, Math.min(...times));
      return bytes.length;
    }
    const trimmed = encodeState(after);
    if (hinted === undefined) {
      node.data.replica.writer.put(batch, place, bytes, trimmed);
      changed.push(place);
    } else node.data.hints.replaceIn(batch, key, stored.value, trimmed);
    this.counters.records++;
    this.counters.bytes += bytes.length - trimmed.length;
    return bytes.length;
  }
}
