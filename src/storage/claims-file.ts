/**
 * CLAIMS holds what a clean stop leaves for the next start (`cluster/local/replica/saved-claims.ts`), as a checked line
 * of `generation content`, with the content in base64. A generation that does not write it leaves the file of an
 * earlier one, so the reader names the generation that it wants.
 */
import { CorruptionError, attempt } from "../base/errors.ts";
import { type Disk, DiskError } from "../ports/disk.ts";
import { checkedLine, lineIn } from "./checked-line.ts";
import { CLAIMS_FILE } from "./file-names.ts";
import { replaceFile } from "./file-writer.ts";
import { readWholeFile } from "./log/log-scan.ts";

/** `undefined` if the file is missing, unreadable or of another generation. */
export function readClaimsFile(disk: Disk, generation: number): Uint8Array | undefined {
  const read = (): Uint8Array | undefined =>
    disk.sizeOf(CLAIMS_FILE) < 0 ? undefined : readWholeFile(disk, CLAIMS_FILE);
  const bytes = attempt(DiskError, () => attempt(CorruptionError, read));
  const [writer, content = ""] = ((bytes && lineIn(bytes)) ?? "").split(" ");
  if (writer !== String(generation)) return undefined;
  return attempt(SyntaxError, () => Uint8Array.fromBase64(content));
}

/** The file is durable after the next sync of the directory. Throws `DiskError`. */
export function writeClaimsFile(disk: Disk, generation: number, content: Uint8Array): void {
  replaceFile(disk, CLAIMS_FILE, checkedLine(`${generation} ${content.toBase64()}`));
}
