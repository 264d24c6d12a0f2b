/** What a command keeps of the keys that it reads, and how it reads many of them (`bucket-commands.ts`). */
import { CommandError } from "./reply.ts";
import type { StoredEntry } from "./values/stored-entry.ts";

/** Keys of one command that wait for their read at the same time. */
const READS_AT_ONCE = 1024;

/** Extracts the retained part of a key's visible value. Its bytes are valid only during the call. */
export interface Take<Taken> {
  (stored: StoredEntry, key: string, etag: string | undefined): Taken;
  /** The same, if that takes no time or memory to speak of. */
  readonly atNoCost?: (stored: StoredEntry, key: string, etag: string) => Taken | undefined;
  readonly isValueUnused?: boolean;
}

export type Found<Taken> = Map<string, Taken | undefined>;

export async function collectInto<Taken>(
  found: Found<Taken>,
  keys: readonly string[],
  read: (key: string) => Taken | undefined | Promise<Taken | undefined>,
): Promise<Found<Taken>> {
  for (let at = 0; at < keys.length; at += READS_AT_ONCE) {
    const some = keys.slice(at, at + READS_AT_ONCE);
    // Each read is wrapped in a promise: if one is refused at once, later failures of the others must still be handled.
    const taken = await Promise.all(some.map(async (key) => read(key)));
    for (const [index, key] of some.entries()) found.set(key, taken[index]);
  }
  return found;
}

/** Refuses a command on several keys as soon as it has read too much. */
export function limitedTo<Taken>(bytesMax: number, take: Take<Taken>): Take<Taken> {
  let bytes = 0;
  return (stored, key, etag) => {
    bytes += stored.bytes.length;
    if (bytes <= bytesMax) return take(stored, key, etag);
    throw new CommandError(
      `ERR Cannot read more than ${bytesMax} bytes of values in one command; request fewer keys`,
    );
  };
}
