/**
 * A place that holds backups: a directory, or a prefix in S3-compatible object storage.
 *
 * Names are relative to the place and use "/" between folders. Every method rejects with a `HutchError` that names the
 * place and the cause; one that the storage has caused has the member `place` in its data.
 */

import { HutchError } from "../../base/errors.ts";
import { visible } from "../../base/text/visible.ts";
import { observer } from "../observer/observer.ts";

/** The folder of a place that holds the uploaded node snapshots (`snapshots/archive.ts`). */
export const NODE_SNAPSHOTS = "node-snapshots";

export interface Place {
  /** The place as the user types it. */
  readonly shown: string;
  /** The place below this one; nothing is created. */
  child(name: string): Place;
  /** Stores a small file atomically and durably, and replaces a file of that name. */
  write(name: string, bytes: Uint8Array): Promise<void>;
  /** Reads a small file; `undefined` where it does not exist. */
  read(name: string): Promise<Uint8Array | undefined>;
  /**
   * Begins a file of any length (`saved-file.ts`).
   *
   * @param kept an earlier `FileSink.sync` returned it; the file continues there
   */
  create(name: string, kept?: Extent): Promise<FileSink>;
  /** Streams a file. Rejects with `no-such-snapshot` where it does not exist. */
  stream(name: string, chunkBytesMax?: number): AsyncIterable<Uint8Array>;
  /** The files and folders directly in this place, in any order; none where the place does not exist. */
  list(): AsyncIterable<Listed>;
  /** Removes a file; a missing file is no error. */
  remove(name: string): Promise<void>;
  /** Removes this place with everything below it. */
  removeAll(): Promise<void>;
}

export interface Listed {
  readonly name: string;
  readonly isFolder: boolean;
  /** 0 for a folder. */
  readonly bytes: number;
  /** Unix time of the last change; 0 for a folder. */
  readonly modifiedMs: number;
}

/** The durable content of a file. */
export interface Extent {
  /** The length of the content, before compression. */
  readonly bytes: number;
  /** The number of gzip parts that hold the content (`packed-file.ts`); absent for a plain file. */
  readonly parts?: number;
}

export interface FileSink {
  /** The caller may reuse `bytes` when the promise has settled. */
  write(bytes: Uint8Array): Promise<void>;
  /** Makes everything that was written durable. */
  sync(): Promise<Extent>;
  /** Releases the sink, and drops unsynced data. Never rejects. */
  close(): Promise<void>;
}

/** The path of a file of `place`, for messages. */
export function shownIn(place: Place, name: string): string {
  return place.child(name).shown;
}

/** Whether the storage works, but refuses this file: for its owner, a retention lock or an archive class. */
export function isRefused(error: unknown): error is HutchError {
  return (
    error instanceof HutchError &&
    "place" in error.data &&
    ["permission-denied", "bad-config"].includes(error.code)
  );
}

/**
 * Removes a file that has only served the command itself. Credentials that may not delete are a usual protection of
 * backups, so their refusal is a warning.
 */
export async function removeIfAllowed(place: Place, name: string): Promise<void> {
  try {
    await place.remove(name);
  } catch (error) {
    if (!isRefused(error)) throw error;
    observer.warn(
      `${visible(shownIn(place, name))} stays, because it may not be deleted; it does no harm`,
    );
  }
}
