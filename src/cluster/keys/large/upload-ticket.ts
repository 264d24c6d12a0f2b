/**
 * The ticket of a running upload. It is renewed also while the client sends nothing, because `chunk-sweep.ts` takes an
 * upload with an old ticket for abandoned.
 *
 * Invariant: an upload fails if its ticket has ever been old enough for the sweep to delete its chunks.
 *
 * A renewal is due every eighth of `gc-delay`, until the key is written. A ticket grows that old only on a suspended
 * node, or while its replicas are unreachable.
 */
import { OneByOne } from "../../../base/concurrency/one-by-one.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Timer } from "../../../ports/clock.ts";
import { unattended } from "../../../ports/logger.ts";
import { type ChunkWrites, SHORT_PATIENCE_MS } from "./chunk-writes.ts";
import type { Upload } from "./chunks.ts";

/** A running upload renews its ticket this many times within `gc-delay`. */
const SIGNS_OF_LIFE = 8;

export class UploadTicket {
  readonly #writes: ChunkWrites;
  readonly #upload: Upload;
  readonly #key: Uint8Array;
  /** A retried write would otherwise replace a later one, which counts more chunks. */
  readonly #queue = new OneByOne();
  #count = 0;
  /** When the last successful write began. On some platforms, only the wall clock shows a suspend at once. */
  #written: { readonly nowMs: number; readonly wallMs: number } | undefined;
  #renewal: Timer | undefined;
  #isStopped = false;

  constructor(writes: ChunkWrites, upload: Upload, key: Uint8Array) {
    this.#writes = writes;
    this.#upload = upload;
    this.#key = key;
  }

  /** Resolves when the ticket is durable, and no chunk can have been deleted. */
  write(count = this.#count): Promise<void> {
    this.#count = count;
    return this.#queue.run(() => this.#put().finally(() => this.#renewLater()));
  }

  /** Ends the renewals. Resolves when no write is in flight, and never rejects. */
  stop(): Promise<unknown> {
    this.#isStopped = true;
    this.#renewal?.cancel();
    return this.#queue.ended;
  }

  /** Throws if a sweep may have deleted chunks. */
  expectKept(): void {
    if (this.#written === undefined) return;
    const { node } = this.#writes;
    const { gcDelayMs, driftMaxMs } = node.config;
    const { nowMs, wallMs } = this.#written;
    const ageMs = Math.max(node.nowMs() - nowMs, node.clock.wallMs() - wallMs);
    // A sweep waits `gc-delay` by its own clock, and half of that by the horizon, which this node's clock holds back.
    if (ageMs < Math.max(gcDelayMs - driftMaxMs, gcDelayMs / 2)) return;
    throw new HutchError(
      "unavailable",
      `Cannot store the value: its upload was held up for ${Math.round(ageMs / 1000)} s, so ` +
        "garbage collection may have deleted its first chunks (gc-delay); upload it again",
    );
  }

  async #put(): Promise<void> {
    const { node } = this.#writes;
    const begun = { nowMs: node.nowMs(), wallMs: node.clock.wallMs() };
    const ticket = { key: this.#key, count: this.#count, freeSinceMs: 0 };
    const patienceMs = this.#written === undefined ? SHORT_PATIENCE_MS : undefined;
    await this.#writes.putTicket(this.#upload, ticket, patienceMs);
    this.expectKept();
    this.#written = begun;
  }

  #renewLater(): void {
    const { clock, config, logger } = this.#writes.node;
    this.#renewal?.cancel();
    if (this.#isStopped) return;
    this.#renewal = clock.after(
      config.gcDelayMs / SIGNS_OF_LIFE,
      () => void unattended(logger, "upload_not_renewed", () => this.write()),
    );
  }
}
