/**
 * The stored files of one node, which its snapshots share.
 *
 *   OBJECT or OBJECT.000000.gz ...       the content, as the place stores it (`backup/format/saved-file.ts`)
 *   OBJECT.SHA256.BYTES.PARTS.done       a receipt, written after the content; PARTS is "plain" in a directory
 *
 * The name of a receipt has everything that a manifest says about the object, so one listing shows what can be reused,
 * also from an upload that was interrupted.
 */
import { utf8 } from "../../base/bytes.ts";
import type { Place } from "../places/place.ts";
import { type SavedFile, storedNamesOf, writeSavedFile } from "../format/saved-file.ts";

const RECEIPT = /^(.+-[0-9a-f]{32})\.([0-9a-f]{64})\.(\d{1,15})\.(plain|\d{1,6})\.done$/;
const OBJECT = /^.+?-[0-9a-f]{32}(?=\.|$)/;

/** Returns the objects that are stored completely, by name. Their content is not read. */
export async function storedObjects(place: Place): Promise<ReadonlyMap<string, SavedFile>> {
  const sizes = new Map<string, number>();
  for await (const { name, bytes } of place.list()) sizes.set(name, bytes);
  const isStored = (file: SavedFile): boolean =>
    file.parts === undefined
      ? sizes.get(file.name) === file.bytes
      : storedNamesOf(file).every((part) => (sizes.get(part) ?? 0) > 0);
  const files = [...sizes.keys()].flatMap((name) => fileInReceipt(name) ?? []);
  return new Map(files.filter(isStored).map((file) => [file.name, file]));
}

/** Stores the content and then its receipt. If `content` throws, no receipt is written. */
export async function storeObject(
  place: Place,
  name: string,
  content: AsyncIterable<Uint8Array>,
): Promise<SavedFile> {
  const file = await writeSavedFile(place, name, content);
  const receipt = [name, file.sha256, file.bytes, file.parts ?? "plain", "done"].join(".");
  await place.write(receipt, utf8("\n"));
  return file;
}

/** Returns the object that a stored name belongs to, or `undefined` for a file that hutch did not write. */
export function objectOf(storedName: string): string | undefined {
  return OBJECT.exec(storedName)?.[0];
}

function fileInReceipt(receipt: string): SavedFile | undefined {
  const [, name, sha256 = "", bytes, parts] = RECEIPT.exec(receipt) ?? [];
  if (name === undefined) return undefined;
  return { name, sha256, bytes: Number(bytes), ...(parts !== "plain" && { parts: Number(parts) }) };
}
