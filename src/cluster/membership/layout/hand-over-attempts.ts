/**
 * Hands the idempotency entries of a partition to a new replica, so that a retry is recognised after its key has moved.
 * No Merkle tree covers them. Later writes bring their entries along (joint quorum).
 */
import { EMPTY_BYTES, concatBytes } from "../../../base/bytes.ts";
import { bytes, list, message, raw, struct, varint } from "../../../base/encoding/message-table.ts";
import { IDEMPOTENCY_KEY_MARK, isIdempotencyOver } from "../../../causality/retention.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { internalKeyOf } from "../../../ring/partition.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { isRemembered } from "../../keys/replicated/recall-attempt.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { admitted } from "../../local/node/take-state.ts";
import { ask } from "../../peers/topics.ts";

const FORMAT = 1;
const DIGEST_BYTES = 16;
const MESSAGE_ENTRIES_MAX = 1024;
const PAGE_BYTES = 256 * 1024;
const PAGE_TIMEOUT_MS = 10_000;

interface Attempt {
  /** The end of the entry's key. */
  readonly digest: Uint8Array;
  readonly value: Uint8Array;
}

interface Page {
  readonly attempts: readonly Attempt[];
  /** The key at which the next page begins; `undefined` after the last page. */
  readonly next: Uint8Array | undefined;
}

const ATTEMPT = struct<Attempt>({ digest: raw(DIGEST_BYTES), value: bytes });
export const ATTEMPTS = message(
  struct({ partition: varint, attempts: list(ATTEMPT, MESSAGE_ENTRIES_MAX) }),
  FORMAT,
);

/** Settles when `target` has the entries on disk. If it rejects, the caller has to retry. */
export async function handOverAttempts(
  node: LocalNode,
  partition: number,
  target: NodeId,
): Promise<void> {
  const { clock, cluster, id, peers, store, view } = node;
  // The lookup of a retry still asks a replica that stays.
  const isGivenUp = cluster.copies
    .all()
    .some(
      (n) => view.owners(partition, n).includes(id) && !view.nextOwners(partition, n).includes(id),
    );
  if (!isGivenUp) return;
  const entriesMax = node.parameters.attemptsPageEntries;
  const upper = prefixOf(partition, IDEMPOTENCY_KEY_MARK + 1);
  for (let lower: Uint8Array | undefined = prefixOf(partition); lower !== undefined;) {
    await store.whenPageCached({ lower, upper, entriesMax, bytesMax: PAGE_BYTES });
    const startMs = clock.monoMs();
    const { attempts, next } = readPage(node, lower, upper);
    const body = ATTEMPTS.encode({ partition, attempts });
    if (next !== undefined) await node.work.pace.rest(clock.monoMs() - startMs, body.length);
    if (attempts.length > 0)
      await ask(peers, target, { topic: "attempts", body }, PAGE_TIMEOUT_MS, "repair");
    lower = next;
  }
}

/** The new replica's side. An entry that it has already stays. Throws `DecodeError`. */
export async function takeAttempts(node: LocalNode, body: Uint8Array): Promise<Uint8Array> {
  const { store } = node;
  const { partition, attempts } = ATTEMPTS.decode(body.slice());
  const entries = attempts.map(({ digest, value }) => ({
    key: concatBytes(prefixOf(partition), digest),
    value,
  }));
  await store.whenAllCached(entries.map(({ key }) => key));
  if (entries.some(({ key }) => !isRemembered(node, key))) await admitted(store, "repair");
  const batch = new WriteBatch();
  for (const { key, value } of entries) if (!isRemembered(node, key)) batch.put(key, value);
  await (batch.count > 0 ? store.apply(batch) : store.whenDurable(store.lastSequence));
  return EMPTY_BYTES;
}

function prefixOf(partition: number, mark: number = IDEMPOTENCY_KEY_MARK): Uint8Array {
  return internalKeyOf(partition, Uint8Array.of(mark), EMPTY_BYTES);
}

function readPage(node: LocalNode, lower: Uint8Array, upper: Uint8Array): Page {
  using snapshot = node.store.snapshot();
  const scan = snapshot.scan();
  const attempts: Attempt[] = [];
  scan.limit = upper;
  scan.seek(lower);
  for (
    let count = 0, size = 0;
    scan.isInPage && count < node.parameters.attemptsPageEntries && size < PAGE_BYTES;
    count++
  ) {
    const digest = scan.keyBytes.slice(scan.keyEnd - DIGEST_BYTES, scan.keyEnd);
    const value = scan.valueBytes.slice(scan.valueStart, scan.valueEnd);
    if (!isIdempotencyOver(value, node.nowMs())) attempts.push({ digest, value });
    size += value.length;
    scan.next();
  }
  return { attempts, next: scan.position };
}
