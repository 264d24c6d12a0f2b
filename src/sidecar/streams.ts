/**
 * The responses that are being streamed to callers. A piece is taken from the node when the caller can accept one.
 *
 * Invariant: if one side breaks, the other is aborted, so a partial response never looks complete.
 *
 * A node sends something on a watch every few seconds. One timer breaks those on which it has fallen silent, and is off
 * while there are none.
 */
import { WATCH_SILENT_MS } from "../client/operations/watching.ts";
import { type Platform, whenAborted } from "../client/platform/platform.ts";
import type { Incoming } from "./incoming.ts";

/** As on a node, a caller that reads nothing for this long is disconnected. */
const SILENCE_SECONDS = 120;
const SWEEP_MS = 1000;

/** A stream that has no end of its own. */
interface Endless {
  /** When its node was asked for the piece that is pending. */
  askedMs: number;
  readonly abort: () => void;
  readonly onSilent: () => void;
}

export interface StreamEvents {
  /** Is called once, however the stream ends. */
  readonly onEnd: () => void;
  /** Marks a stream without an end, and is called if that is broken because of its node's silence. */
  readonly onSilent?: (() => void) | undefined;
  /** Is called before each piece is passed on, and at the end. */
  readonly onMove?: (() => void) | undefined;
}

export class Streams {
  count: number = 0;
  readonly #platform: Platform;
  readonly #endless = new Set<Endless>();
  #stopSweeps: (() => void) | undefined;
  #isStopping = false;

  constructor(platform: Platform) {
    this.#platform = platform;
  }

  pass(
    incoming: Incoming,
    source: ReadableStream<Uint8Array>,
    { onEnd, onSilent, onMove }: StreamEvents,
  ): ReadableStream<Uint8Array> {
    const reader = source.getReader();
    let controller!: ReadableStreamDefaultController<Uint8Array>;
    let isOpen = true;
    const end = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.count--;
      onEnd();
      if (endless) this.#forget(endless);
      stopListening();
      onMove?.();
      // It rejects if the node's side is the broken one.
      reader.cancel().catch(() => undefined);
    };
    const abort = (): void => {
      // The server would print an error that has a reason.
      if (isOpen) controller.error(undefined);
      end();
    };
    const endless = onSilent && { askedMs: Infinity, abort, onSilent };
    const pass = ({ value }: { readonly value?: Uint8Array | undefined }): void => {
      if (!isOpen) return;
      if (endless) endless.askedMs = Infinity;
      if (value === undefined) {
        end();
        return controller.close();
      }
      onMove?.();
      controller.enqueue(value);
    };
    const stream = new ReadableStream<Uint8Array>({
      start: (given) => void (controller = given),
      pull: () => {
        if (endless) endless.askedMs = this.#platform.nowMs();
        return reader.read().then(pass, abort);
      },
      cancel: end,
    });
    const stopListening = whenAborted(incoming.signal, abort);
    this.count++;
    if (endless && this.#endless.add(endless).size === 1) this.#sweepLater();
    incoming.allowSilence(SILENCE_SECONDS);
    if (incoming.signal.aborted || (endless && this.#isStopping)) abort();
    return stream;
  }

  /** Breaks the watches, whose callers then resume them. */
  stop(): void {
    this.#isStopping = true;
    for (const { abort } of this.#endless) abort();
  }

  #forget(endless: Endless): void {
    this.#endless.delete(endless);
    if (this.#endless.size === 0) this.#stopSweeps?.();
  }

  #sweepLater(): void {
    this.#stopSweeps = this.#platform.alarm(SWEEP_MS, () => {
      this.#sweepLater();
      const sinceMs = this.#platform.nowMs() - WATCH_SILENT_MS;
      for (const { askedMs, abort, onSilent } of this.#endless) {
        if (askedMs > sinceMs) continue;
        onSilent();
        abort();
      }
    });
  }
}
