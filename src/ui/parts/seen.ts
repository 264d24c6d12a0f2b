/** Work that runs only while the page is visible. */

/**
 * Begins `work` now, or when the page becomes visible, and again each time it does; its signal
 * aborts when the page is hidden.
 *
 * @returns a function that ends it
 */
export function whileSeen(work: (signal: AbortSignal) => void): () => void {
  let abort = new AbortController();
  const turn = (): void => {
    abort.abort();
    if (document.hidden) return;
    abort = new AbortController();
    work(abort.signal);
  };
  document.addEventListener("visibilitychange", turn);
  turn();
  return () => {
    document.removeEventListener("visibilitychange", turn);
    abort.abort();
  };
}
