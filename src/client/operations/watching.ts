/**
 * The lines of a watch, from whatever node has them: a stream that breaks, ends or falls silent is
 * opened again, at the last id that was received.
 */

import { HutchError } from "../../base/errors.ts";
import { RequestError } from "../values/errors.ts";
import type { ListedJson } from "../wire/listing.ts";
import { type Platform, sleep, whenAborted } from "../platform/platform.ts";
import { isAwayOrBusy } from "../transport/retry.ts";

/** An id comes every second, so a node that is silent for this long counts as dead. */
export const WATCH_SILENT_MS: number = 10_000;
const PAUSE_MS_MIN = 100;
const PAUSE_MS_MAX = 5000;
/** A watch fails when this many connections in a row break inside the same backlog, and get no further. */
const CUTS_MAX = 3;

export interface WatchLine extends Partial<ListedJson> {
  readonly deleted?: true;
  readonly expired?: true;
  /** The backlog of changes has been delivered. */
  readonly ready?: true;
  /** The position at which to resume, on any node. */
  readonly id?: string;
}

/**
 * Ends with its reader, or with `signal`. A failure at the start is thrown; a later one only if a
 * retry would fail too.
 *
 * @param open opens the lines from a position, on some node
 * @param since "0" for all existing keys, "" for new changes only
 */
export async function* watchLines(
  open: (since: string) => Promise<ReadableStream<Uint8Array>>,
  platform: Platform,
  since: string,
  signal?: AbortSignal,
): AsyncGenerator<WatchLine, void, undefined> {
  const beginning = new Beginning();
  const progress = new Progress();
  let marker = since;
  let hasHeard = false;
  for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    try {
      for await (const line of linesIn(await open(marker), platform, signal)) {
        hasHeard = true;
        pauseMs = PAUSE_MS_MIN;
        if (marker === "0") yield* beginning.hear(line);
        progress.note(line, marker);
        marker = line.id ?? marker;
        yield line;
      }
    } catch (thrown) {
      signal?.throwIfAborted();
      if (!hasHeard || !isAwayOrBusy(thrown)) throw thrown;
    }
    progress.connectionEnded();
    beginning.again();
    await sleep(platform, pauseMs, signal);
  }
}

/** Notices a watch that would repeat the start of its backlog for ever. A connection without changes is an outage. */
class Progress {
  #hasAdvanced = false;
  #changeCount = 0;
  #changeCountMax = 0;
  #cutCount = 0;

  note({ id, ready }: WatchLine, marker: string): void {
    if (id === undefined && !ready) this.#changeCount++;
    else if (id !== marker) this.#hasAdvanced = true;
  }

  connectionEnded(): void {
    const count = this.#changeCount;
    if (this.#hasAdvanced) this.#changeCountMax = 0;
    else if (count > this.#changeCountMax) [this.#changeCountMax, this.#cutCount] = [count, 1];
    else if (count > 0 && ++this.#cutCount === CUTS_MAX)
      throw new RequestError(
        "unavailable",
        `Cannot watch: ${CUTS_MAX} connections broke within ${this.#changeCountMax} keys; ` +
          "raise the limits of the proxy, or watch a prefix",
      );
    [this.#hasAdvanced, this.#changeCount] = [false, 0];
  }
}

/**
 * The initial snapshot of all existing keys has its first id at its end. If it is interrupted, the
 * next one omits the keys deleted in between, so this class reports them.
 */
class Beginning {
  #told = new Set<string>();
  #earlier = new Set<string>();

  again(): void {
    for (const name of this.#told) this.#earlier.add(name);
    this.#told = new Set();
  }

  *hear({ key, keyB64, id }: WatchLine): Generator<WatchLine, void, undefined> {
    if (id === undefined) {
      this.#told.add(JSON.stringify(keyB64 === undefined ? { key } : { keyB64 }));
      return;
    }
    for (const name of this.#earlier)
      if (!this.#told.has(name)) yield { ...(JSON.parse(name) as WatchLine), deleted: true };
    this.#told = new Set();
    this.#earlier = new Set();
  }
}

async function* linesIn(
  body: ReadableStream<Uint8Array>,
  platform: Platform,
  signal: AbortSignal | undefined,
): AsyncGenerator<WatchLine, void, undefined> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  const cancel = (): void => void reader.cancel().catch(() => undefined);
  const stopListening = whenAborted(signal, cancel);
  let rest = "";
  try {
    for (;;) {
      const stopAlarm = platform.alarm(WATCH_SILENT_MS, cancel);
      const { done, value } = await reader.read().finally(stopAlarm);
      signal?.throwIfAborted();
      if (done) return;
      const text = decoder.decode(value, { stream: true });
      if (!text.includes("\n")) {
        rest += text;
        continue;
      }
      const lines = (rest + text).split("\n");
      rest = lines.pop()!; // a split text has one piece at least
      for (const line of lines) if (line !== "") yield lineOf(line);
    }
  } finally {
    stopListening();
    cancel();
  }
}

function lineOf(text: string): WatchLine {
  try {
    return JSON.parse(text) as WatchLine;
  } catch (cause) {
    throw new HutchError("internal", "Cannot read the node's change feed: it is not JSON", {
      cause,
    });
  }
}
