/**
 * Commands on several keys, or on all of them, and those that are about scripts. A command on
 * several keys is not atomic: each key is changed separately. A concurrent reader may see a partial
 * result, which also remains if the node dies in between.
 */
import { kindOf as bucketKindOf } from "../quorum/bucket-kind.ts";
import { FIRST_PAGE, type ListRequest, type ListedKey } from "../quorum/operation.ts";
import { wholePage } from "../quorum/whole-page.ts";
import { Attendance } from "./attendance.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { byteText, bytesOfText } from "./byte-text.ts";
import { MANY } from "./commands/command.ts";
import { expectWords } from "./commands/command-table.ts";
import { fixedPrefixOf, matcherOf } from "./glob.ts";
import { Abandoned, Meter } from "./limits/meter.ts";
import { TurnWork } from "./limits/turn-work.ts";
import { moveItem, moveLastItem, moveMember } from "./moves.ts";
import type { Listed, Name } from "./names-ahead.ts";
import { CommandError, OK, type Reply, Status, timeReply } from "./reply.ts";
import { evaluateIn, scriptKeysOf } from "./run-words.ts";
import { INVALID_CURSOR, PAGE_KEYS, SCOPE_BYTES_MAX, type ScanPage } from "./scan-cursors.ts";
import { maySweep, planSweep } from "./sweeping-script.ts";
import { kindOf } from "./values/typed-value.ts";
import { SYNTAX_ERROR, Words, expectFlushMode } from "./words.ts";
import { drawKey } from "./draw-key.ts";
import { Rename } from "./rename.ts";
import { aboutChannels, publish } from "./pubsub/channel-commands.ts";
import { costOfPage } from "../quorum/call-cost.ts";

type Run = (bucket: BucketCommands, words: Words) => Promise<Reply>;
/** @param keys how many words at the start are its keys, or which are; left out where it may be about any */
type Entry = readonly [least: number, most: number, run: Run, keys?: number | typeof scriptKeysOf];

/** A reply has no more keys than this; SCAN gives any number of them. */
export const KEYS_MAX = 100_000;
/** Keys that one command changes at the same time. */
const SIDE_BY_SIDE = 256;
const NO_BYTES = new Uint8Array(0);

/** Runs the keys in concurrent groups, which share disk syncs. If some fail, the others are still done. */
async function each(keys: Iterable<string>, run: (key: string) => Promise<Reply>): Promise<number> {
  const wanted = [...new Set(keys)];
  let count = 0;
  for (let at = 0; at < wanted.length; at += SIDE_BY_SIDE) {
    const running = wanted.slice(at, at + SIDE_BY_SIDE).map(run);
    for (const outcome of await Promise.allSettled(running)) {
      if (outcome.status === "rejected") throw outcome.reason;
      count += Number(outcome.value);
    }
  }
  return count;
}

function rename(bucket: BucketCommands, words: Words, mayReplace: boolean): Promise<Reply> {
  return new Rename(bucket.forSteps(), words.text(0), words.text(1), mayReplace).run();
}

interface Selection {
  /** In capitals; "" for all. */
  readonly type?: string;
  /** Includes the keys whose values a newer delete or expiry hides (`values/stored-entry.ts`). */
  readonly withHidden?: boolean;
}

/** Returns the literal prefix of the pattern, if the caller may read its keys. */
function allowedPrefixOf(bucket: BucketCommands, pattern: string): Uint8Array {
  const prefix = bytesOfText(fixedPrefixOf(pattern));
  bucket.caller.requirePrefix(prefix, false);
  return prefix;
}

/** Lists up to `limit` keys after `after`. */
async function listNames(
  { world, bucket, caller }: BucketCommands,
  after: Uint8Array,
  request: Pick<ListRequest, "prefix" | "limit" | "withValues">,
): Promise<Omit<Listed, "atMs">> {
  const { keys, cursor } = await wholePage(world.store.listings, bucket, {
    ...FIRST_PAGE,
    ...request,
    start: after.length === 0 ? after : new Uint8Array([...after, 0]),
    onScanned: (...work) => caller.addCost?.(costOfPage(...work)),
  });
  const names = keys.map((listed) => ({
    key: byteText(listed.key),
    type: request.withValues ? typeOf(listed) : "",
    hasSiblings: listed.siblingCount > 1,
  }));
  return { names, isLast: cursor === "" };
}

