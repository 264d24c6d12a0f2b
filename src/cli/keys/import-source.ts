/** The input of an import, and its simplest kind: a file, which can be read twice, or a pipe, which cannot. */
import { type Stats, statSync } from "node:fs";
import { type RowOptions, checkInput, readRows } from "../../records/read-rows.ts";
import type { Row } from "../../records/row.ts";
import type { Chunks } from "../../records/text.ts";
import { Progress } from "../console/progress.ts";
import { visible } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";

/** Tells whether the input is still that of an interrupted import. */
export interface Fingerprint {
  /** The progress is saved beside this file. */
  readonly path: string;
  readonly size: number;
  /** It also changes with the content, and cannot be set by a user. */
  readonly ctimeMs: number;
}

export interface ImportSource {
  /** `undefined` if an import cannot resume. */
  readonly fingerprint: Fingerprint | undefined;
  /** The part that has been read, up to 1; `NaN` if the size is unknown. */
  readonly share: number;
  /** Runs before the first write, and throws if the input has to be refused as a whole. */
  check?(options: RowOptions): Promise<void>;
  rows(options: RowOptions): AsyncIterable<readonly Row[]>;
  /** Where a person finds the record that begins at `line`. */
  nameOf(line: number): string;
}

export class FileSource implements ImportSource {
  readonly fingerprint: Fingerprint | undefined;
  share: number = NaN;
  readonly #path: string;

  /** @param stats `undefined` for standard input */
  constructor(path: string, stats: Stats | undefined) {
    this.#path = path;
    if (stats?.isFile() === true)
      this.fingerprint = { path, size: stats.size, ctimeMs: stats.ctimeMs };
  }

  async check(options: RowOptions): Promise<void> {
    if (this.fingerprint === undefined) return;
    const progress = new Progress();
    await checkInput(this.#chunks(progress), options).finally(() => progress.stop());
  }

  rows(options: RowOptions): AsyncIterable<readonly Row[]> {
    return readRows(this.#chunks(), options);
  }

  nameOf(line: number): string {
    return `line ${line}`;
  }

  async *#chunks(progress?: Progress): AsyncGenerator<Uint8Array> {
    const size = this.fingerprint?.size ?? NaN;
    let bytesRead = 0;
    for await (const chunk of chunksOf(this.#path)) {
      bytesRead += chunk.length;
      this.share = bytesRead / size;
      progress?.transferred(bytesRead, size);
      yield chunk;
    }
  }
}

export function isStandardInput(path: string): boolean {
  return path === "-" || path === "/dev/stdin";
}

export function chunksOf(path: string): Chunks {
  return (isStandardInput(path) ? Bun.stdin : Bun.file(path)).stream();
}

export function statsOf(path: string): Stats {
  return withReason("usage", `Cannot read "${visible(path)}"`, () => statSync(path));
}
