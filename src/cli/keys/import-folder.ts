/**
 * The files below a folder as records, linked ones too. Those that begin with a dot are left out, and so are linked
 * folders, which may lead back. A note names them.
 */
import { readFileSync, readdirSync, statSync } from "node:fs";
import { join, sep } from "node:path";
import { utf8Text } from "../../base/bytes.ts";
import { attempt } from "../../base/errors.ts";
import { systemReason } from "../../base/machine/system-reason.ts";
import { type Row, refusedRow } from "../../records/row.ts";
import { note, visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import type { ImportSource } from "./import-source.ts";

const PATHS_SHOWN_MAX = 20;

export class FolderSource implements ImportSource {
  readonly fingerprint: undefined = undefined;
  readonly path: string;
  /** The paths below it, in order. Each stands for a line. */
  readonly files: readonly string[];
  share = 0;
  readonly #leftOut: readonly string[];

  constructor(path: string) {
    const { files, leftOut } = filesBelow(path);
    this.path = path;
    this.files = files;
    this.#leftOut = leftOut;
  }

  async *rows(): AsyncGenerator<readonly Row[]> {
    const leftOut = this.#leftOut;
    if (leftOut.length > 0)
      note(
        `left out ${leftOut.length} (hidden, linked folders or special files): ${listText(leftOut)}`,
      );
    for (const [at, path] of this.files.entries()) {
      this.share = at / this.files.length;
      yield [rowOf(this.path, path, at + 1)];
    }
  }

  nameOf(line: number): string {
    return this.files[line - 1] ?? `line ${line}`;
  }
}

/** The first few paths, for a message. */
export function listText(paths: readonly string[]): string {
  return visible(paths.slice(0, PATHS_SHOWN_MAX).join(", "));
}

/** Paths from `folder`, in order. */
function filesBelow(folder: string): { files: string[]; leftOut: string[] } {
  const files: string[] = [];
  const leftOut: string[] = [];
  const folders = [""];
  for (const parent of folders) {
    const entries = withReason("usage", `Cannot read "${visible(join(folder, parent))}"`, () =>
      readdirSync(join(folder, parent), { withFileTypes: true }),
    );
    for (const entry of entries) {
      const path = join(parent, entry.name);
      if (entry.name.startsWith(".")) leftOut.push(path);
      else if (entry.isDirectory()) folders.push(path);
      else (isFileOrLost(join(folder, path)) ? files : leftOut).push(path);
    }
  }
  return { files: files.sort(), leftOut: leftOut.sort() };
}

/** A dangling or circular link is reported by name, like an unreadable file. */
function isFileOrLost(path: string): boolean {
  return attempt(Error, () => statSync(path))?.isFile() !== false;
}

/** No record has a longer value. */
export const FILE_BYTES_MAX = 16 * 1024 * 1024;
/** The type that the runtime gives a file with an unknown extension. */
const UNKNOWN_TYPE = "application/octet-stream";

/** A file as a record. One that is gone by now, or that may not be read, is refused alone. */
function rowOf(folder: string, path: string, line: number): Row {
  const whole = join(folder, path);
  try {
    const { size } = statSync(whole);
    if (size > FILE_BYTES_MAX)
      return refusedRow(line, "value-too-large", `it has ${size} bytes; use \`hutch put --file\``);
    return recordOf(whole, path, line);
  } catch (error) {
    return refusedRow(line, "bad-request", systemReason(error));
  }
}

/** The path is the key, with slashes on every system. */
function recordOf(whole: string, path: string, line: number): Row {
  const key = path.split(sep).join("/");
  const bytes = readFileSync(whole);
  const text = utf8Text(bytes);
  const value = text === undefined ? { valueB64: bytes.toString("base64") } : { value: text };
  const { type } = Bun.file(whole);
  const record = { key, ...value, ...(type !== UNKNOWN_TYPE && { contentType: type }) };
  return { line, json: JSON.stringify(record), refusal: undefined };
}
