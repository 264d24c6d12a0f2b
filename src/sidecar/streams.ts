/**
 * The responses that are being streamed to callers. A piece is taken from the node when the caller can accept one.
 *
 * Invariant: if one side breaks, the other is aborted, so a partial response never looks complete.
 */
import { whenAborted } from "../client/platform/platform.ts";
import type { Incoming } from "./incoming.ts";

/** As on a node, a caller that reads nothing for this long is disconnected. */
const SILENCE_SECONDS = 120;

export class Streams {
  count: number = 0;
  /** The functions that abort the streams which have no end of their own. */
  readonly #endless = new Set<() => void>();
  #isStopping = false;

  /**
   * @param onEnd is called once, however the stream ends
   * @param onMove is called before each piece is passed on, and at the end
   */
  pass(
    incoming: Incoming,
    source: ReadableStream<Uint8Array>,
    isEndless: boolean,
    onEnd: () => void,
    onMove?: () => void,
  ): ReadableStream<Uint8Array> {
    const reader = source.getReader();
    let controller!: ReadableStreamDefaultController<Uint8Array>;
    let isOpen = true;
    const end = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.count--;
      onEnd();
      this.#endless.delete(abort);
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
    const pass = ({ value }: { readonly value?: Uint8Array | undefined }): void => {
      if (!isOpen) return;
      if (value === undefined) {
        end();
        return controller.close();
      }
      onMove?.();
      controller.enqueue(value);
    };
    const stream = new ReadableStream<Uint8Array>({
      start: (given) => void (controller = given),
      pull: () => reader.read().then(pass, abort),
      cancel: end,
    });
    const stopListening = whenAborted(incoming.signal, abort);
    this.count++;
    if (isEndless) this.#endless.add(abort);
    incoming.allowSilence(SILENCE_SECONDS);
    if (incoming.signal.aborted || (isEndless && this.#isStopping)) abort();
    return stream;
  }

  /** Breaks the watches, whose callers then resume them. */
  stop(): void {
    this.#isStopping = true;
    for (const abort of this.#endless) abort();
  }
}
