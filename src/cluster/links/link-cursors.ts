/**
 * The progress of a link's checks, as sequence numbers of the local store.
 *
 *   link/<bucket> <addresses>     version u8 | cluster 16 | since u64 | first varint | all varint | whole varint
 *                                 | cluster version u8, once it is known
 *
 * The entry is kept in the store to which it refers, so it is lost or restored with that store, and is never ahead of
 * it. It belongs to the properties that were set at `since`. When the properties are set again, the checks restart from
 * the beginning. The full check also restarts periodically (`wholeDueMs`).
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { OneByOne } from "../../base/concurrency/one-by-one.ts";
import { WriteBatch } from "../../storage/store.ts";
import { OwnTable } from "../local/keyspace/own-table.ts";
import { ownEntry } from "../local/keyspace/replica-store.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import {
  type Message,
  type ValueOf,
  message,
  raw,
  rest,
  struct,
  u64,
  varint,
} from "../../base/encoding/message-table.ts";
import { CLUSTER_ID_BYTES } from "../peers/peer-protocol.ts";
import { UNKNOWN_VERSION } from "./link-messages.ts";

type NodeParts = NodeWith<"store" | "ports" | "buckets" | "nowMs">;

const LINKS = new OwnTable("link/", { afterDamage: "kept", afterRestore: "kept" });
const VERSION = 1;
const DAY_MS = 86_400_000;
/** The interval between two checks from the beginning, with jitter so that the nodes do not all run one at once. */
const WHOLE_EVERY_MS = 14 * DAY_MS;
const WHOLE_SPREAD_MS = 4 * DAY_MS;

const FIELDS = struct({
  /** The id of the remote cluster. */
  cluster: raw(CLUSTER_ID_BYTES),
  /** `Buckets.stampOf` when the entry began. */
  since: u64,
  /** The node has checked the keys for which it is the first replica up to this sequence. */
  first: varint,
  /** The same for all keys that it replicates. */
  all: varint,
  /** Unix ms. */
  wholeDueMs: varint,
  /** Empty, or `FarCluster.version`, so that it holds after a restart while that cluster cannot be reached. */
  linkedVersion: rest,
});
export type Cursors = ValueOf<typeof FIELDS>;
export const CURSORS: Message<Cursors> = message(FIELDS, VERSION);
export type CheckKind = "first" | "all";

export class LinkCursors {
  readonly #node: NodeParts;
  readonly #bucket: string;
  readonly #key: Uint8Array;
  readonly #moves = new OneByOne();
  #now: Cursors | undefined;

  constructor(node: NodeParts, bucket: string, link: string) {
    this.#node = node;
    this.#bucket = bucket;
    this.#key = LINKS.key(`${bucket} ${link}`);
    this.#now = this.#read();
  }

  /**
   * If the entry is damaged, has a later version or belongs to other properties, the check restarts from the beginning.
   */
  #read(): Cursors | undefined {
    const { store, buckets } = this.#node;
    try {
      const cursors = ownEntry(store, this.#key, CURSORS);
      return cursors?.since === buckets.stampOf(this.#bucket) ? cursors : undefined;
    } catch (thrown) {
      store.reportDamage(thrown);
      return undefined;
    }
  }

  /** The id of the remote cluster, as this node has stored it. */
  get cluster(): Uint8Array | undefined {
    return this.#now?.cluster;
  }

  get linkedVersion(): number {
    return this.#now?.linkedVersion[0] ?? UNKNOWN_VERSION;
  }

  /** Does nothing before the first move, which creates the entry. */
  keepVersion(version: number): Promise<void> {
    return this.#moves.run(async () => {
      if (this.#now !== undefined && version > this.linkedVersion)
        await this.#store({ ...this.#now, linkedVersion: Uint8Array.of(version) });
    });
  }

  /** True if a first check has completed. */
  get hasBegun(): boolean {
    return this.#now !== undefined && this.#now.first > 0;
  }

  /** The check has to scan all entries above this sequence. */
  at(kind: CheckKind): number {
    const { store } = this.#node;
    if (this.#now === undefined) return 0;
    if (kind === "all" && this.#now.wholeDueMs < this.#node.nowMs()) return 0;
    // After damage, the store may have restarted its sequence numbers.
    return this.#now[kind] > store.lastSequence ? 0 : this.#now[kind];
  }

  /**
   * Settles when the cursor is on disk. The two kinds share an entry, so their moves take turns.
   *
   * @param from the sequence above which the check has scanned
   */
  move(kind: CheckKind, from: number, to: number, cluster: Uint8Array): Promise<void> {
    return this.#moves.run(() => this.#write(kind, from, to, cluster));
  }

  async #write(kind: CheckKind, from: number, to: number, cluster: Uint8Array): Promise<void> {
    const { buckets } = this.#node;
    const { random } = this.#node.ports;
    const nowMs = this.#node.nowMs();
    const since = buckets.stampOf(this.#bucket);
    const before = this.#now ?? { first: 0, all: 0, wholeDueMs: 0, linkedVersion: EMPTY_BYTES };
    const isAudit = kind === "all" && from === 0 && before.wholeDueMs < nowMs;
    const wholeDueMs =
      isAudit || this.#now === undefined
        ? nowMs + WHOLE_EVERY_MS + Math.floor((WHOLE_SPREAD_MS * random.u32()) / 2 ** 32)
        : before.wholeDueMs;
    await this.#store({ ...before, cluster, since, wholeDueMs, [kind]: to });
  }

  async #store(now: Cursors): Promise<void> {
    await this.#node.store.apply(new WriteBatch().put(this.#key, CURSORS.encode(now)));
    this.#now = now;
  }
}

/** Deletes the cursors of links that no longer exist. */
export async function forgetLinks(
  node: NodeParts,
  isThere: (bucket: string, link: string) => boolean,
): Promise<void> {
  const batch = new WriteBatch();
  LINKS.read(node.store, (suffix) => {
    const name = new TextDecoder().decode(suffix);
    const space = name.indexOf(" ");
    if (!isThere(name.slice(0, space), name.slice(space + 1))) batch.delete(LINKS.key(suffix));
  });
  if (batch.count > 0) await node.store.apply(batch);
}