async function matchingKeys(
  bucket: BucketCommands,
  names: readonly Name[],
  pattern: string,
  { type = "", withHidden = false }: Selection = {},
): Promise<readonly string[]> {
  const matches = matcherOf(pattern, new Meter(undefined, TurnWork.of(bucket.world.clock)));
  const wanted = names.filter((name) => name.type === type && matches(name.key));
  const keys = wanted.map(({ key }) => key);
  // A listing does not say which sibling is the newest.
  const doubted = wanted.filter(({ hasSiblings }) => hasSiblings).map(({ key }) => key);
  if (withHidden || doubted.length === 0) return keys;
  const absent = await bucket.absentAmong(doubted);
  return keys.filter((key) => !absent.has(key));
}

function typeOf({ state }: ListedKey): string {
  const newest = state?.siblings.find(({ isDeleted }) => !isDeleted);
  return kindOf(newest?.contentType ?? "").toUpperCase();
}

async function* pagesOf(
  bucket: BucketCommands,
  pattern: string,
  selection?: Pick<Selection, "withHidden">,
): AsyncGenerator<readonly string[], void> {
  for (let after: Uint8Array = NO_BYTES; ;) {
    const prefix = allowedPrefixOf(bucket, pattern);
    const request = { prefix, limit: PAGE_KEYS, withValues: false };
    const { names, isLast } = await listNames(bucket, after, request);
    yield await matchingKeys(bucket, names, pattern, selection);
    if (isLast) return;
    after = bytesOfText(names.at(-1)!.key); // only the last page is empty
  }
}

async function allKeys(bucket: BucketCommands, pattern: string): Promise<string[]> {
  const found: string[] = [];
  for await (const keys of pagesOf(bucket, pattern)) {
    found.push(...keys);
    if (found.length > KEYS_MAX)
      throw new CommandError(`ERR Cannot list more than ${KEYS_MAX} keys at once; use SCAN`);
  }
  return found;
}

/**
 * Counts `KEYS_MAX` keys exactly. A larger bucket gets its estimate, so that the work does not grow with it. An
 * estimate below the count is outdated or not ready, and is asked for again after as many keys.
 */
async function countKeys(bucket: BucketCommands): Promise<number> {
  let [count, countMax] = [0, KEYS_MAX];
  for await (const keys of pagesOf(bucket, "*")) {
    count += keys.length;
    if (count <= countMax) continue;
    const [size] = (await bucket.world.store.buckets.sizes?.([bucket.bucket])) ?? [];
    if (size !== undefined && size.keys >= count) return size.keys;
    countMax += KEYS_MAX;
  }
  return count;
}

/**
 * `SCAN cursor [MATCH pattern] [COUNT n] [TYPE kind]`, in the order of the keys: a key that exists
 * throughout is returned once.
 */
async function scan(bucket: BucketCommands, words: Words): Promise<Reply> {
  let [pattern, type, count] = ["*", "", 10];
  for (let at = 1; at < words.length; at += 2) {
    const option = words.upper(at);
    if (option === "MATCH") pattern = words.text(at + 1);
    else if (option === "TYPE") type = words.upper(at + 1);
    else if (option === "COUNT") count = words.integer(at + 1);
    else throw new CommandError(SYNTAX_ERROR);
  }
  if (count < 1) throw new CommandError(SYNTAX_ERROR);
  const prefix = allowedPrefixOf(bucket, pattern);
  const page = await pageAt(bucket, words.text(0), prefix, Math.min(count, PAGE_KEYS), type !== "");
  return [page.cursor, await matchingKeys(bucket, page.names, pattern, { type })];
}

