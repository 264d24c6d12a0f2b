/**
 * The large values of a backup in the first format (up to 1f0a7ed), as lines of the present one.
 *
 *   BUCKET.large/NAME.json     the key, and the type, encoding, expiry and metadata of each of its values
 *   BUCKET.large/NAME.0 ...    the values, the newest last
 *
 * These files have no versions. The values get the end of the backup as their time, so a later backup still wins.
 */

import { base64url, compareBytes, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { hlcOfWallMs } from "../../causality/hlc.ts";
import { UNVERSIONED } from "../../causality/restore-plan.ts";
import { keyMember } from "../../http/text/problem.ts";
import { largeFolderOf } from "./manifest.ts";
import { type Place, shownIn } from "../places/place.ts";
import { keyIn } from "./saved-line.ts";

const ABOUT = ".json";
/** A PUT of up to this size is never cut into chunks. */
const SMALL_BYTES_MAX = 1024 * 1024;

export interface FirstFormatKey {
  readonly key: Uint8Array;
  /** The members of an exported value, without its version and content. */
  readonly values: readonly object[];
}

export async function* firstFormatLargeKeys(
  backup: Place,
  bucket: string,
  savedMs: number,
  order: "file" | "key" = "file",
): AsyncGenerator<{
  key: Uint8Array;
  line: Uint8Array;
  large: readonly (() => AsyncIterable<Uint8Array>)[];
}> {
  const place = backup.child(largeFolderOf(bucket));
  const sizes = new Map(
    (await Array.fromAsync(place.list())).map(({ name, bytes }) => [name, bytes]),
  );
  const names = [...sizes.keys()].filter((file) => file.endsWith(ABOUT)).sort();
  for (const name of order === "key" ? await inKeyOrder(place, names) : names) {
    const tried = `Cannot use "${shownIn(place, name)}"`;
    const saved = await keyAt(place, name);
    // The key was deleted while it was saved.
    if (saved.values.length === 0) continue;
    const large: (() => AsyncIterable<Uint8Array>)[] = [];
    const values: object[] = [];
    for (const [index, value] of saved.values.entries()) {
      const file = `${name.slice(0, -ABOUT.length)}.${index}`;
      const size = sizes.get(file);
      if (size === undefined)
        throw new HutchError("data-corrupt", `${tried}: "${file}" is missing`);
      const version = { counter: hlcOfWallMs(savedMs) + index };
      // A sibling that is small enough for a line becomes an ordinary value again.
      if (size <= SMALL_BYTES_MAX) {
        const valueB64 = base64url((await place.read(file)) ?? utf8(""));
        values.push({ ...version, ...value, valueB64 });
        continue;
      }
      values.push({ ...version, ...value, large: { size } });
      large.push(() => place.stream(file));
    }
    const counterMax = hlcOfWallMs(savedMs) + values.length - 1;
    const record = { v: 1, entries: [{ actor: UNVERSIONED, counterMax, values }] };
    yield {
      key: saved.key,
      line: utf8(`${JSON.stringify({ ...keyMember(saved.key), record })}\n`),
      large,
    };
  }
}

async function inKeyOrder(place: Place, names: readonly string[]): Promise<readonly string[]> {
  const keys = new Map<string, Uint8Array>();
  for (const name of names) keys.set(name, (await keyAt(place, name)).key);
  return names.toSorted((a, b) => compareBytes(keys.get(a)!, keys.get(b)!));
}

async function keyAt(place: Place, name: string): Promise<FirstFormatKey> {
  const saved = parseFirstFormatKey(utf8Text((await place.read(name)) ?? utf8("")) ?? "");
  if (saved !== undefined) return saved;
  throw new HutchError("data-corrupt", `Cannot use "${shownIn(place, name)}": it is damaged`);
}

/** Returns `undefined` for text that cannot come from a finished backup. */
export function parseFirstFormatKey(text: string): FirstFormatKey | undefined {
  const json: Record<string, unknown> = Object(attempt(SyntaxError, () => JSON.parse(text)));
  const key = keyIn(json);
  const { values } = json;
  return key !== undefined && Array.isArray(values)
    ? { key, values: values.map(exportedOf) }
    : undefined;
}

function exportedOf(json: unknown): object {
  const { contentType, contentEncoding, expiresAt, metadata }: Record<string, unknown> =
    Object(json);
  const meta = Object.entries(Object(metadata)).map(([name, value]) => [name, String(value)]);
  return {
    ...(typeof contentType === "string" && { contentType }),
    ...(typeof contentEncoding === "string" && { contentEncoding }),
    ...(typeof expiresAt === "string" && { expiresAtMs: Date.parse(expiresAt) }),
    ...(meta.length > 0 && { meta }),
  };
}
