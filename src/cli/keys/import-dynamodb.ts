/**
 * The folder of a DynamoDB export to S3, as the source of an import.
 *
 *   AWSDynamoDB/ID/manifest-summary.json   the format, the kind of export, the number of items
 *                  manifest-files.json     a line for each data file, with its number of items
 *                  data/NAME.json.gz       a line for each item
 *
 * Nothing is written unless all data files are there, each with the items that the manifest counts.
 * Lines are numbered through all files, in the order of the manifest.
 */
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { HutchError, messageOf } from "../../base/errors.ts";
import { type ManifestRecord, parseManifestRecord } from "../../records/dynamodb-manifest.ts";
import { EXPORT_IN_FULL } from "../../records/dynamodb-response.ts";
import { type RowOptions, readRows, withKeys } from "../../records/read-rows.ts";
import type { Row } from "../../records/row.ts";
import { Progress } from "../console/progress.ts";
import { counted } from "../console/table.ts";
import { visible } from "../console/terminal.ts";
import { type Fingerprint, type ImportSource, chunksOf, statsOf } from "./import-source.ts";

export const SUMMARY = "manifest-summary.json";
export const FILE_LIST = "manifest-files.json";
const DOWNLOAD = "download the whole export again, as with `aws s3 sync`";

interface DataFile {
  readonly path: string;
  readonly itemCount: number;
}

export class DynamoDbExport implements ImportSource {
  readonly fingerprint: Fingerprint;
  readonly files: readonly DataFile[];
  share = 0;
  readonly #folder: string;

  private constructor(folder: string, files: readonly DataFile[]) {
    this.#folder = folder;
    this.files = files;
    const stats = [join(folder, FILE_LIST), ...files.map(({ path }) => path)].map(statsOf);
    this.fingerprint = {
      path: join(folder, SUMMARY),
      size: stats.reduce((sum, { size }) => sum + size, 0),
      ctimeMs: stats.reduce((latest, { ctimeMs }) => Math.max(latest, ctimeMs), 0),
    };
  }

  /** @param folder the one with the manifests */
  static async open(folder: string): Promise<DynamoDbExport> {
    const [summary] = await manifestIn(folder, SUMMARY);
    if (summary === undefined) throw refusal(folder, `${SUMMARY} is empty`);
    if (summary.isIncremental)
      throw refusal(folder, "it is incremental, and has only changes", EXPORT_IN_FULL);
    if (summary.isIon) throw refusal(folder, "it is in Amazon Ion", EXPORT_IN_FULL);
    const files = (await manifestIn(folder, FILE_LIST)).map((entry) => dataFileOf(folder, entry));
    const listedCount = itemCountOf(files);
    if (listedCount === summary.itemCount) return new DynamoDbExport(folder, files);
    throw refusal(
      folder,
      `${FILE_LIST} counts ${counted(listedCount, "item")}, and ${SUMMARY} ${summary.itemCount}`,
    );
  }

  async check(): Promise<void> {
    const progress = new Progress();
    try {
      for await (const [row] of this.#items())
        if (row !== undefined) progress.counted(this.share, row.line, "items checked");
    } finally {
      progress.stop();
    }
  }

  rows(options: RowOptions): AsyncIterable<readonly Row[]> {
    return withKeys(this.#items(), options);
  }

  nameOf(line: number): string {
    let left = line;
    for (const { path, itemCount } of this.files) {
      if (left <= itemCount) return `${basename(path)}, line ${left}`;
      left -= itemCount;
    }
    return `line ${line}`;
  }

  async *#items(): AsyncGenerator<readonly Row[]> {
    const totalCount = itemCountOf(this.files);
    let line = 0;
    for (const { path, itemCount } of this.files) {
      const before = line;
      for await (const rows of rowsIn(this.#folder, path)) {
        this.share = line / totalCount;
        yield rows.map((row) => ({ ...row, line: ++line }));
      }
      if (line - before === itemCount) continue;
      const found = counted(line - before, "item");
      throw refusal(
        this.#folder,
        `${basename(path)} has ${found}, and the manifest counts ${itemCount}`,
      );
    }
  }
}

function itemCountOf(files: readonly DataFile[]): number {
  return files.reduce((sum, { itemCount }) => sum + itemCount, 0);
}

/** DynamoDB writes no broken line, so one of them means a damaged file. */
async function* rowsIn(folder: string, path: string): AsyncGenerator<readonly Row[]> {
  try {
    for await (const rows of readRows(chunksOf(path), { format: "ndjson" })) {
      for (const row of rows) if (row.refusal !== undefined) throw row.refusal;
      yield rows;
    }
  } catch (error) {
    throw refusal(folder, `${basename(path)} is unreadable (${messageOf(error)})`);
  }
}

async function manifestIn(folder: string, name: string): Promise<ManifestRecord[]> {
  if (!existsSync(join(folder, name))) throw refusal(folder, `${name} is missing`);
  return (await Array.fromAsync(rowsIn(folder, join(folder, name)))).flat().map(({ json }) => {
    const entry = parseManifestRecord(json);
    if (entry === undefined) throw refusal(folder, `${name} is damaged, or lacks itemCount`);
    return entry;
  });
}

/** The file may have been unpacked, or downloaded without its folder. */
function dataFileOf(folder: string, { dataFileS3Key, itemCount }: ManifestRecord): DataFile {
  if (dataFileS3Key === undefined)
    throw refusal(folder, `a line of ${FILE_LIST} lacks dataFileS3Key`);
  const name = basename(dataFileS3Key);
  const path = [name, basename(name, ".gz")]
    .flatMap((spelled) => [join(folder, "data", spelled), join(folder, spelled)])
    .find((candidate) => existsSync(candidate));
  if (path === undefined) throw refusal(folder, `data/${name} is missing`);
  return { path, itemCount };
}

function refusal(folder: string, why: string, remedy = DOWNLOAD): HutchError {
  return new HutchError(
    "bad-request",
    visible(`Cannot import the DynamoDB export "${folder}": ${why}; ${remedy}`),
  );
}
