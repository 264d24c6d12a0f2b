/**
 * The deletions by prefix that this node runs or has run. Versions that do not know the table ignore it.
 *
 *   key     system key `deletion/<id>`       value   u8 1 | `JOB_FIELDS`, or u8 2 | `JOB_FIELDS` | `WAIT`
 *
 * Only a job that can wait has version 2, so a node that can still go back to the previous release has none.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { attempt } from "../../../base/errors.ts";
import {
  type Message,
  bytes,
  choice,
  list,
  message,
  node as nodeId,
  struct,
  text,
  u32,
  u64,
} from "../../../base/encoding/message-table.ts";
import {
  DELETIONS_KEPT_MAX,
  DELETION_SAMPLE_KEYS,
  DELETION_STATES,
  type DeletionWait,
  type PrefixDeletion,
  hasEnded,
} from "../../../administration/prefix-deletion.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { OwnTable } from "../../local/keyspace/own-table.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"logger" | "store" | "data">;

export const DELETIONS = new OwnTable("deletion/", {
  afterDamage: "rewritten",
  afterRestore: "amended",
});
const TEXT_BYTES_MAX = 4096;
const MEMBERS_MAX = 65_535;
/** A character takes at most three bytes. */
export const PROBLEM_CHARACTERS_MAX = 1000;

/** Ends the problem of an interrupted job. It advises no repeat, because a new job has a later timestamp. */
export const KEYS_MAY_REMAIN =
  "keys may remain; a new deletion would also take the keys written since, so list the prefix before you decide";

/** The problem of a job on a node that went back in time. */
export const LOST_STATE =
  "The node of this deletion has lost its latest state, in which the deletion may have been cancelled; " +
  KEYS_MAY_REMAIN;

const JOB_FIELDS = {
  id: text(TEXT_BYTES_MAX),
  bucket: text(TEXT_BYTES_MAX),
  prefix: bytes,
  startHlc: u64,
  state: choice(DELETION_STATES, "state of a deletion"),
  cursor: bytes,
  deletedCount: u64,
  keptCount: u64,
  failedCount: u64,
  failedSample: list(bytes, DELETION_SAMPLE_KEYS),
  problem: text(TEXT_BYTES_MAX),
};
const WAIT = struct<DeletionWait>({
  members: list(nodeId, MEMBERS_MAX),
  removedCount: u32,
  awaited: list(struct({ id: nodeId, name: text(TEXT_BYTES_MAX) }), MEMBERS_MAX),
});
const WITHOUT_WAIT = message(struct<Omit<PrefixDeletion, "wait">>(JOB_FIELDS), 1);
const WITH_WAIT = message(
  struct<PrefixDeletion & { readonly wait: DeletionWait }>({ ...JOB_FIELDS, wait: WAIT }),
  2,
);

export const DELETION_ENTRY: Message<PrefixDeletion> = {
  encode: ({ wait, ...job }) =>
    wait === undefined ? WITHOUT_WAIT.encode(job) : WITH_WAIT.encode({ ...job, wait }),
  decode: (stored) =>
    stored[0] === 2
      ? WITH_WAIT.decode(stored)
      : { ...WITHOUT_WAIT.decode(stored), wait: undefined },
};

export class DeletionTable {
  readonly #node: NodeParts;
  readonly #jobs = new Map<string, PrefixDeletion>();

  constructor(node: NodeParts) {
    this.#node = node;
    let isReadable = true;
    const isWhole = DELETIONS.read(node.store, (_id, value) => {
      const job = attempt(DecodeError, () => DELETION_ENTRY.decode(value.slice()));
      if (job === undefined) isReadable = false;
      else this.#jobs.set(job.id, job);
    });
    if (!isWhole || !isReadable) node.logger.warn("prefix_deletions_unreadable", {});
    if (!isWhole) this.failRunning();
    node.data.state.afterDamage(DELETIONS, () => this.rewrite());
  }

  /** An unfinished job may have been cancelled since, in a state that is lost. `rewrite` makes its failure durable. */
  failRunning(): void {
    for (const job of this.#jobs.values())
      if (!hasEnded(job)) this.#jobs.set(job.id, { ...job, state: "failed", problem: LOST_STATE });
  }

  async rewrite(): Promise<void> {
    const batch = new WriteBatch();
    for (const job of this.#jobs.values())
      batch.put(DELETIONS.key(job.id), DELETION_ENTRY.encode(job));
    if (batch.count > 0) await this.#node.store.apply(batch);
  }

  get(id: string): PrefixDeletion | undefined {
    return this.#jobs.get(id);
  }

  /** Oldest first. */
  all(): readonly PrefixDeletion[] {
    return [...this.#jobs.values()].sort((a, b) => a.startHlc - b.startHlc);
  }

  /** The new state becomes visible when it is durable. */
  async save(job: PrefixDeletion): Promise<void> {
    const batch = new WriteBatch();
    batch.put(DELETIONS.key(job.id), DELETION_ENTRY.encode(job));
    for (const { id } of this.#jobs.has(job.id) ? [] : this.#surplus()) {
      batch.delete(DELETIONS.key(id));
      this.#jobs.delete(id);
    }
    await this.#node.store.apply(batch);
    this.#jobs.set(job.id, job);
  }

  /** The jobs that have to go for one more to fit. */
  #surplus(): readonly PrefixDeletion[] {
    const ended = this.all().filter(hasEnded);
    return ended.slice(0, Math.max(0, ended.length + 1 - DELETIONS_KEPT_MAX));
  }
}
