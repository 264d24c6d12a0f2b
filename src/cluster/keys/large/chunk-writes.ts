/** Writes the tickets and chunks of large values, each to a strict quorum of its replicas, without fallback nodes. */
import { HutchError } from "../../../base/errors.ts";
import type { Actor } from "../../../causality/actor.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import { type Payload, plainValue, tombstone } from "../../../causality/payload.ts";
import { completePlainValue, decodeRecord, recordOf } from "../../../causality/record.ts";
import type { WritePurpose } from "../../../storage/store.ts";
import {
  TICKET_VALUE,
  type Ticket,
  type Upload,
  chunkActor,
  chunkPlace,
  ticketPlace,
} from "./chunks.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import { encodeState } from "../../local/replica/join-states.ts";
import type { Coordination } from "../replicated/coordination.ts";
import { spreadState } from "../replicated/import-state.ts";

/** Chunk writes in flight for one upload or delete. */
export const UNDER_WAY_MAX = 4;
/** How long an upload waits for a lagging disk or a starting replica. */
const PATIENCE_MS = 60_000;
/** The same at the start of an upload, when a failure loses no work. */
export const SHORT_PATIENCE_MS = 3000;
const PAUSE_MS = 500;

export class ChunkWrites {
  readonly node: LocalNode;
  private readonly shared: Coordination;
  private readonly actor: Actor;
  private isStopping = false;

  constructor(shared: Coordination) {
    this.shared = shared;
    this.node = shared.node;
    this.actor = chunkActor(shared.node.data.originId);
  }

  stop(): void {
    this.isStopping = true;
  }

  putTicket(upload: Upload, ticket: Ticket, patienceMs = PATIENCE_MS): Promise<void> {
    const value = TICKET_VALUE.encode(ticket);
    const place = ticketPlace(this.node, upload);
    return this.write(place, (hlc) => this.recordOf(plainValue(hlc, value)), patienceMs);
  }

  /**
   * Replaces the ticket version with this counter. Any later write of the upload wins. The new version gets a recent
   * timestamp even if the old one is old, because replicas suspect states older than their collected tombstones, which
   * are all older than `gc-delay`.
   */
  async replaceTicket(upload: Upload, ticket: Ticket, counter: number): Promise<void> {
    const { node } = this;
    const recentMs = node.nowMs() - node.config.gcDelayMs / 2;
    const hlc = Math.max(counter + 1, hlcOfWallMs(recentMs));
    const record = this.recordOf(plainValue(hlc, TICKET_VALUE.encode(ticket)));
    await this.writeOnce(ticketPlace(node, upload), record, "delete");
  }

  /**
   * @param record the bytes of the chunk, after `PLAIN_HEAD_BYTES`
   * @param onReleased called when `record` may be overwritten; never after a retry or a missing reply
   */
  putChunk(
    upload: Upload,
    index: number,
    record: Uint8Array,
    onReleased: () => void,
  ): Promise<void> {
    const place = chunkPlace(this.node, upload, index);
    const recordAt = (counter: number): Uint8Array => {
      completePlainValue(record, this.actor, counter);
      return record;
    };
    return this.write(place, recordAt, PATIENCE_MS, "chunk", onReleased);
  }

  /** The ticket is deleted after all chunks. */
  async deleteAll(upload: Upload, count: number): Promise<void> {
    const indexes = Array.from({ length: count }, (_, index) => index);
    await forEachConcurrently(UNDER_WAY_MAX, indexes, (index) =>
      this.delete(chunkPlace(this.node, upload, index)),
    );
    await this.delete(ticketPlace(this.node, upload));
  }

  private delete(place: KeyPlace): Promise<void> {
    return this.write(place, (hlc) => this.recordOf(tombstone(hlc)), PATIENCE_MS, "delete");
  }

  private recordOf(payload: Payload): Uint8Array {
    return encodeState(recordOf({ actor: this.actor, counter: payload.hlc, payload }));
  }

  /** Retries transient failures. */
  private async write(
    place: KeyPlace,
    recordAt: (counter: number) => Uint8Array,
    patienceMs: number,
    purpose: WritePurpose = "put",
    onReleased?: () => void,
  ): Promise<void> {
    const { clock } = this.node;
    const untilMs = clock.monoMs() + patienceMs;
    // A message of a failed attempt may still be queued with the record.
    for (let release = onReleased; ; release = undefined)
      try {
        return await this.writeOnce(place, recordAt(this.node.tick()), purpose, release);
      } catch (thrown) {
        const isPassing = thrown instanceof HutchError && PASSING.has(thrown.code);
        if (!isPassing || this.isStopping || clock.monoMs() >= untilMs) throw thrown;
        await clock.sleep(PAUSE_MS);
      }
  }

  /** A layout change waits only for this one write, not for the whole value. */
  private async writeOnce(
    place: KeyPlace,
    encoded: Uint8Array,
    purpose: WritePurpose,
    onReleased?: () => void,
  ): Promise<void> {
    const { writes } = this.node.work;
    if (this.isStopping)
      throw new HutchError("shutting-down", "Cannot go on: the node is shutting down");
    await this.untilAdmitted(purpose);
    const epoch = writes.enter();
    try {
      const record = decodeRecord(encoded);
      await spreadState(this.shared, { place, record, isStrict: true, onReleased }, encoded);
    } finally {
      writes.leave(epoch);
    }
  }

  /**
   * While the disk lags, small writes are only slowed down. A large upload would continue until all writes stall, so it
   * waits. It rechecks periodically, because a flush never ends on a full disk.
   */
  private async untilAdmitted(purpose: WritePurpose): Promise<void> {
    const { store, clock } = this.node;
    const untilMs = clock.monoMs() + PATIENCE_MS;
    for (let pause = store.admit(purpose); pause !== undefined; pause = store.admit(purpose)) {
      if (clock.monoMs() >= untilMs)
        throw new HutchError("overloaded", "Cannot store the value: the disk is behind");
      await Promise.race([pause, clock.sleep(PAUSE_MS)]);
    }
  }
}

const PASSING: ReadonlySet<string> = new Set([
  "unavailable",
  "overloaded",
  "write-indeterminate",
  "not-owner",
]);
