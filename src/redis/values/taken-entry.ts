/** A deleted value in a reply, with its type, expiry and metadata, so that another key can get it (`rename.ts`). */
import { byteText, bytesOfText } from "../byte-text.ts";
import { decodeCall, encodeCall } from "../call-message.ts";
import { CommandError } from "../reply.ts";
import type { Entry } from "../limits/room.ts";
import { type StoredEntry, storedOf } from "./stored-entry.ts";

/** In the form in which the other keys of a call travel. */
export function takenText(entry: Entry): string {
  const others = [{ key: "", entry: storedOf(entry) }];
  return byteText(encodeCall({ key: "", commands: [], others }));
}

export function takenEntry(text: string): StoredEntry {
  const entry = decodeCall(bytesOfText(text)).others[0]?.entry;
  if (entry === undefined) throw new CommandError("ERR Cannot read the value that was renamed");
  return entry;
}