/** Lists whole pages ahead (`names-ahead.ts`), except at cursor 0, because many scans end after one page. */
async function pageAt(
  bucket: BucketCommands,
  cursor: string,
  prefix: Uint8Array,
  count: number,
  withValues: boolean,
): Promise<ScanPage> {
  const { cursors, clock } = bucket.world;
  // No key has a prefix that is cut here.
  const scope = `${bucket.bucket}/${withValues}/${byteText(prefix)}`.slice(0, SCOPE_BYTES_MAX);
  const position = await cursors.resume(cursor, { scope, count });
  if (position === undefined) throw new CommandError(INVALID_CURSOR);
  if (position.page !== undefined) return position.page;
  const limit =
    cursor !== "0" && cursors.readsAheadAt(cursor) ? PAGE_KEYS - (PAGE_KEYS % count) : count;
  const listed = await listNames(bucket, position.after, { prefix, limit, withValues });
  return cursors.firstPageOf({ ...listed, atMs: clock.monoMs() }, { scope, count });
}

/** `FLUSHDB [ASYNC | SYNC]` */
async function flush(bucket: BucketCommands, words: Words): Promise<Reply> {
  expectFlushMode(words.from(0));
  bucket.caller.requirePrefix(NO_BYTES, true);
  const { store } = bucket.world;
  await bucket.caller.audited("flush", async () => {
    expectClient(bucket);
    if (bucketKindOf(store.buckets.properties(bucket.bucket)).name === "cache")
      await Attendance.write(store.lateWrites, [bucket.attendance], () =>
        store.buckets.flushCache(bucket.bucket),
      );
    else
      for await (const keys of pagesOf(bucket, "*", { withHidden: true }))
        await deleteListed(bucket, keys);
  });
  return OK;
}

/** A client that has left may have reconnected and written again, so its deletion must not go on. */
async function deleteListed(bucket: BucketCommands, keys: readonly string[]): Promise<void> {
  for (let at = 0; at < keys.length; at += SIDE_BY_SIDE) {
    expectClient(bucket);
    await deleteEach(bucket, keys.slice(at, at + SIDE_BY_SIDE));
  }
}

function expectClient({ client }: BucketCommands): void {
  if (client?.signal.aborted === true)
    throw new Abandoned(
      "ERR Cannot go on deleting keys: the client has closed its connection; " +
        "send the command again, and keep the connection open until the reply",
    );
}

async function manageScripts({ world, caller }: BucketCommands, words: Words): Promise<Reply> {
  const manage = async (): Promise<Reply> => world.scripts.manage(words);
  const isFlush = words.length > 0 && words.upper(0) === "FLUSH";
  return isFlush ? caller.audited("SCRIPT FLUSH", manage) : manage();
}

function deleteEach(bucket: BucketCommands, keys: readonly string[]): Promise<number> {
  const steps = bucket.forSteps();
  return each(keys, (key) => steps.run(["DEL", key]));
}

async function setEach(bucket: BucketCommands, words: Words): Promise<Reply> {
  const texts = new Map(words.pairsFrom(0));
  const steps = bucket.forSteps();
  await each(texts.keys(), (key) => steps.run(["SET", key, texts.get(key)!]));
  return OK;
}

async function randomKey(bucket: BucketCommands): Promise<Reply> {
  const drawn = await drawKey(bucket, allowedPrefixOf(bucket, "*"));
  if (drawn === undefined) return null;
  if ((await bucket.absentAmong([drawn])).size === 0) return drawn;
  // The key has just been deleted, or a delete hides it.
  for await (const keys of pagesOf(bucket, "*"))
    if (keys.length > 0) return keys[bucket.world.random.u32() % keys.length]!;
  return null;
}

async function evaluateToRead(bucket: BucketCommands, words: Words): Promise<Reply> {
  return bucket.inRoom(scriptKeysOf(words), [["EVAL"]], (room) => evaluateIn(words, room));
}

/** Runs the script on the coordinator of one of its keys. */
async function evaluate(bucket: BucketCommands, words: Words): Promise<Reply> {
  const keys = scriptKeysOf(words);
  const sweep = maySweep(["EVAL", words.text(0)])
    ? await planSweep(bucket, words, (given) => listForScript(bucket, given))
    : undefined;
  if (sweep !== undefined) {
    for (const key of sweep.deleted) bucket.expectAllowed(key, undefined, []);
    await bucket.caller.audited("delete by pattern", () => deleteListed(bucket, sweep.deleted));
    return sweep.reply;
  }
  return keys.length === 0
    ? evaluateToRead(bucket, words)
    : bucket.mint(["EVAL", ...words.from(0)], keys);
}

