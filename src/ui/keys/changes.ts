/**
 * Keeps the list current: while the page is visible, the node streams its changes. A page takes one
 * of the six connections that a browser has to one host, and gives it back when it is hidden.
 */
import { useEffect } from "preact/hooks";
import { BUCKET_NAME } from "../../base/bucket-name.ts";
import { client, isProblem } from "../api.ts";
import { whileSeen } from "../parts/seen.ts";
import type { KeysPlace } from "./keys-place.ts";
import { identityOf } from "./stored-key.ts";

/** Changes within this time are shown together. */
const GATHER_MS = 300;
/** A node that has ended the stream is left alone for a while. */
const PAUSE_MS = 5000;

/** Calls `changed` some time after a key of the list has changed, and when the page is visible again. */
export function useChanges(at: KeysPlace, changed: () => void): void {
  useEffect(() => {
    if (!BUCKET_NAME.test(at.bucket)) return undefined;
    let wasHidden = document.hidden;
    return whileSeen((signal) => {
      if (wasHidden) changed();
      wasHidden = true;
      void watch(at, changed, signal);
    });
  }, [at.bucket, identityOf(at.prefix)]);
}

/** After a break the whole list is fetched again, so nothing has to be caught up with. */
async function watch(
  { bucket, prefix }: KeysPlace,
  changed: () => void,
  signal: AbortSignal,
): Promise<void> {
  let timer = 0;
  const later = (): void => {
    timer ||= window.setTimeout(() => {
      timer = 0;
      changed();
    }, GATHER_MS);
  };
  signal.addEventListener("abort", () => window.clearTimeout(timer));
  while (!signal.aborted) {
    try {
      for await (const line of client.watch(bucket, { prefix: prefix.bytes, signal }))
        if (line.id === undefined && line.ready === undefined) later();
    } catch (thrown) {
      // The token may not allow watching, or a node may not support it yet. The list then works
      // without updates.
      if (isProblem(thrown) && thrown.status !== 503 && thrown.code !== "too-old") return;
    }
    await new Promise((resolve) => window.setTimeout(resolve, PAUSE_MS));
    if (!signal.aborted) later();
  }
}
