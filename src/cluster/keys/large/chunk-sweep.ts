/**
 * Frees the disk space of unreachable large values: they were replaced or deleted, or their upload never ended.
 *
 * The first replica of an upload's ticket reads the key from *all* its replicas. If no version refers to the upload,
 * the ticket records since when. If that still holds after `gc-delay`, and the horizon has passed the upload, the
 * chunks and the ticket are deleted. By then no write that refers to the upload can be in flight or in a hint, and its
 * last reader has ended. One unresponsive replica postpones this, because it may have the only copy of a version.
 *
 * A sweep reads all tickets, because live values keep theirs, at the pace of background work. The next one begins at
 * most an hour after its end.
 */
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { equalBytes } from "../../../base/bytes.ts";
import { HutchError, messageOf } from "../../../base/errors.ts";
import { largeValueIn } from "../../../causality/large-value.ts";
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import { type Record, decodeRecord } from "../../../causality/record.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { TICKET_VALUE, type Ticket, type Upload, ticketPlace } from "./chunks.ts";
import { type OpenTicket, ticketsIn } from "./tickets.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { Routine, sweepEveryMs } from "../../peers/pacing/routine.ts";
import type { ChunkWrites } from "./chunk-writes.ts";
import type { Coordination } from "../replicated/coordination.ts";
import { gatherState } from "../replicated/coordinate-get.ts";

const READ_MS_MAX = 5000;
/** An estimate of the work for one ticket. The elapsed time is mostly spent waiting for the replicas. */
const LOOK_WORK_MS = 0.25;

export class ChunkSweep {
  /** For the metrics. */
  readonly counters = { sweeps: 0, freed: 0, postponed: 0 };
  private readonly shared: Coordination;
  private readonly node: LocalNode;
  private readonly writes: ChunkWrites;
  readonly rounds: Routine;

  constructor(shared: Coordination, writes: ChunkWrites) {
    this.shared = shared;
    this.node = shared.node;
    this.writes = writes;
    const { clock, config } = this.node;
    this.rounds = new Routine(clock, sweepEveryMs(config.gcDelayMs), () => this.sweep());
  }

  /** A sweep needs all replicas, and frees nothing behind an old horizon. */
  start(): void {
    const { node, rounds } = this;
    if (node.store.isNew) return rounds.start();
    rounds.startWhen(() => {
      const { view, config } = node;
      const { horizon } = node.time;
      const isRecent = horizon.reachedMs >= node.nowMs() - config.gcDelayMs / 2;
      return isRecent && view.isServing(node.id) && view.down.length === 0;
    });
  }

  /** Never rejects. */
  private async sweep(): Promise<void> {
    const { view, store } = this.node;
    this.counters.sweeps++;
    for (const partition of view.held(1)) {
      try {
        await this.sweepPartition(partition);
      } catch (thrown) {
        if (!(thrown instanceof HutchError || thrown instanceof DecodeError)) throw thrown;
        store.reportDamage(thrown);
        this.postpone(thrown);
      }
    }
  }

  private async sweepPartition(partition: number): Promise<void> {
    const { clock, store, parameters, work } = this.node;
    let from: Uint8Array | undefined;
    do {
      const { view, id } = this.node;
      if (this.rounds.isStopped) return;
      if (view.preferredAt(partition, 0) !== id || !view.isServing(id)) return;
      const startMs = clock.monoMs();
      const page = await ticketsIn(store, partition, parameters.sweepPageTickets, from);
      await work.pace.rest(clock.monoMs() - startMs, 0);
      for (const ticket of page.tickets) {
        if (this.rounds.isStopped) return;
        await this.look(ticket);
        await work.pace.rest(LOOK_WORK_MS, 0);
      }
      from = page.next;
    } while (from !== undefined);
  }

  private async look(held: OpenTicket): Promise<void> {
    const { bucketName, uploadId, freeSinceMs, hlc, key } = held;
    const { node, writes } = this;
    const nowMs = node.nowMs();
    // A running upload rewrites its ticket periodically.
    const quietSinceMs = Math.max(freeSinceMs, wallMsOfHlc(hlc));
    const { gcDelayMs } = node.config;
    // The version that refers to the upload may have been written well after its last ticket.
    const isDelivered = node.time.horizon.reachedMs >= wallMsOfHlc(hlc) + gcDelayMs / 2;
    const isDue = freeSinceMs > 0 && nowMs - quietSinceMs >= gcDelayMs && isDelivered;
    try {
      const place = node.buckets.placeOf(node.buckets.get(bucketName), key);
      // An absent member may have the only version that refers to the upload.
      if (node.view.state.isHeldByAbsent(place.partition)) return;
      const isFree = !names(await this.stateOf(place, "ALL"), uploadId);
      if (isFree === freeSinceMs > 0 && !isDue) return;
      // The local replica of the ticket may be stale, and count fewer chunks.
      const found = await this.ticketOf(held);
      if (found === undefined || found.ticket.freeSinceMs !== freeSinceMs) return;
      const { ticket, counter } = found;
      if (isFree && isDue) {
        await writes.deleteAll(held, ticket.count);
        this.counters.freed++;
      } else {
        const marked = { ...ticket, freeSinceMs: isFree ? nowMs : 0 };
        await writes.replaceTicket(held, marked, counter);
      }
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      this.postpone(thrown);
    }
  }

  private async ticketOf(
    upload: Upload,
  ): Promise<{ readonly ticket: Ticket; readonly counter: number } | undefined> {
    const [entry] = await this.stateOf(ticketPlace(this.node, upload), "QUORUM");
    const newest = entry?.values.at(-1);
    if (newest?.payload.isTombstone !== false) return undefined;
    return { ticket: TICKET_VALUE.decode(newest.payload.value), counter: newest.counter };
  }

  private postpone(thrown: unknown): void {
    this.counters.postponed++;
    if (!this.rounds.isStopped)
      this.node.warnings.warn("chunk_sweep_postponed", { reason: messageOf(thrown) });
  }

  /** The merged state at that consistency level. Throws if too few replicas respond. */
  private async stateOf(place: KeyPlace, level: "QUORUM" | "ALL"): Promise<Record> {
    const value = await gatherState(this.shared, place, level, READ_MS_MAX);
    return value === undefined ? [] : decodeRecord(value);
  }
}

/** An expired version counts too, because its record exists until it is garbage-collected. */
function names(record: Record, uploadId: Uint8Array): boolean {
  return record.some(({ values }) =>
    values.some(({ payload }) => {
      const large = payload.piece === undefined ? largeValueIn(payload) : undefined;
      return large !== undefined && equalBytes(large.uploadId, uploadId);
    }),
  );
}
