/**
 * Prefetches one page of a scan, for a reader that must not wait between its snapshot and its batch. It is a dry run of
 * the scan on its own snapshot, and ends where the page does: at a limit, or at a run of deleted entries.
 */
import { CorruptionError } from "../../base/errors.ts";
import type { Snapshot } from "../snapshot.ts";

export interface PageExtent {
  readonly lower: Uint8Array;
  /** Exclusive. */
  readonly upper: Uint8Array;
  readonly entriesMax: number;
  readonly bytesMax: number;
}

/** Closes `snapshot`. Corruption ends it silently, because the page itself will hit and report it. */
export async function prefetchPage(snapshot: Snapshot, page: PageExtent): Promise<void> {
  try {
    const iterator = snapshot.scan({ withLost: true });
    iterator.limit = page.upper;
    iterator.seek(page.lower);
    for (let entries = 0, bytes = 0; ; entries++) {
      await iterator.whenFetched();
      if (!iterator.isValid || entries >= page.entriesMax || bytes >= page.bytesMax) return;
      await iterator.whenValueCached();
      bytes += iterator.valueEnd - iterator.valueStart;
      iterator.next();
    }
  } catch (thrown) {
    if (!(thrown instanceof CorruptionError)) throw thrown;
  } finally {
    snapshot.close();
  }
}
