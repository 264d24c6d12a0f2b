/**
 * `hutch get put patch touch delete list watch`: one key, a page of them, or a stream of changes, from
 * the shell.
 */

import { compareBytes, fromBase64url, startsWith, utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import type {
  ListAnswer,
  Reading,
  SiblingAnswer,
  WriteOptions,
  Written,
} from "../../client/client.ts";
import { Incoming } from "../../client/operations/download.ts";
import type { ListedJson } from "../../client/wire/listing.ts";
import {
  asCalled,
  note,
  noteAsIs,
  outputDrained,
  print,
  styled,
  visible,
} from "../console/terminal.ts";
import { type Options, allValues, wholeNumber } from "../console/option-values.ts";
import { checkBucket, connect, connectionFlags, splitAddress } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import { Progress } from "../console/progress.ts";
import { withRetries } from "../../backup/transfer/with-retries.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import type { WatchLine } from "../../client/operations/watching.ts";
import { deletePrefix, isAboutPrefix } from "./delete-prefix.ts";
import { isWaitedFor, valueSource, writeValue } from "./value-files.ts";

function textOption(options: Options, name: string): string | undefined {
  const value = options[name];
  return typeof value === "string" ? value : undefined;
}

/** Gives the value byte for byte, with a line end added only for a person. */
export async function getKey(address: string, options: Options): Promise<void> {
  const { bucket, key } = splitAddress(address);
  const client = connect(options);
  const file = textOption(options, "file");
  const consistency = textOption(options, "consistency");
  const isAbout = options["json"] === true || options["contextOnly"] === true;
  if (isAbout && file !== undefined)
    throw new HutchError("usage", "Cannot put into --file what is printed: give one of the two");
  if (options["json"] === true) {
    const reading = await client.get(bucket, key, consistency);
    if (reading.kind === "absent") process.exitCode = EXIT.notFound;
    return print(JSON.stringify(readingAsJson(reading), null, 2));
  }
  const progress = new Progress();
  const onProgress = isWaitedFor(file) ? progress.transferred : undefined;
  const reading = await client.download(bucket, key, { consistency, onProgress });
  if (reading instanceof Incoming) {
    if (isAbout) {
      print(reading.headers.get("X-Causal-Context") ?? "");
      return reading.stream.cancel();
    }
    await writeValue(reading.stream, file).finally(() => progress.stop());
    if (file === undefined && process.stdout.isTTY) print();
    return;
  }
  if (reading.kind === "absent") process.exitCode = EXIT.notFound;
  if (isAbout) return print(reading.context);
  showReading(address, reading, options);
  if (reading.kind === "siblings") process.exitCode = EXIT.refused;
}

function showReading(address: string, reading: Reading, options: Options): void {
  switch (reading.kind) {
    case "absent":
      note(`hutch: ${visible(address)}: not found`);
      return;
    case "value":
      process.stdout.write(reading.value);
      if (process.stdout.isTTY) print();
      return;
    case "siblings":
      showSiblings(address, reading, options);
  }
}

/** The table is no value, so it must reach neither a pipe nor a file. */
function showSiblings(
  address: string,
  { siblings, context }: Extract<Reading, { kind: "siblings" }>,
  options: Options,
): void {
  const { stderr } = process;
  const heading = `${visible(address)} has ${siblings.length} concurrent values (siblings):`;
  noteAsIs(styled("yellow", heading, stderr));
  for (const sibling of siblings) {
    const value =
      sibling.deleted === true ? styled("dim", "(deleted)", stderr) : visible(siblingText(sibling));
    noteAsIs(`  ${styled("cyan", sibling.dot, stderr)}  ${value}`);
  }
  note("to keep one, write it with the context of this read:");
  noteAsIs(`  ${asCalled(commandToResolve(address, context))}${connectionFlags(options)}`);
}

/** The command is for copying into a shell, so the key is quoted and cannot be executed. */
export function commandToResolve(address: string, context: string): string {
  return `hutch put ${shellWord(address)} VALUE --context ${shellWord(context)}`;
}

function siblingText({ value, valueB64, large, size = 0 }: SiblingAnswer): string {
  if (large === true) return formatBytes(size);
  return value ?? (valueB64 === undefined ? "" : `base64:${valueB64}`);
}

function readingAsJson(reading: Reading): unknown {
  if (reading.kind !== "value") return reading;
  const { value, ...rest } = reading;
  const text = utf8Text(value);
  return { ...rest, ...(text === undefined ? { valueB64: value.toBase64() } : { value: text }) };
}

export async function putKey(
  address: string,
  value: string | undefined,
  options: Options,
): Promise<void> {
  const { bucket, key } = splitAddress(address);
  const client = connect(options);
  const { source, contentType } = await valueSource(value, textOption(options, "file"));
  const write = {
    ...writeOptions(options),
    contentType: textOption(options, "contentType") ?? contentType,
    replaceCrdt: options["replaceCrdt"] === true,
  };
  if (source instanceof Uint8Array)
    return showWritten(await client.put(bucket, key, source, write), options);
  const progress = new Progress();
  const upload = { ...write, onProgress: progress.transferred };
  const sent = client.upload(bucket, key, source, upload);
  showWritten(await sent.finally(() => progress.stop()), options);
}

/** Prints the value after the change; nothing where none is left. */
export async function patchKey(address: string, change: string, options: Options): Promise<void> {
  const { bucket, key } = splitAddress(address);
  const reading = await connect(options).patch(bucket, key, change, writeOptions(options));
  if (options["json"] === true) print(JSON.stringify(readingAsJson(reading), null, 2));
  else if (reading.kind !== "absent") showReading(address, reading, options);
}

export async function touchKey(address: string, options: Options): Promise<void> {
  const { bucket, key } = splitAddress(address);
  const touched = await connect(options).touch(bucket, key, writeOptions(options));
  if (!touched.isThere) process.exitCode = EXIT.notFound;
  if (options["json"] === true) print(JSON.stringify(touched));
  else if (!touched.isThere) note(`hutch: ${visible(address)}: not found`);
}

export async function deleteKey(address: string, options: Options): Promise<void> {
  if (isAboutPrefix(options)) return deletePrefix(address, options);
  if (options["dryRun"] === true || options["detach"] === true)
    throw new HutchError("usage", "Cannot take --dry-run or --detach; pass --prefix or --all too");
  const { bucket, key } = splitAddress(address);
  showWritten(await connect(options).delete(bucket, key, writeOptions(options)), options);
  if (key.includes("*")) tellNoWildcard(bucket, key, options);
}

/** A key may contain a star, so the deletion is valid and its exit code stays 0. */
function tellNoWildcard(bucket: string, key: string, options: Options): void {
  note(`hutch: "*" is no wildcard, so at most the one key "${visible(key)}" was deleted`);
  const prefix = key.slice(0, key.indexOf("*"));
  // The prefix of a pattern such as `*.tmp` selects keys that the pattern does not.
  if (key !== `${prefix}*` || /[?[]/.test(prefix))
    return note("many keys can be deleted only by a common prefix, not by a pattern");
  const option = prefix === "" ? "--all" : `--prefix ${shellWord(prefix)}`;
  const command = `hutch delete ${bucket} ${option}${connectionFlags(options)}`;
  note(`to delete many keys: ${asCalled(command)}`);
}

function writeOptions(options: Options): WriteOptions {
  return {
    consistency: textOption(options, "consistency"),
    context: textOption(options, "context"),
    ttl: textOption(options, "ttl"),
    contentType: textOption(options, "contentType"),
  };
}

/** Silent like `cp` unless asked: a script looks at the exit code. */
function showWritten(written: Written, options: Options): void {
  if (options["json"] === true) print(JSON.stringify(written));
}

/** The largest page that the API accepts. */
const PAGE_KEYS_MAX = 10_000;
/** The default of `--limit`, and the page of a listing without a limit. */
const SHOWN_KEYS = 1000;

/**
 * Pages through until `--limit` is reached. The form that `hutch import` reads has no default limit, except on a
 * terminal, because a copy must not end early with success.
 *
 * @param place a bucket, or one followed by a slash and a key prefix
 */
export async function listKeys(place: string, options: Options): Promise<void> {
  const { bucket, prefixes } = splitPlace(place, options);
  const left = inListOrder(prefixes, options);
  const client = connect(options);
  const isLimited = options["limit"] !== undefined;
  const isCopy = options["values"] === true && options["json"] === true && !process.stdout.isTTY;
  let wanted = isLimited ? wholeNumber(options, "limit") : isCopy ? Infinity : SHOWN_KEYS;
  let cursor: string | undefined;
  do {
    const asked = {
      prefix: left[0] || undefined,
      start: textOption(options, "start"),
      end: textOption(options, "end"),
      delimiter: textOption(options, "delimiter"),
      limit: Math.min(wanted, isLimited ? PAGE_KEYS_MAX : SHOWN_KEYS),
      isReverse: options["reverse"] === true,
      withValues: options["values"] === true,
      cursor,
    };
    const read = (): Promise<ListAnswer> => client.list(bucket, asked);
    // A node that is down at the start is reported at once.
    const page = await (cursor === undefined ? read() : withRetries(read, "going on"));
    if (page.partial) tellGaps();
    for (const prefix of page.prefixes ?? []) showPrefix(prefix, options);
    for (const listed of page.keys) showListed(listed, options);
    await outputDrained();
    wanted -= page.keys.length + (page.prefixes?.length ?? 0);
    cursor = page.complete ? undefined : page.cursor || undefined;
    if (cursor === undefined) left.shift();
  } while (left.length > 0 && wanted > 0);
  if (!isLimited && left.length > 0)
    note(`there ${cursor ? "are" : "may be"} more keys; --limit NUMBER shows more`);
}

/** Leaves out a prefix whose keys another one lists. With a delimiter, the other one may show only their folder. */
function inListOrder(prefixes: readonly string[], options: Options): string[] {
  const delimiter = textOption(options, "delimiter");
  const lists = (outer: string, inner: string): boolean =>
    inner !== outer &&
    inner.startsWith(outer) &&
    !(delimiter && inner.includes(delimiter, outer.length));
  const sorted = prefixes
    .filter((inner) => !prefixes.some((outer) => lists(outer, inner)))
    .sort((a, b) => compareBytes(utf8(a), utf8(b)));
  return options["reverse"] === true ? sorted.reverse() : sorted;
}

/** An incomplete listing is still shown, but scripts must not mistake it for a complete one. */
function tellGaps(): void {
  note("hutch: some partitions could not be read; the list has gaps");
  process.exitCode = EXIT.unavailable;
}

/** `BUCKET`, or `BUCKET/PREFIX` where no prefix is asked for. */
function splitPlace(
  place: string,
  options: Options,
): { bucket: string; prefixes: readonly string[] } {
  const asked = allValues(options, "prefix");
  const slash = place.indexOf("/");
  const bucket = checkBucket(slash < 0 ? place : place.slice(0, slash));
  if (slash < 0) return { bucket, prefixes: asked.length === 0 ? [""] : asked };
  if (asked.length === 0) return { bucket, prefixes: [place.slice(slash + 1)] };
  throw new HutchError("usage", `Cannot take "${place}" with --prefix: give one of the two`);
}

function showPrefix(prefix: string | { readonly prefixB64: string }, options: Options): void {
  const text = typeof prefix === "string" ? prefix : `base64:${prefix.prefixB64}`;
  print(options["json"] === true ? JSON.stringify({ prefix }) : styled("bold", visible(text)));
}

function showListed(listed: ListedJson, options: Options): void {
  if (options["json"] === true) return print(JSON.stringify(listed));
  const key = nameOf(listed);
  const value =
    listed.value ?? (listed.valueB64 === undefined ? undefined : `base64:${listed.valueB64}`);
  print(value === undefined ? key : `${key}\t${visible(value)}`);
}

/** Prints a line for each change, until it is interrupted. */
export async function watchBucket(place: string, options: Options): Promise<void> {
  const { bucket, prefixes } = splitPlace(place, options);
  // One watch serves all prefixes, so that one id resumes it.
  const prefix = prefixes.reduce(commonStart) || undefined;
  const wanted = prefixes.map(utf8);
  const isJson = options["json"] === true;
  const since = textOption(options, "since");
  let isSilent = !isJson && process.stdout.isTTY === true;
  for await (const line of connect(options).watch(bucket, { prefix, since, withValues: isJson })) {
    if (isOutside(line, wanted)) continue;
    else if (isJson) print(JSON.stringify(line));
    else if (line.id === undefined && line.ready === undefined) print(changeText(line));
    else if (line.ready === true && isSilent) {
      // Nothing may change for long, and it must not look as if it hung.
      note(styled("dim", `watching ${place}, until Ctrl-C`, process.stderr));
      isSilent = false;
    }
    await outputDrained();
  }
}

function commonStart(a: string, b: string): string {
  const characters = Array.from(a);
  while (!b.startsWith(characters.join(""))) characters.pop();
  return characters.join("");
}

function isOutside({ key, keyB64 }: WatchLine, prefixes: readonly Uint8Array[]): boolean {
  const bytes = key === undefined ? keyB64 && fromBase64url(keyB64) : utf8(key);
  return !!bytes && !prefixes.some((prefix) => startsWith(bytes, prefix));
}

function changeText(line: WatchLine): string {
  const { deleted, size = 0, siblings = 1 } = line;
  if (deleted === true)
    return `${nameOf(line)}  ${styled("dim", line.expired === true ? "(expired)" : "(deleted)")}`;
  const count = typeof siblings === "number" ? siblings : siblings.length;
  const facts = `${size} ${size === 1 ? "byte" : "bytes"}`;
  return `${nameOf(line)}  ${styled("dim", count > 1 ? `${facts}, ${count} siblings` : facts)}`;
}

function nameOf({ key, keyB64 = "" }: Pick<ListedJson, "key" | "keyB64">): string {
  return visible(key ?? `base64:${keyB64}`);
}
