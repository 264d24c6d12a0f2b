/**
 * The engine prints nothing. It reports retries, warnings and progress to the observer of the process, which the
 * program sets before it runs a command. Results are returned, and failures are thrown.
 */

/** The progress of one piece of work. A share that is not finite is unknown. */
export interface Gauge {
  counted(share: number, records: number, unit: string): void;
  transferred(doneBytes: number, totalBytes: number): void;
  stop(): void;
}

export interface Observer {
  note(text: string): void;
  warn(text: string): void;
  /** Resolves when all notes have been taken, so that a slow reader slows the work down. */
  drained(): Promise<void>;
  gauge(): Gauge;
}

const ignore = (): void => undefined;

export let observer: Observer = {
  note: ignore,
  warn: ignore,
  drained: () => Promise.resolve(),
  gauge: () => ({ counted: ignore, transferred: ignore, stop: ignore }),
};

/** Disposing of the result brings the previous observer back. */
export function observeWith(next: Observer): Disposable {
  const previous = observer;
  observer = next;
  return { [Symbol.dispose]: () => void (observer = previous) };
}
