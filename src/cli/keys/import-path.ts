/**
 * Decides how an import reads its path.
 *
 * With `--key`, a folder is searched for a DynamoDB export. Otherwise each file becomes a key. That is a mistake
 * for a folder with nothing but the files of another store, or with `--key` and nothing but files of rows, so it is
 * refused unless `--as-files` is given. Among other files, they only get a warning. A store is recognised by the name
 * and the content of a file together.
 */
import { existsSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { HutchError, attempt } from "../../base/errors.ts";
import { JsonRows } from "../../records/json-rows.ts";
import type { RowOptions } from "../../records/read-rows.ts";
import {
  APPEND_ONLY,
  MAKE_A_DUMP,
  beginsCommands,
  manifestEntries,
} from "../../redis/dump/append-only.ts";
import { isDump } from "../../redis/dump/rdb.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { note, visible } from "../console/terminal.ts";
import { DynamoDbExport, FILE_LIST, SUMMARY } from "./import-dynamodb.ts";
import { FILE_BYTES_MAX, FolderSource, listText } from "./import-folder.ts";
import { FileSource, type ImportSource, isStandardInput, statsOf } from "./import-source.ts";

/** More than the manifest of an append-only file has. */
const HEAD_BYTES = 64 * 1024;
const EXPORT_METADATA = /(?:^|[\\/])(?:_started|manifest-(?:summary|files)\.[\w.-]+)$/;
/** Hadoop and Hive give their parts no extension. */
const ROWS_NAME =
  /(?:\.(?:csv|tsv|tab|json|jsonl|ndjson)|(?:^|[\\/])(?:part-[\w-]+|\d{6}_\d+))(?:\.gz)?$/i;
/** A part of Spark may have a single row. */
const DOCUMENT_NAME = /^(?!part-\d{5}).*\.json$/i;
/** Spark, Athena and Redshift put these beside the parts. */
const ABOUT_PARTS = /(?:^|[\\/])(?:_SUCCESS|_committed_\w+|_started_\w+|manifest)$|\.metadata$/;

interface Store {
  /** The names of the files whose first bytes `isMark` examines. */
  readonly marks: RegExp;
  readonly isMark: (head: string) => boolean;
  /** The names of all files that the store's own folder may have. */
  readonly files: RegExp;
  /** Completes a sentence that begins with the file. */
  readonly advice: string;
}

const DYNAMODB: Store = {
  marks: /(?:^|[\\/])manifest-(?:summary|files)\.json$/,
  isMark: (head) => /"(?:exportArn|manifestFilesS3Key|dataFileS3Key|itemCount)"/.test(head),
  files: new RegExp(
    String.raw`${EXPORT_METADATA.source}|\.(?:json|ion)\.gz$|data[\\/]\w+\.(?:json|ion)$`,
  ),
  advice: "belongs to a DynamoDB export; name the key of its items, as in --key id",
};
const REDIS: Store = {
  marks: /\.(?:aof|manifest)$/,
  isMark: (head) =>
    beginsCommands(head) || isDump(Buffer.from(head)) || manifestEntries(head).length > 0,
  files: /\.(?:aof|manifest|rdb|conf|acl|log|pid)(?:\.gz)?$/,
  advice: `belongs to ${APPEND_ONLY}; ${MAKE_A_DUMP}`,
};

export async function sourceAt(
  path: string,
  options: RowOptions,
  isAsFiles: boolean,
): Promise<ImportSource> {
  const stats = isStandardInput(path) ? undefined : statsOf(path);
  if (stats?.isDirectory() !== true) {
    if (isAsFiles)
      throw new HutchError("usage", `Cannot use --as-files: "${visible(path)}" is no folder`);
    await checkAppendOnlyBase(path);
    return new FileSource(path, stats);
  }
  const folder = new FolderSource(path);
  if (!isAsFiles) {
    const found = options.keyField ? await exportIn(folder) : undefined;
    if (found !== undefined) return found;
    for (const store of [DYNAMODB, REDIS]) await checkNotOf(store, folder);
    if (options.keyField) await checkNotParts(folder, options.keyField);
    const dump = folder.files.find((file) => basename(file) === "dump.rdb");
    if (dump !== undefined) warn(`"${dump}" becomes one value; name that file to import its keys`);
  }
  if (options.expiryField) throw refusal(path, "its files have no fields; remove --expiry-field");
  if (options.keyField)
    warn("--key is ignored, because the keys of a folder are the names of its files");
  return folder;
}

/** The base of an append-only file is a valid dump, but is out of date once a command follows it. */
async function checkAppendOnlyBase(path: string): Promise<void> {
  const [, stem] = /^(.*)\.\d+\.base\.rdb(?:\.gz)?$/.exec(path) ?? [];
  if (stem === undefined) return;
  const entries = manifestEntries(await headOf(`${stem}.manifest`));
  if (entries.length === 0)
    warn("the base of an append-only file lacks the writes since its last rewrite");
  for (const { name, isIncrement } of entries)
    if (isIncrement && attempt(Error, () => statSync(join(dirname(path), name)))?.size !== 0)
      throw refusal(path, `it lacks the later writes in "${name}", which ${REDIS.advice}`);
}

async function exportIn(folder: FolderSource): Promise<DynamoDbExport | undefined> {
  const { path, files } = folder;
  const homes = new Set((await marksOf(DYNAMODB, folder)).map((mark) => join(path, dirname(mark))));
  const parent = join(path, "..");
  if (basename(resolve(path)) === "data" && existsSync(join(parent, FILE_LIST))) homes.add(parent);
  if (homes.size > 1)
    throw refusal(
      path,
      `it has ${homes.size} DynamoDB exports; name one of ${listText([...homes])}`,
    );
  const [home] = homes;
  if (home === undefined) {
    if (files.length === 0 || !files.every((file) => DYNAMODB.files.test(file))) return undefined;
    throw refusal(
      path,
      `it lacks the ${SUMMARY} of a DynamoDB export; download the whole export, or pipe its data ` +
        "files into `hutch import BUCKET - --key FIELD`",
    );
  }
  const found = await DynamoDbExport.open(home);
  const read = new Set(found.files.map((file) => resolve(file.path)));
  const others = files.filter(
    (file) => !read.has(resolve(path, file)) && !EXPORT_METADATA.test(file),
  );
  if (others.length > 0)
    note(`left out ${others.length} (not in the manifest): ${listText(others)}`);
  return found;
}

async function checkNotOf(store: Store, folder: FolderSource): Promise<void> {
  const [mark] = await marksOf(store, folder);
  if (mark === undefined) return;
  if (folder.files.every((file) => store.files.test(file)))
    throw refusal(
      folder.path,
      `"${mark}" ${store.advice} (--as-files stores the files themselves)`,
    );
  warn(`each file becomes a key, although "${mark}" ${store.advice}`);
}

/** `--key` shows that the user means the rows in the files. */
async function checkNotParts({ path, files }: FolderSource, keyField: string): Promise<void> {
  const parts = files.filter((file) => !ABOUT_PARTS.test(file));
  if (!parts.every((file) => ROWS_NAME.test(file))) return;
  const part = await firstWithRows(path, parts);
  if (part === undefined) return;
  const command = `hutch import BUCKET ${shellWord(join(path, part))} --key ${shellWord(keyField)}`;
  throw refusal(
    path,
    `--key reads the rows of one file, not of a folder; import each file, as in \`${command}\` ` +
      "(--as-files stores the files themselves)",
  );
}

/** A JSON file with at most one row is a document, which makes a good value. */
async function firstWithRows(
  folder: string,
  files: readonly string[],
): Promise<string | undefined> {
  for (const file of files) {
    if (!DOCUMENT_NAME.test(basename(file))) return file;
    const reader = new JsonRows(FILE_BYTES_MAX, true);
    const rows = [
      ...reader.push(await headOf(join(folder, file), FILE_BYTES_MAX)),
      ...reader.end(),
    ];
    if (rows.filter(({ refusal }) => refusal === undefined).length > 1) return file;
  }
  return undefined;
}

async function marksOf(store: Store, { path, files }: FolderSource): Promise<string[]> {
  const marks: string[] = [];
  for (const file of files)
    if (store.marks.test(file) && store.isMark(await headOf(join(path, file)))) marks.push(file);
  return marks;
}

/** An unreadable file marks nothing. The import of a folder reports it by its name. */
function headOf(path: string, bytesMax: number = HEAD_BYTES): Promise<string> {
  return Bun.file(path)
    .slice(0, bytesMax)
    .text()
    .catch(() => "");
}

function warn(text: string): void {
  note(`hutch: warning: ${visible(text)}`);
}

function refusal(path: string, why: string): HutchError {
  return new HutchError("bad-request", visible(`Cannot import "${path}": ${why}`));
}
