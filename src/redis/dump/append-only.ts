/**
 * Recognises the append-only files (AOF) of Redis and Valkey, which an import refuses: only a server
 * can replay their commands.
 *
 *   before Redis 7   one file: perhaps a dump, then commands
 *   from Redis 7     a folder: a base (a dump, or commands), files of later commands, and a manifest
 */

export const APPEND_ONLY = "an append-only file (AOF) of Redis, whose commands are not replayed";
export const MAKE_A_DUMP =
  "make a dump with `redis-cli --rdb dump.rdb` from a server that has loaded it, and import that";

/** A command in RESP, or the timestamp before it. */
export function beginsCommands(text: string): boolean {
  return /^(?:\*\d+\r\n\$\d|#TS:\d)/.test(text);
}

export interface ManifestEntry {
  readonly name: string;
  /** The file has the commands since the base. */
  readonly isIncrement: boolean;
}

/** Returns no entries for a text that is no manifest. */
export function manifestEntries(text: string): ManifestEntry[] {
  const lines = text.matchAll(/file (?:"(.+)"|(\S+)) seq \d+ type ([bhi])\b.*\s*/gy);
  return Array.from(lines, ([, quoted, plain, type]) => ({
    name: quoted ?? plain!,
    isIncrement: type === "i",
  }));
}
