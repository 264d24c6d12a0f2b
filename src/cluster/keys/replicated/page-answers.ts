/**
 * The messages that read and merge a page of keys at one replica, and the replica's side of them (`key-pages.ts`).
 *
 * A replica declines any key that needs more than the common case, and gives no reason. The sender then uses the
 * messages for a single key, which report the error if there is one.
 */
import { ByteWriter } from "../../../base/encoding/byte-writer.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  bytes,
  flag,
  list,
  message,
  optional,
  struct,
  variants,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { FLOOR_FIELDS, type Floors } from "../../local/buckets/bucket-floors.ts";
import type { FloorExchange } from "../../local/node/floor-exchange.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { takeState } from "../../local/node/take-state.ts";
import type { MergeTally } from "../../local/replica/merge-gate.ts";
import type { MergeMessage } from "../../peers/peer-messages.ts";

/** A page is handled in one turn of the event loop, which then takes a millisecond or two. */
export const PAGED_KEYS_MAX = 128;
export const PAGED_BYTES_MAX = 512 * 1024;
/** A longer record has messages of its own, whose cost is small beside that of its bytes. */
export const PAGED_RECORD_BYTES_MAX = 16 * 1024;

export interface PagedRead {
  /** Durable at the replica, and empty for an absent key. */
  readonly record: Uint8Array;
  /** The floors of the key's bucket, from the same turn as the record. */
  readonly floors: Floors;
}

export interface PagedMerge {
  readonly internalKey: Uint8Array;
  readonly record: Uint8Array;
  /** Both are as in `MergeOptions`. */
  readonly isVerified: boolean;
  readonly isConditional: boolean;
  /** It is not sent, and counts only the merge at the sender's own replica. */
  readonly tally?: MergeTally;
}

const MERGE = struct({ internalKey: bytes, record: bytes, isVerified: flag, isConditional: flag });

const QUESTION = variants(
  {
    read: [1, struct({ keys: list(bytes, PAGED_KEYS_MAX) })],
    merge: [2, struct({ merges: list(MERGE, PAGED_KEYS_MAX) })],
  },
  "question about a page",
);
const READS = list(
  optional(struct<PagedRead>({ record: bytes, floors: FLOOR_FIELDS })),
  PAGED_KEYS_MAX,
);

/** A buffer that grew anew for each page would allocate three times its bytes. The limits of a page bound it. */
const scratch = new ByteWriter();

function written<Value>(field: Field<Value>, value: Value): ByteWriter {
  scratch.reset();
  field.write(scratch, value);
  return scratch;
}

/** `PAGE_QUESTION.encode` as a view, which must be sent before the next `await`. */
export function questionView(question: ValueOf<typeof QUESTION>): Uint8Array {
  return written(QUESTION, question).view();
}

export const PAGE_QUESTION = message(QUESTION);
/** Both responses have one item for each key, in order. */
export const PAGE_READ: Message<readonly (PagedRead | undefined)[]> = message(READS);
export const PAGE_MERGED: Message<readonly boolean[]> = message(list(flag, PAGED_KEYS_MAX));

export class PageAnswers {
  readonly #node: LocalNode;
  readonly #floors: FloorExchange;

  constructor(node: LocalNode, floors: FloorExchange) {
    this.#node = node;
    this.#floors = floors;
  }

  /** Handles the topic `page`. */
  async answer(body: Uint8Array, from: NodeId): Promise<Uint8Array> {
    const question = PAGE_QUESTION.decode(body);
    if (question.kind === "read") return written(READS, await this.read(question.keys)).finish();
    return PAGE_MERGED.encode(await this.merge(question.merges, from));
  }

  /** Only a serving replica of a key responds for it (proven absence). Rejects if a key is damaged here. */
  async read(keys: readonly Uint8Array[]): Promise<readonly (PagedRead | undefined)[]> {
    const node = this.#node;
    const fetching = node.store.whenAllCached(keys);
    if (fetching !== undefined) await fetching;
    if (!node.view.isServing(node.id)) return keys.map(() => undefined);
    const syncs = new Set<Promise<void>>();
    let pageBytes = 0;
    const reads = keys.map((key): PagedRead | undefined => {
      const place = node.buckets.locate(key);
      const floors = this.#floors.knownAt(place);
      if (floors === undefined || pageBytes >= PAGED_BYTES_MAX || !node.cluster.isOwner(place))
        return undefined;
      const { value: record = EMPTY_BYTES, durable } = node.data.readHere(place, false);
      pageBytes += record.length;
      if (durable !== undefined) syncs.add(durable);
      return record.length > PAGED_RECORD_BYTES_MAX ? undefined : { record, floors };
    });
    await Promise.all(syncs);
    return reads;
  }

  /** Each state passes the checks of a single merge. Returns for each whether it is durable here. */
  merge(merges: readonly PagedMerge[], from: NodeId): Promise<readonly boolean[]> {
    const { promise, resolve, reject } = Promise.withResolvers<readonly boolean[]>();
    const stored = merges.map(() => false);
    let openCount = merges.length;
    const end = (index: number, isStored: boolean): void => {
      stored[index] = isStored;
      if (--openCount === 0) resolve(stored);
    };
    merges.forEach((merge, index) => {
      const waiter = {
        resolve: () => end(index, true),
        reject: (thrown: unknown) =>
          thrown instanceof HutchError ? end(index, false) : reject(thrown),
      };
      takeState(this.#node, messageOf(merge), from, waiter, merge.tally);
    });
    if (merges.length === 0) resolve(stored);
    return promise;
  }
}

function messageOf({ internalKey, record, isVerified, isConditional }: PagedMerge): MergeMessage {
  const purpose = isVerified ? "link" : "write";
  return { kind: "merge", purpose, isConditional, internalKey, record, side: undefined };
}
