/**
 * The generations (process starts) of other nodes that this node has seen, on disk. A node whose disk was rolled back
 * does not know its latest generations. The other nodes report them when it returns (`syncing.ts`), even if all of them
 * have restarted since.
 *
 * There is one entry per member. A lost or unwritten entry only means one witness fewer.
 */
import { type Member, type NodeId, generationOf } from "../../gossip/member.ts";
import { unattended } from "../../ports/logger.ts";
import { WriteBatch } from "../../storage/store.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import { OwnTable } from "../local/keyspace/own-table.ts";
import {
  type Message,
  type ValueOf,
  message,
  struct,
  u64,
} from "../../base/encoding/message-table.ts";

type NodeParts = NodeWith<"id" | "logger" | "store" | "events">;

/** By node id. */
export const LIVES = new OwnTable("lives/", { afterDamage: "kept", afterRestore: "kept" });
/** The latest generation and the one before it; 0 for none. */
const LIVES_FIELDS = struct({ last: u64, before: u64 });
type Lives = ValueOf<typeof LIVES_FIELDS>;
const ENTRY: Message<Lives> = message(LIVES_FIELDS, 1);

const NONE: Lives = { last: 0, before: 0 };

export class MemberLives {
  private readonly node: NodeParts;
  private readonly seen: Map<NodeId, Lives>;

  constructor(node: NodeParts) {
    this.node = node;
    this.seen = LIVES.load(node.store, ENTRY);
    node.events.viewChanged.on((changes) => {
      const batch = new WriteBatch();
      for (const { id, after } of changes) if (id !== node.id) this.changed(id, after, batch);
      if (batch.count > 0) void this.save(batch);
    });
  }

  /** A node that is only named in a layout, and has not been heard of, has no incarnation yet. */
  private changed(id: NodeId, member: Member | undefined, batch: WriteBatch): void {
    if (member === undefined) this.forget(id, batch);
    else if (member.record.incarnation > 0)
      this.saw(id, generationOf(member.record.incarnation), batch);
  }

  /** The node's generation before its current one; 0 if none was seen. */
  beforeLastOf(node: NodeId): number {
    return this.of(node).before;
  }

  private saw(node: NodeId, generation: number, batch: WriteBatch): void {
    const { last } = this.of(node);
    if (generation <= last) return;
    const lives = { last: generation, before: last };
    this.seen.set(node, lives);
    batch.put(LIVES.key(node), ENTRY.encode(lives));
  }

  /** The node is no longer a member. */
  private forget(node: NodeId, batch: WriteBatch): void {
    if (this.seen.delete(node)) batch.delete(LIVES.key(node));
  }

  private of(node: NodeId): Lives {
    return this.seen.get(node) ?? NONE;
  }

  private save(batch: WriteBatch): Promise<void> {
    const { logger, store } = this.node;
    return unattended(logger, "member_lives_not_saved", () => store.apply(batch));
  }
}
