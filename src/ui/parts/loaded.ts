/**
 * Fetched data with its state: the last value, whether a request is in flight, and the last error.
 *
 * The last value stays on the page during a reload, so the layout does not jump. A reload waits for
 * the running request, because nothing would ever arrive if reloads came faster than responses. All
 * reloads that have waited become one. A request for another id is aborted, and is never shown.
 */
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { getJson, wordsOf } from "../api.ts";

export interface Loaded<Value> {
  /** The last response; it stays when a later request fails. */
  readonly value: Value | undefined;
  readonly error: string;
  readonly isLoading: boolean;
  /** Fetches it again. */
  readonly again: () => void;
}

export interface LoadOptions {
  /** How often it is fetched again while the page is visible. Left out: only when something below changes. */
  readonly everyMs?: number;
  /** A further dependency besides `id`. The old value is shown until the new one arrives. */
  readonly version?: unknown;
}

interface Known<Value> {
  /** Identifies the value. */
  readonly id: string;
  /** The number of reloads that had been asked for when its request began. */
  readonly turn: number;
  readonly value: Value | undefined;
  readonly error: string;
}

interface Load {
  readonly turn: number;
  readonly version: unknown;
  readonly abort: AbortController;
  readonly startedMs: number;
  hasEnded: boolean;
}

/** A reload aborts a request of this age, whose connection may be dead. */
const WAIT_MS_MAX = 60_000;

const UNKNOWN = { id: "", turn: 0, value: undefined, error: "" };

/** `id` names what `load` fetches: another id, another value. Nothing is fetched for an empty one. */
export function useLoaded<Value>(
  id: string,
  load: (signal: AbortSignal) => Promise<Value>,
  { everyMs = 0, version }: LoadOptions = {},
): Loaded<Value> {
  const [known, setKnown] = useState<Known<Value>>(UNKNOWN);
  const [turn, setTurn] = useState(0);
  const last = useRef<Load>(undefined);
  useEffect(
    () => () => {
      last.current?.abort.abort();
      last.current = undefined;
    },
    [id],
  );
  const start = (): void => {
    last.current?.abort.abort();
    const abort = new AbortController();
    const started: Load = { turn, version, abort, startedMs: performance.now(), hasEnded: false };
    last.current = started;
    const settle = (value: Value | undefined, error: string): void => {
      if (abort.signal.aborted) return;
      started.hasEnded = true;
      setKnown((before) => ({
        id,
        turn,
        value: value ?? (before.id === id ? before.value : undefined),
        error,
      }));
    };
    load(abort.signal).then(
      (value) => settle(value, ""),
      (thrown: unknown) => settle(undefined, wordsOf(thrown)),
    );
  };
  useEffect(() => {
    const before = last.current;
    if (id === "" || (before?.turn === turn && before.version === version)) return undefined;
    if (before === undefined || before.hasEnded) return start();
    const timer = window.setTimeout(start, before.startedMs + WAIT_MS_MAX - performance.now());
    return () => window.clearTimeout(timer);
    // `load` is recreated on every render, so the other dependencies determine when it has changed.
    // `known` changes when a request ends, which starts the reload that has waited for it.
  }, [id, turn, version, known]);
  const again = useCallback(() => setTurn((before) => before + 1), []);
  useEffect(() => {
    if (everyMs === 0) return undefined;
    const timer = window.setInterval(() => document.hidden || again(), everyMs);
    return () => window.clearInterval(timer);
  }, [everyMs]);
  const isKnown = known.id === id;
  return {
    value: isKnown ? known.value : undefined,
    error: isKnown ? known.error : "",
    isLoading: id !== "" && !(isKnown && known.turn === turn),
    again,
  };
}

/** The JSON response to a GET, which is of its route's own type. Nothing is fetched for an empty path. */
export function useAnswer<Answer>(path: string, options?: LoadOptions): Loaded<Answer> {
  return useLoaded(path, (signal) => getJson<Answer>(path, signal), options);
}
