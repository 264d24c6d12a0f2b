/**
 * Fetched data with its state: the last value, whether a request is in flight, and the last error.
 *
 * The last value stays on the page during a reload, so the layout does not jump. An obsolete
 * request is aborted and its response is never shown.
 */
import { useCallback, useEffect, useState } from "preact/hooks";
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
  readonly value: Value | undefined;
  readonly error: string;
}

/** `id` names what `load` fetches: another id, another value. Nothing is fetched for an empty one. */
export function useLoaded<Value>(
  id: string,
  load: (signal: AbortSignal) => Promise<Value>,
  { everyMs = 0, version }: LoadOptions = {},
): Loaded<Value> {
  const [known, setKnown] = useState<Known<Value>>({ id: "", value: undefined, error: "" });
  const [turn, setTurn] = useState(0);
  const [loadedTurn, setLoadedTurn] = useState(-1);
  useEffect(() => {
    if (id === "") return undefined;
    const abort = new AbortController();
    const settle = (value: Value | undefined, error: string): void => {
      if (abort.signal.aborted) return;
      setKnown((before) => ({
        id,
        value: value ?? (before.id === id ? before.value : undefined),
        error,
      }));
      setLoadedTurn(turn);
    };
    load(abort.signal).then(
      (value) => settle(value, ""),
      (thrown: unknown) => settle(undefined, wordsOf(thrown)),
    );
    return () => abort.abort();
    // `load` is recreated on every render, so the other dependencies determine when it has changed.
  }, [id, turn, version]);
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
    isLoading: id !== "" && !(isKnown && loadedTurn === turn),
    again,
  };
}

/** The JSON response to a GET, which is of its route's own type. Nothing is fetched for an empty path. */
export function useAnswer<Answer>(path: string, options?: LoadOptions): Loaded<Answer> {
  return useLoaded(path, (signal) => getJson<Answer>(path, signal), options);
}