/** `COUNT` is a hint, and whole pages spare the script replays. */
function listForScript(bucket: BucketCommands, given: readonly string[]): Promise<Reply> {
  const hint = given[0] === "SCAN" ? ["COUNT", String(PAGE_KEYS)] : [];
  return manyKeysCommand([...given, ...hint])!(bucket); // `SCAN` and `KEYS` are in the table
}

const EVAL: Entry = [0, MANY, evaluate, scriptKeysOf];
const EVAL_RO: Entry = [0, MANY, evaluateToRead, scriptKeysOf];

const COMMANDS = new Map<string, Entry>(
  Object.entries({
    EVAL,
    EVAL_RO,
    // Their text takes the place of the hash before they run (`scripts.ts`).
    EVALSHA: EVAL,
    EVALSHA_RO: EVAL_RO,
    SCRIPT: [0, MANY, manageScripts, 0],
    DEL: [2, MANY, (bucket, words) => deleteEach(bucket, words.from(0))],
    UNLINK: [2, MANY, (bucket, words) => deleteEach(bucket, words.from(0))],
    MSET: [2, MANY, setEach],
    RENAME: [2, 2, (bucket, words) => rename(bucket, words, true), 2],
    RENAMENX: [2, 2, (bucket, words) => rename(bucket, words, false), 2],
    SMOVE: [3, 3, moveMember, 2],
    LMOVE: [4, 4, moveItem, 2],
    RPOPLPUSH: [2, 2, moveLastItem, 2],
    KEYS: [1, 1, (bucket, words) => allKeys(bucket, words.text(0))],
    DBSIZE: [0, 0, countKeys],
    SCAN: [1, MANY, scan],
    FLUSHDB: [0, MANY, flush],
    FLUSHALL: [0, MANY, flush],
    RANDOMKEY: [0, 0, randomKey],
    PUBLISH: [2, 2, ({ channels }, words) => publish(channels, words)],
    PUBSUB: [1, MANY, ({ channels }, words) => aboutChannels(channels, words), 0],
    PING: [0, 1, async (_, words) => (words.length === 0 ? new Status("PONG") : words.text(0)), 0],
    ECHO: [1, 1, async (_, words) => words.text(0), 0],
    TIME: [0, 0, async ({ world }) => timeReply(world.clock.wallMs()), 0],
  } satisfies Record<string, Entry>),
);

/** They change no key. */
const READING: ReadonlySet<string> = new Set(
  "EVAL_RO EVALSHA_RO KEYS DBSIZE SCAN RANDOMKEY PUBSUB PING ECHO TIME".split(" "),
);

/** @param name in capitals, of a command that is not in `command-table.ts` */
export const mayWriteMany = (name: string): boolean => !READING.has(name);

/**
 * The keys that a command may write, of those that `keysOfMany` has found; `undefined` if it may write any.
 *
 * @param words with the text of its script
 */
export function writtenOfMany(
  words: readonly string[],
  keys: readonly string[] | undefined,
): readonly string[] | undefined {
  const name = words[0]!.toUpperCase();
  if (!mayWriteMany(name) || name === "PUBLISH") return [];
  return maySweep(words) ? undefined : keys;
}

/** Which keys a command on several has; `undefined` where that shows only later. */
export function keysOfMany([name = "", ...rest]: readonly string[]): readonly string[] | undefined {
  const entry = COMMANDS.get(name.toUpperCase());
  if (entry === undefined) return []; // it is refused when it runs
  const [, , , keys] = entry;
  if (typeof keys === "function") return keys(new Words(rest));
  return keys === undefined ? undefined : rest.slice(0, keys);
}

/**
 * Returns the command for the words, if it concerns several keys. `DEL` of one key is a command
 * like others.
 */
export function manyKeysCommand(
  given: readonly string[],
): ((bucket: BucketCommands) => Promise<Reply>) | undefined {
  const [name = "", ...rest] = given;
  const entry = COMMANDS.get(name.toUpperCase());
  if (entry === undefined) return undefined;
  const [least, most, run] = entry;
  const isOneKey = rest.length === 1 && least === 2 && most === MANY;
  if (isOneKey) return undefined;
  expectWords(name, rest.length, [least, most]);
  return (bucket) => run(bucket, new Words(rest));
}
