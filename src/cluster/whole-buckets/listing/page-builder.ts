/** Collects one page of a listing while its scan moves. */
import { compareRanges, concatBytes } from "../../../base/bytes.ts";
import { pooledCopy } from "../../../base/collections/byte-pool.ts";
import type { ListPage, ListRequest, ListedKey } from "../../../quorum/operation.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { KeyScan } from "../../local/keyspace/key-scan.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { BucketScan } from "./bucket-scan.ts";
import { isSummary, listedKey, readSummary } from "./key-summary.ts";
import { encodeCursor } from "./list-cursor.ts";
import { SCANNED_KEYS_MAX } from "./live-scan.ts";

type NodeParts = NodeWith<"buckets" | "data">;

/** The same as the limit of a batch. A page has at least one key. */
export const PAGE_VALUE_BYTES_MAX = 16 * 1024 * 1024;
/** An estimate: the sources start over after each large group, and less often among small ones. */
const PREFIXES_PER_SEEK = 8;
const ZERO = new Uint8Array([0]);

export class PageBuilder {
  /** An omitted key is information too, so its state must also be durable. */
  sequenceMax = 0;
  valueBytes = 0;
  /** Set when the page has ended before its scan. */
  cursor = "";
  readonly #node: NodeParts;
  readonly #bucket: Bucket;
  readonly #request: ListRequest;
  readonly #scan: KeyScan;
  readonly #readAtMs: number;
  readonly #keys: ListedKey[] = [];
  readonly #prefixes: Uint8Array[] = [];
  #scannedCount = 0;

  /** @param readAtMs the node's time before the scan began */
  constructor(
    node: NodeParts,
    bucket: Bucket,
    request: ListRequest,
    scan: KeyScan,
    readAtMs: number,
  ) {
    this.#node = node;
    this.#bucket = bucket;
    this.#request = request;
    this.#scan = scan;
    this.#readAtMs = readAtMs;
  }

  /** Moves the scan past its key or that key's group, or ends the page. Returns the bytes that it has read. */
  step(): number {
    const scan = this.#scan;
    const { key, value, sequence } = scan;
    if (sequence > this.sequenceMax) this.sequenceMax = sequence;
    if (scan.isUnconfirmed === true) this.#request.onUnconfirmed?.(key);
    const listed = this.#listed(key, value);
    this.#scannedCount++;
    if (listed === undefined) {
      if (this.#scannedCount + scan.skippedCount < SCANNED_KEYS_MAX) scan.next();
      else this.#endAt(key, "after");
    } else if (this.#isFull) this.#endAt(key, "before");
    else this.#add(listed);
    return value.length;
  }

  finish(): ListPage {
    const isPartial = this.#scan.gap !== undefined;
    this.#request.onScanned?.(
      this.#scan.soughtCount * (1 + this.#prefixes.length / PREFIXES_PER_SEEK),
      this.#scannedCount,
      this.#scan.skippedCount,
      this.valueBytes,
    );
    return { keys: this.#keys, prefixes: this.#prefixes, cursor: this.cursor, isPartial };
  }

  get #isFull(): boolean {
    const count = this.#keys.length + this.#prefixes.length;
    return count >= this.#request.limit || this.valueBytes >= PAGE_VALUE_BYTES_MAX;
  }

  /** Returns `undefined` for a dead key. */
  #listed(key: Uint8Array, value: Uint8Array): ListedKey | undefined {
    if (value.length === 0) return undefined;
    if (isSummary(value)) return readSummary(key, value);
    const { buckets, data } = this.#node;
    const { withValues } = this.#request;
    const record = withValues && this.#scan instanceof BucketScan ? pooledCopy(value) : value;
    const answer = data.answers.stored(buckets.placeOf(this.#bucket, key), record, this.#readAtMs);
    // A key that came beside whole records would keep all of them in memory.
    return answer.isLive
      ? listedKey(withValues ? key : key.slice(), answer, withValues ? answer : undefined)
      : undefined;
  }

  #add(listed: ListedKey): void {
    const group = groupOf(listed.key, this.#request);
    if (group !== undefined) {
      this.#prefixes.push(group);
      return this.#scan.skip(group);
    }
    if (listed.state !== undefined)
      for (const { value } of listed.state.siblings) this.valueBytes += value.length;
    this.#keys.push(listed);
    this.#scan.next();
  }

  #endAt(key: Uint8Array, side: "before" | "after"): void {
    const { isReverse } = this.#request;
    const bound = isReverse === (side === "before") ? concatBytes(key, ZERO) : key;
    this.cursor = encodeCursor(this.#bucket.name, isReverse, bound);
  }
}

function groupOf(key: Uint8Array, { prefix, delimiter }: ListRequest): Uint8Array | undefined {
  if (delimiter.length === 0) return undefined;
  for (let at = prefix.length; at + delimiter.length <= key.length; at++)
    if (compareRanges(key, at, at + delimiter.length, delimiter, 0, delimiter.length) === 0)
      return key.slice(0, at + delimiter.length);
  return undefined;
}
