/**
 * A client's touch: it reads the key, and writes only if the expiry is due for an extension. The protocol of the bucket
 * carries out that write (docs/internals/decisions/writes.md#touches).
 *
 * A touch that finds another one of its key under way waits for it and reads again, so the simultaneous requests of one
 * page cost one write.
 *
 * - In an ordinary bucket, the first replica extends each live sibling and merges the record back. Repair and links
 *   spread the changed bytes.
 * - In a strong bucket, the leader commits the value again with its old ETag and fencing token.
 * - A CRDT gets an empty update with a new dot, because a concurrent update may replace any existing part.
 */
import { hex } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { isTouchDue } from "../../../causality/touch.ts";
import {
  type ReadRequest,
  type ReadResult,
  type WriteRequest,
  type WriteResult,
  emptyWrite,
} from "../../../quorum/operation.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { resultLost } from "../../peers/forwarded-writes.ts";
import { expectWritable } from "../../../quorum/read-only.ts";
import { inTime, pendingWrite } from "../../keys/request/pending-write.ts";

interface Keys {
  read(bucket: string, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult>;
  write(bucket: string, key: Uint8Array, request: WriteRequest): Promise<WriteResult>;
}

export class Touches {
  /** `missed` counts the reads that were served without their touch. */
  readonly counters = { missed: 0 };
  readonly #node: LocalNode;
  readonly #keys: Keys;
  /** The writes under way, by internal key. Admission control bounds their number. */
  readonly #writing = new Map<string, Promise<unknown>>();

  constructor(node: LocalNode, keys: Keys) {
    this.#node = node;
    this.#keys = keys;
  }

  /** A read that also touches the key if it can. The touch leaves half of the time for a read without it. */
  async read(
    bucketName: string,
    key: Uint8Array,
    read: ReadRequest,
    ttlMs: number,
  ): Promise<ReadResult> {
    const deadlineMonoMs = this.#node.clock.monoMs() + read.timeoutMs;
    try {
      return await this.touch(
        bucketName,
        key,
        { ...read, timeoutMs: Math.ceil(read.timeoutMs / 2) },
        ttlMs,
      );
    } catch (thrown) {
      if (!(thrown instanceof HutchError) || thrown.code === "bad-ttl") throw thrown;
      const readNow = (): ReadResult | Promise<ReadResult> =>
        this.#keys.read(bucketName, key, { ...read, timeoutMs: this.#leftMs(deadlineMonoMs) });
      const state = await (thrown.code === "write-indeterminate" ? afterWrite(readNow) : readNow());
      const nowMs = this.#node.nowMs();
      if (
        state.siblings.some((each) => !each.isDeleted && isTouchDue(each.expiresAtMs, ttlMs, nowMs))
      ) {
        this.counters.missed++;
        this.#node.logger.debug("touch_missed", { bucket: bucketName, reason: thrown.message });
      }
      return state;
    }
  }

  /** Returns the state of the key after the touch. */
  async touch(
    bucketName: string,
    key: Uint8Array,
    read: ReadRequest,
    ttlMs: number,
  ): Promise<ReadResult> {
    const node = this.#node;
    const bucket = node.buckets.served(bucketName);
    // A refusal must not depend on the time that is left, or it would first appear minutes after a successful trial.
    if (bucket.properties.links.length > 0) expectWritable(bucket.properties);
    const request = emptyWrite("touch", read.consistency, read.timeoutMs);
    request.expiry = { kind: "after", ttlMs };
    const write = pendingWrite(
      node.clock,
      node.buckets.placeOf(bucket, key),
      key,
      request,
      read.timeoutMs,
    );
    const name = hex(write.place.internalKey);
    const readNow = (): ReadResult | Promise<ReadResult> =>
      this.#keys.read(bucketName, key, { ...read, timeoutMs: this.#leftMs(write.deadlineMonoMs) });

    let state = await readNow();
    if (!this.#isDue(state, ttlMs)) return state;
    const other = this.#writing.get(name);
    if (other !== undefined) {
      await inTime(node, other, write);
      state = await readNow();
      if (!this.#isDue(state, ttlMs)) return state;
    }
    request.timeoutMs = this.#leftMs(write.deadlineMonoMs);
    const writing = this.#keys.write(bucketName, key, request);
    // Its own caller reports a failure. The waiting touches then find the key still due.
    const ended = Promise.allSettled([writing]).then(() => {
      if (this.#writing.get(name) === ended) this.#writing.delete(name);
    });
    this.#writing.set(name, ended);
    await writing;
    return afterWrite(readNow);
  }

  #leftMs(deadlineMonoMs: number): number {
    return Math.max(1, Math.ceil(deadlineMonoMs - this.#node.clock.monoMs()));
  }

  #isDue({ siblings, conflictMode }: ReadResult, ttlMs: number): boolean {
    const expiring = siblings.filter(({ isDeleted, expiresAtMs }) => !isDeleted && expiresAtMs > 0);
    if (expiring.some(({ large }) => large !== undefined))
      throw siblings.filter(({ isDeleted }) => !isDeleted).length === 1
        ? refusal("it is a large value", WRITE_AGAIN)
        : refusal("one of its siblings is a large value");
    const takesUpdates =
      conflictMode !== "lww" && siblings.every((each) => each.isMerged || each.isDeleted);
    if (!takesUpdates && expiring.some(({ isMerged }) => isMerged))
      throw refusal("it is a CRDT beside a plain value, or in an lww bucket");
    return expiring.some(({ expiresAtMs }) => isTouchDue(expiresAtMs, ttlMs, this.#node.nowMs()));
  }
}

/** The failure of this read must not pass for a refusal of the write before it (certain refusals). */
async function afterWrite(read: () => ReadResult | Promise<ReadResult>): Promise<ReadResult> {
  try {
    return await read();
  } catch (thrown) {
    throw thrown instanceof HutchError ? resultLost(thrown) : thrown;
  }
}

/** Only for a single plain value. Such a write would replace all siblings, and a CRDT refuses it. */
const WRITE_AGAIN =
  "read it, and write it again with its Content-Type and metadata, its ETag in If-Match and a new TTL";

function refusal(why: string, advice = "give such a key its TTL when you write it"): HutchError {
  return new HutchError("not-implemented", `Cannot touch the key: ${why}; ${advice}`);
}
