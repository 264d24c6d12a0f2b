/**
 * Commands on their way to the coordinator of their key (`minted-call.ts`).
 *
 *   call      the key to write text | commands | other keys, as they were read before | traits
 *   commands  count varint, each: count varint, texts
 *   others    count varint, each: key text, value u8 (0 for none): content type text, expiry varint, bytes
 *   traits    of each other key with a value: u8 (0 for none), encoding text, metadata, form u8. Left out where none
 *             has any.
 */
import { DecodeError } from "../base/encoding/byte-reader.ts";
import { TEXT_BYTES_MAX } from "../base/encoding/message-fields.ts";
import {
  bytes,
  choice,
  type Field,
  list,
  message,
  optional,
  struct,
  text,
  varint,
} from "../base/encoding/message-table.ts";
import { byteText, bytesOfText } from "./byte-text.ts";
import { FORMS, type Traits } from "./limits/room.ts";
import type { StoredEntry } from "./values/stored-entry.ts";

export interface Call {
  readonly key: string;
  readonly commands: readonly (readonly string[])[];
  readonly others: readonly OtherKey[];
}

export interface OtherKey {
  readonly key: string;
  readonly entry: StoredEntry | undefined;
}

/** As the last of the other keys, it asks for the basis of a write (`minted-call.ts`). No key has this name. */
export const ASKS_FOR_BASIS: OtherKey = { key: "", entry: undefined };

/** A byte text (`byte-text.ts`). */
export const byteTextField: Field<string> = {
  bytesMin: 1,
  write: (writer, text) => writer.bytes(bytesOfText(text)),
  read: (reader) => byteText(reader.view()),
};
const shortText = text(TEXT_BYTES_MAX);
const entry = struct<Omit<StoredEntry, "traits" | "large">>({
  contentType: shortText,
  expiresAtMs: varint,
  bytes,
});

/** The count is limited only by the message, which is as long as a value may be. */
const MANY = Infinity;
const pair: Field<readonly [string, string]> = {
  bytesMin: 2,
  write: (writer, texts) => texts.forEach((one) => shortText.write(writer, one)),
  read: (reader) => [shortText.read(reader), shortText.read(reader)],
};
const traits = optional(
  struct<Traits>({
    contentEncoding: shortText,
    meta: list(pair, MANY),
    form: choice(FORMS, "form"),
  }),
);
const bareCall = struct<Call>({
  key: byteTextField,
  commands: list(list(byteTextField, MANY), MANY),
  others: list(struct<OtherKey>({ key: byteTextField, entry: optional(entry) }), MANY),
});
/** A value with its traits. */
export const storedEntryField: Field<StoredEntry> = {
  bytesMin: entry.bytesMin + traits.bytesMin,
  write(writer, stored) {
    entry.write(writer, stored);
    traits.write(writer, stored.traits);
  },
  read: (reader) => ({ ...entry.read(reader), traits: traits.read(reader) }),
};
const hasTraits = ({ entry }: OtherKey): boolean => entry?.traits !== undefined;

export const { encode: encodeCall, decode: decodeCall } = message<Call>({
  bytesMin: bareCall.bytesMin,
  write(writer, call) {
    bareCall.write(writer, call);
    if (!call.others.some(hasTraits)) return;
    for (const other of call.others) if (other.entry) traits.write(writer, other.entry.traits);
  },
  read(reader) {
    const call = bareCall.read(reader);
    if (reader.remaining === 0) return call;
    const others = call.others.map(({ key, entry }) => ({
      key,
      entry: entry && { ...entry, traits: traits.read(reader) },
    }));
    if (!others.some(hasTraits)) throw new DecodeError("Cannot read call: its traits are empty");
    return { ...call, others };
  },
});
