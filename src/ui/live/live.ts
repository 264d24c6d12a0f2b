/**
 * The node's live samples, one a second, shared by all views. The stream is read with `fetch`;
 * where it breaks it is opened again, after waits that double up to `WAIT_MAX_MS`. The last sample
 * stays on the screen, marked as stale. One `Live` for the page; it stops while the page is hidden.
 */
import { useLayoutEffect, useState } from "preact/hooks";
import { EventParser } from "../../client/wire/event-parser.ts";
import { sleep } from "../../client/platform/platform.ts";
import { webPlatform } from "../../client/platform/web-platform.ts";
import type { LiveSample, PastSample } from "../../http/api/live-api.ts";
import { NO_ANSWER, client, getJson, isProblem, wordsOf } from "../api.ts";
import { whileSeen } from "../parts/seen.ts";
import { session } from "../session/session.ts";
import { remembered, withRecorded } from "./history.ts";

/** `limited`: the node responds, but the token's scopes or its rate limit keep it from the samples. */
export type LiveStatus = "connecting" | "live" | "limited" | "gone";

export interface LiveState {
  readonly status: LiveStatus;
  /** Why it is limited or gone. */
  readonly reason: string;
  readonly sample: LiveSample | undefined;
  /** The last minutes, oldest first. */
  readonly history: readonly PastSample[];
  /** Whether the node did not send its history, so that the page has only its own samples. */
  readonly lacksPast: boolean;
}

/**
 * Addresses a per-node path to the node that the page shows, because behind a load balancer the
 * next response may come from another node. Returns "" until that node is known.
 */
export function atShownNode(path: string, { sample }: LiveState): string {
  return sample === undefined ? "" : `${path}?node=${encodeURIComponent(sample.node)}`;
}

const WAIT_MIN_MS = 500;
const WAIT_MAX_MS = 10_000;
/** A node that is silent for this long counts as gone. */
const SILENCE_MAX_MS = 5000;
const PATH = "/v1/admin/live";

const UNKNOWN: LiveState = {
  status: "connecting",
  reason: "",
  sample: undefined,
  history: [],
  lacksPast: false,
};

class Live {
  state: LiveState = UNKNOWN;
  readonly #listeners = new Set<() => void>();
  #stop = (): void => undefined;

  /** Runs while the page is visible. The samples of one token are not kept for the next. */
  start(): void {
    session.listen(() => {
      this.#set(UNKNOWN);
      this.retry();
    });
    this.retry();
  }

  listen(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Now instead of after the wait. */
  retry(): void {
    this.#stop();
    if (session.status !== "signed-out") this.#stop = whileSeen((signal) => void this.#run(signal));
  }

  async #run(signal: AbortSignal): Promise<void> {
    let waitMs = WAIT_MIN_MS;
    while (!signal.aborted) {
      let reason = "The server ended the connection";
      let refusal = 0;
      try {
        await this.#follow(signal);
      } catch (thrown) {
        // Browsers throw it where a connection breaks, and for mistakes of the page itself, which has none here.
        reason = thrown instanceof TypeError ? NO_ANSWER : wordsOf(thrown);
        if (isProblem(thrown)) refusal = thrown.status;
      }
      if (signal.aborted) return;
      if (this.state.status === "live") waitMs = WAIT_MIN_MS;
      if (refusal === 403) return this.#set({ ...UNKNOWN, status: "limited", reason });
      if (refusal === 429) this.#set({ ...UNKNOWN, status: "limited", reason });
      else this.#set({ ...this.state, status: "gone", reason });
      await sleep(webPlatform, waitMs, signal).catch(() => undefined);
      waitMs = Math.min(WAIT_MAX_MS, waitMs * 2);
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const silence = new AbortController();
    const either = AbortSignal.any([signal, silence.signal]);
    let timer = 0;
    const heard = (): void => {
      window.clearTimeout(timer);
      timer = window.setTimeout(() => silence.abort(new Error(NO_ANSWER)), SILENCE_MAX_MS);
    };
    try {
      const stream = await client.stream(PATH, "text/event-stream", either);
      const bytes = stream as ReadableStream<Uint8Array<ArrayBuffer>>; // never a SharedArrayBuffer
      const reader = bytes.pipeThrough(new TextDecoderStream(), { signal: either }).getReader();
      const parser = new EventParser();
      let count = 0;
      for (;;) {
        heard();
        const { done, value } = await reader.read();
        if (done) return;
        for (const { event, data } of parser.push(value)) {
          if (event !== "sample") continue;
          // The node that serves the page made it, to this type.
          const sample = JSON.parse(data) as LiveSample;
          if (count++ === 0) void this.#begin(sample, either);
          else
            this.#set({ ...this.state, sample, history: remembered(this.state.history, sample) });
        }
      }
    } finally {
      window.clearTimeout(timer);
    }
  }

  /** The first sample of a stream may cover no time, so the charts take the node's history instead. */
  async #begin(sample: LiveSample, signal: AbortSignal): Promise<void> {
    const isShown = (): boolean => this.state.sample?.node === sample.node;
    const history = isShown() ? this.state.history : [];
    this.#set({ status: "live", reason: "", sample, history, lacksPast: false });
    try {
      const path = atShownNode("/v1/admin/history", this.state);
      const { samples } = await getJson<{ samples: readonly PastSample[] }>(path, signal);
      if (isShown())
        this.#set({ ...this.state, history: withRecorded(this.state.history, samples) });
    } catch {
      // The charts work without the past, and say that it is missing.
      if (isShown() && !signal.aborted) this.#set({ ...this.state, lacksPast: true });
    }
  }

  #set(state: LiveState): void {
    this.state = state;
    for (const listener of this.#listeners) listener();
  }
}

export const live = new Live();

/** Draws the component anew with every sample. */
export function useLive(): LiveState {
  const [state, setState] = useState(live.state);
  useLayoutEffect(() => live.listen(() => setState(live.state)), []);
  return state;
}
