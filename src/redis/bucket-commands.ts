/**
 * The keys of one bucket as one client's commands use them.
 *
 *   reads     a quorum shows each key; the command runs here on what was read
 *   writes    the command travels to the coordinator of its key and runs there (`minted-call.ts`);
 *             other keys that it only reads are read before and go with it
 *
 * Reads and writes use a quorum of replicas, whatever the bucket's own level is. During a network
 * partition a side without a quorum refuses, so two sides never produce the same count.
 */
import { HutchError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import {
  type BucketProperties,
  type Condition,
  DEFAULT_EXPIRY,
  type Expiry,
  type ListPage,
  type ListRequest,
  NO_CONDITION,
  type ReadRequest,
  type ReadResult,
  type WriteRequest,
  type WriteResult,
  emptyWrite,
} from "../quorum/operation.ts";
import { strictDefault } from "../quorum/parse-consistency.ts";
import { bytesOfText } from "./byte-text.ts";
import { type Parsed, keysOf, knownCommand } from "./commands/command-table.ts";
import { readExpiryOption } from "./commands/expiry.ts";
import { ANY_VERSION, versionOf, wordsOfStep } from "./atomic-step.ts";
import { type Answer, confirmed } from "./other-keys.ts";
import { ASKS_FOR_BASIS, type Call, type OtherKey, encodeCall } from "./call-message.ts";
import { type Commands, namesInWrite } from "./values/excerpt.ts";
import { DecodedCollections } from "./values/decoded-collections.ts";
import { type Outcome, decodeOutcome } from "./minted-call.ts";
import { Meter } from "./limits/meter.ts";
import { type LeavingClient, PacedCommands } from "./limits/paced-commands.ts";
import { PacedReads, type ReadGuard } from "./limits/paced-reads.ts";
import { CommandError, CrossSlot, Failure, OK, REPLY_BYTES_MAX, type Reply } from "./reply.ts";
import { type Entry, Room, WritesElsewhere } from "./limits/room.ts";
import { Attendance } from "./attendance.ts";
import type { Stalls } from "./connection/stall-watch.ts";
import { type Found, type Take, limitedTo, collectInto } from "./read-keys.ts";
import type { ScanCursors } from "./scan-cursors.ts";
import type { Scripts } from "./scripts.ts";
import { type StoredEntry, entryOf, visibleOf } from "./values/stored-entry.ts";
import type { CommandCaller } from "./command-caller.ts";
import { TurnWork } from "./limits/turn-work.ts";
import { kindOf as valueKindOf } from "./values/typed-value.ts";
import { type Words, lengthOf } from "./words.ts";
import { REPLY_BYTES_A_UNIT, decodedOnDemand, isLight, runForClient } from "./limits/work.ts";
import { expectWhole, sizeRemedy, wholeBytesMax } from "../quorum/whole-value.ts";
import type { BucketSize } from "../administration/reports.ts";
import { kindOf } from "../quorum/bucket-kind.ts";
import type { ChannelScope } from "./pubsub/channel-commands.ts";
import type { Channels } from "./pubsub/channels.ts";
import { costOfBytes, costOfCommand, costOfState, costOfWork } from "../quorum/call-cost.ts";

/** The interface that the commands need from a node. */
export interface CommandStore {
  readonly keys: {
    /**
     * min(bucket's n, nodes in the layout): the base for consistency levels. While n changes, the one
     * that holds now.
     */
    effectiveN(bucket: string): number;
    /** The size of this node's copy of a key, or 0 if it is not at hand. */
    storedBytes?(bucket: string, key: Uint8Array): number;
    /** True if a delete would be allowed and would find nothing, as far as that shows without a wait. */
    needsNoDelete?(bucket: string, key: Uint8Array): boolean;
    read(bucket: string, key: Uint8Array, request: ReadRequest): ReadResult | Promise<ReadResult>;
    /** @param senders of the commands that the write carries */
    write(
      bucket: string,
      key: Uint8Array,
      request: WriteRequest,
      senders?: readonly Attendance[],
    ): Promise<WriteResult>;
  };
  readonly lateWrites: Stalls;
  readonly listings: { list(bucket: string, request: ListRequest): Promise<ListPage> };
  readonly buckets: {
    /** Effective properties; any well-formed name works. */
    properties(bucket: string): BucketProperties;
    /** The estimated sizes of buckets in the whole cluster, in the order of their names. */
    sizes?(buckets: readonly string[]): Promise<readonly (BucketSize | undefined)[]>;
    /** Drops all keys of a cache, on every node. */
    flushCache(bucket: string): Promise<void>;
  };
}

export interface CommandWorld {
  readonly store: CommandStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly cursors: ScanCursors;
  readonly scripts: Scripts;
  readonly channels: Channels;
  readonly timeoutMs: number;
  /** The limit for keys that commands may write. */
  readonly keyBytesMax: number;
  /** The setting `redis-multi-key`. Left out: `refuse`. */
  readonly multiKey?: "refuse" | "split";
  /** Left out where no other client shares the memory and the event loop. */
  readonly guard?: ReadGuard;
}

/** The size of a command apart from its value: keys, options, a script. */
const OTHER_WORDS_BYTES_MAX = 128 * 1024;
/** The upper limit for any key. */
const KEY_BYTES_MAX = 1024;
/** The name of the command, or a script that calls it. */
const COPY = /\bcopy\b/i;
/** The limit for the values that travel with a write to the node that runs it. */
export const CARRIED_BYTES_MAX = 16 * 1024 * 1024;
/** A smaller collection is decoded within a millisecond or two. */
const SLOW_COLLECTION_BYTES = 64 * 1024;
const SHORT_STRING_BYTES = 64 * 1024;
/** Of the heap, for each stored byte of a collection. */
const DECODED_COPIES = 8;
/** These commands never look into a value, so any entry stands for it. */
const PRESENCE_COMMANDS: ReadonlySet<string> = new Set(["EXISTS", "TOUCH"]);
const PRESENT: Entry = { value: { kind: "string", text: "" }, expiresAtMs: 0 };
const presence: Take<Entry> = Object.assign(() => PRESENT, { isValueUnused: true });
/** The share of its size that a decoded collection still costs, because the store may have to read and verify it. */
const KNOWN_SHARE = 1 / 32;
/** A tenth of a millisecond. */
const FREE_WORK_MAX = 5000;
const COUNTING_COMMAND = /^(?:incr|decr)(?:by)?$/i;
const BY_COMMAND = { kind: "command" } as const;

export class BucketCommands {
  readonly bucket: string;
  readonly world: CommandWorld;
  readonly caller: CommandCaller;
  readonly channels: ChannelScope;
  readonly client: LeavingClient | undefined;
  #reads: PacedReads;
  #commands: PacedCommands;
  #attendance: Attendance;
  #isQuotaWaived = false;
  #forReply: BucketCommands | undefined;
  /** Set in `forReply`. */
  #recipient: LeavingClient | undefined;
  #made: ReadRequest | undefined;

  /** @param channels where they are not those of the bucket itself */
  constructor(
    world: CommandWorld,
    bucket: string,
    caller: CommandCaller,
    channels?: ChannelScope,
    client?: LeavingClient,
  ) {
    this.channels = channels ?? { world, bucket, caller };
    this.world = world;
    this.bucket = bucket;
    this.caller = caller;
    this.client = client;
    this.#reads = new PacedReads(world.guard);
    this.#commands = new PacedCommands(world.clock, bucket, client);
    this.#attendance = new Attendance(client, world.clock.monoMs());
  }

  get attendance(): Attendance {
    return this.#attendance;
  }

  /** The number of this client's reads that run at once, which is low after a large value. */
  get readWindow(): number {
    return this.#reads.window;
  }

  /** A command of the table. @throws CommandError for a mistake of the client's; HutchError */
  async run(given: readonly string[]): Promise<Reply> {
    const parsed = knownCommand(given);
    return parsed.command.isWrite ? this.write(parsed, given) : this.read(parsed);
  }

  /** For one command or transaction of several steps, which runs to its end once it has stored one. */
  forSteps(attendance = this.#attendance.forSteps()): BucketCommands {
    const steps = this.#withSamePace(this.client);
    steps.#attendance = attendance;
    return steps;
  }

  /** For the steps that complete or undo a move between keys, whose refusal would lose data. */
  withoutQuota(): BucketCommands {
    const waived = this.#withSamePace();
    waived.#isQuotaWaived = true;
    return waived;
  }

  /** For reads that serve only this client's reply. They fail, also after a wait, once it is gone. */
  get forReply(): BucketCommands {
    this.#forReply ??= this.#withSamePace();
    this.#forReply.#recipient = this.client;
    return this.#forReply;
  }

  #withSamePace(client?: LeavingClient): BucketCommands {
    const other = new BucketCommands(this.world, this.bucket, this.caller, this.channels, client);
    other.#reads = this.#reads;
    other.#commands = this.#commands;
    return other;
  }

  /** Returns synchronously if this node has the result. */
  read(parsed: Parsed): Reply | Promise<Reply> {
    if (parsed.command.name === "GET") return this.#get(parsed);
    // A command that has to wait does so before it holds any value.
    const turn = TurnWork.of(this.world.clock);
    if (turn.isOver && !isLight(parsed)) return turn.next(parsed).then(() => this.read(parsed));
    const room = PRESENCE_COMMANDS.has(parsed.command.name)
      ? this.#roomWith(keysOf(parsed), presence)
      : this.#room(keysOf(parsed), [[parsed.command.name, ...parsed.words.from(0)]]);
    return room instanceof Promise
      ? room.then((read) => this.#answer(parsed, read))
      : this.#answer(parsed, room);
  }

  #get(parsed: Parsed): Reply | Promise<Reply> {
    const entry = this.#read(parsed.words.text(0), this.#decoded);
    if (!(entry instanceof Promise)) return this.#answerGet(parsed, entry);
    return entry.then((later) => this.#answerGet(parsed, later));
  }

  /** A short string is its own reply and reaches no limit, so it needs neither a room nor a meter. */
  #answerGet(parsed: Parsed, entry: Entry | undefined): Reply {
    if (entry === undefined) return null;
    const { value, isLarge } = entry;
    if (isLarge !== true && value.kind === "string" && value.text.length <= SHORT_STRING_BYTES)
      return value.text;
    return runForClient(parsed, this.#roomOf(new Map([[parsed.words.text(0), entry]])));
  }

  #answer(parsed: Parsed, room: Room): Reply | Promise<Reply> {
    const run = (): Reply => this.#charged(room, runForClient(parsed, room));
    return isLight(parsed) ? run() : TurnWork.of(this.world.clock).run(room.meter, run);
  }

  /** The read of a collection that was decoded before has cost little, so the work on it counts. */
  #charged<Result>({ meter: { spent } }: Room, result: Result): Result {
    if (spent <= FREE_WORK_MAX) return result;
    this.caller.addCost?.(costOfWork(spent));
    this.#reads.count(spent * REPLY_BYTES_A_UNIT);
    return result;
  }

  /** The keys that a quorum read does not find. */
  async absentAmong(keys: readonly string[]): Promise<ReadonlySet<string>> {
    const found = await this.#readAll(keys, presence);
    return new Set(keys.filter((key) => found.get(key) === undefined));
  }

  /** Runs `work` on the keys when other commands leave time for it. @param commands all that `work` runs */
  async inRoom<Result>(
    keys: readonly string[],
    commands: Commands,
    work: (room: Room) => Result,
  ): Promise<Result> {
    const room = await this.#room(keys, commands);
    return TurnWork.of(this.world.clock).run(room.meter, () => this.#charged(room, work(room)));
  }

  /** The keys as a quorum shows them, to be read only. */
  #room(keys: readonly string[], commands: Commands): Room | Promise<Room> {
    if (keys.length === 1) return this.#roomWith(keys, this.#decodedFor(commands));
    const meter = this.#meter();
    const take: Take<Entry | undefined> = (stored, name, etag) => {
      this.world.guard?.expectRoomFor(stored.bytes.length);
      return decodedOnDemand(stored, meter, (kept) => this.#shown(kept, name, etag));
    };
    return this.#roomWith(keys, limitedTo(REPLY_BYTES_MAX, take), meter);
  }

  #roomWith(
    keys: readonly string[],
    take: Take<Entry | undefined>,
    meter?: Meter,
  ): Room | Promise<Room> {
    const [key = ""] = keys;
    if (keys.length !== 1) {
      const entries = this.#readAll(keys, take);
      if (!(entries instanceof Promise)) return this.#roomOf(entries, meter);
      return entries.then((later) => this.#roomOf(later, meter));
    }
    const entry = this.#read(key, take);
    if (!(entry instanceof Promise)) return this.#roomOf(new Map([[key, entry]]));
    return entry.then((later) => this.#roomOf(new Map([[key, later]])));
  }

  readonly #decoded = this.#decodedFor(undefined);

  #decodedFor(commands: Commands | undefined): Take<Entry | undefined> {
    const take = (
      stored: StoredEntry,
      key: string,
      etag: string | undefined,
    ): Entry | undefined => {
      const isCollection = valueKindOf(stored.contentType) !== "string";
      this.world.guard?.expectRoomFor(stored.bytes.length * (isCollection ? DECODED_COPIES : 1));
      return this.#shown(stored, key, etag, commands);
    };
    take.atNoCost = (stored: StoredEntry, key: string, etag: string): Entry | undefined =>
      this.#collections.known(this.bucket, key, etag, stored, commands);
    return take;
  }

  get #collections(): DecodedCollections {
    return DecodedCollections.of(this.world.store, TurnWork.of(this.world.clock).memory);
  }

  #shown(stored: StoredEntry, key: string, etag?: string, commands?: Commands): Entry | undefined {
    if (etag === undefined || !DecodedCollections.isWorthKeeping(stored)) return entryOf(stored);
    return this.#collections.entryOf(this.bucket, key, etag, stored, commands);
  }

  /** Returns the key with its version (`atomic-step.ts`). The bytes of a large value are left out. */
  async versioned(
    name: string,
  ): Promise<{ readonly version: string; readonly entry: StoredEntry | undefined }> {
    return this.#reads.run(() =>
      this.#readState(name, (state, stored) => {
        this.#chargeRead(state, stored);
        return { version: versionOf(state), entry: stored && this.#copyOf(stored) };
      }),
    );
  }

  /**
   * Runs one command on the coordinator of `key`, if the key has `version`; `reply` is `undefined`
   * where it has not. The caller has called `expectAllowed`.
   *
   * @returns with the context of the key afterwards
   */
  async step(
    key: string,
    words: readonly string[],
    version: string,
    others: readonly OtherKey[],
  ): Promise<{ readonly reply: Reply | undefined; readonly context: string }> {
    for (const { entry } of others) if (entry !== undefined) expectWhole(entry);
    const isPlain = version === ANY_VERSION;
    const commands = [isPlain ? words : wordsOfStep({ version, commands: [words] })];
    const value = encodeCall({ key, commands, others });
    const { result, context } = await this.#rewrite(key, value, commands);
    const outcome = decodeOutcome(result);
    if (!("replies" in outcome)) throw new WritesElsewhere(outcome.elsewhere);
    const whole = outcome.replies[0]!;
    if (!isPlain && whole === null) {
      this.#attendance.noteUnstored();
      return { reply: undefined, context };
    }
    const reply: Reply = !isPlain && Array.isArray(whole) ? whole[0] : whole;
    if (reply instanceof Failure) throw new CommandError(reply.text);
    return { reply, context };
  }

  #meter(): Meter {
    const { store, clock } = this.world;
    return new Meter(wholeBytesMax(store.buckets.properties(this.bucket)), TurnWork.of(clock));
  }

  #roomOf(entries: Map<string, Entry | undefined>, meter = this.#meter()): Room {
    const { clock, random } = this.world;
    const setting = { nowMs: clock.wallMs(), seed: random.u32(), bytesMax: 0, ttlMs: 0 };
    return new Room(entries, undefined, setting, meter);
  }

  write(parsed: Parsed, given: readonly string[]): Promise<Reply> {
    const expiry = plainExpiry(parsed, this.world.clock);
    if (expiry !== undefined) return this.#put(parsed.words, expiry);
    if (!this.#deletesNothing(parsed)) return this.mint(given, keysOf(parsed));
    this.#reads.count(0);
    return Promise.resolve(this.#reads.run(() => 0));
  }

  #deletesNothing({ command: { name }, words }: Parsed): boolean {
    if ((name !== "DEL" && name !== "UNLINK") || words.length > 1) return false;
    const key = this.#writableKeyOf(words.text(0));
    for (const isWrite of [false, true]) this.caller.requirePrefix(key, isWrite);
    return this.world.store.keys.needsNoDelete?.(this.bucket, key) === true;
  }

  /**
   * Runs a command, or a script, on the coordinator of the key that it writes. A script reveals
   * that key only when it runs, so the first of `keys` is a guess.
   */
  async mint(words: readonly string[], keys: readonly string[]): Promise<Reply> {
    this.#refuseLong(words);
    // The reply may reveal the stored value, which a plain SET does not. The other keys are checked when they are read.
    this.caller.requirePrefix(bytesOfText(keys[0] ?? ""), false);
    try {
      const answer = (await this.mintTogether(keys, [words]))[0]!;
      if (answer instanceof HutchError) throw answer;
      if (answer instanceof Failure) throw new CommandError(answer.text);
      return answer;
    } catch (thrown) {
      if (!(thrown instanceof WritesElsewhere)) throw thrown;
      const reason = "the command: it writes several keys, and hutch changes one at a time";
      throw new CrossSlot(reason, this.bucket, [words[0]!.toUpperCase()]);
    }
  }

  /**
   * Runs commands with the same keys, each on the result of the previous one, and stores one value once.
   * Returns answers for as many leading commands as fit into one turn of the coordinator, and write the same key. The
   * caller has called `expectAllowed` for each.
   *
   * @param senders of the commands that write, if they may be of several clients
   * @throws WritesElsewhere, LateRefusal
   */
  async mintTogether(
    keys: readonly string[],
    commands: Commands,
    senders?: readonly Attendance[],
  ): Promise<readonly Answer[]> {
    const tried = new Set<string>();
    let key = keys[0] ?? "";
    while (!tried.has(key)) {
      tried.add(key);
      const others = keys.length > 1 ? await this.#othersThan(key, keys, commands) : [];
      const isChecked = others.length > 0 && commands[0]![0] === "EVAL";
      const sent = isChecked ? [...others, ASKS_FOR_BASIS] : others;
      const outcome = await this.#call({ key, commands, others: sent }, senders);
      if ("replies" in outcome) return this.#confirmed({ key, commands, others }, keys, outcome);
      key = outcome.elsewhere;
    }
    throw new WritesElsewhere(key);
  }

  async #othersThan(
    written: string,
    keys: readonly string[],
    commands: Commands,
  ): Promise<readonly OtherKey[]> {
    const mayCopy = commands.some((words) => words.some((word) => COPY.test(word)));
    const carry = (stored: StoredEntry): StoredEntry =>
      (mayCopy ? wholeEntry : bareEntry)(this.#copyOf(stored));
    const otherKeys = keys.filter((key) => key !== written);
    const read = await this.#readAll(otherKeys, limitedTo(CARRIED_BYTES_MAX, carry));
    return Array.from(read, ([key, entry]) => ({ key, entry }));
  }

  #confirmed(
    sent: Call,
    keys: readonly string[],
    { replies, basis }: Extract<Outcome, { replies: unknown }>,
  ): readonly Answer[] | Promise<readonly Answer[]> {
    if (basis === undefined) return replies;
    const properties = this.world.store.buckets.properties(this.bucket);
    const limits = { bytesMax: wholeBytesMax(properties), ttlMs: properties.ttl * 1000 };
    const call = { ...sent, commands: sent.commands.slice(0, replies.length) };
    return confirmed(
      { call, replies, basis, limits },
      () => this.#othersThan(call.key, keys, call.commands),
      TurnWork.of(this.world.clock),
    );
  }

  async #call(call: Call, senders?: readonly Attendance[]): Promise<Outcome> {
    const value = encodeCall(call);
    const { result } = await this.#rewrite(call.key, value, call.commands, senders);
    return decodeOutcome(result);
  }

  /** @param call the encoded `commands` */
  #rewrite(
    key: string,
    call: Uint8Array,
    commands: Commands,
    senders?: readonly Attendance[],
  ): Promise<WriteResult> {
    const bytes = this.#writableKeyOf(key);
    const write = (isOnlyForSmall: boolean): Promise<WriteResult> =>
      this.#write(bytes, call, DEFAULT_EXPIRY, BY_COMMAND, isOnlyForSmall, senders).then(
        (result) => {
          this.caller.addCost?.(costOfCommand(result, namesInWrite(commands) === undefined));
          return result;
        },
      );
    if (commands.every(isCount)) return write(false);
    const storedBytes = this.world.store.keys.storedBytes?.(this.bucket, bytes) ?? 0;
    return this.#commands.run(storedBytes + call.length, write);
  }

  /** May this caller run the command, or the script, on `key`? @throws CommandError, HutchError */
  expectAllowed(key: string, parsed: Parsed | undefined, given: readonly string[]): void {
    const isWrite = parsed?.command.isWrite !== false;
    const bytes = this.#keyOf(key, isWrite ? this.world.keyBytesMax : KEY_BYTES_MAX);
    if (isWrite) this.#refuseLong(given);
    if (isWrite) this.caller.requirePrefix(bytes, true);
    const isBlind = parsed !== undefined && plainExpiry(parsed, this.world.clock) !== undefined;
    if (!isBlind) this.caller.requirePrefix(bytes, false);
  }

  /** A command that exceeds the value limit is refused before any work is done. */
  #refuseLong(words: readonly string[]): void {
    const valueBytesMax = wholeBytesMax(this.world.store.buckets.properties(this.bucket));
    const length = lengthOf(words);
    if (length > valueBytesMax + OTHER_WORDS_BYTES_MAX)
      throw new CommandError(
        `ERR Cannot run a command of ${length} bytes: the bucket's values have at most ${valueBytesMax}; ` +
          sizeRemedy(valueBytesMax),
      );
  }

  /** A value that expires at once is deleted, which takes a command. */
  #put(words: Words, expiry: Expiry): Promise<Reply> {
    const value = bytesOfText(words.text(1));
    const key = this.#writableKeyOf(words.text(0));
    return this.#write(key, value, expiry, NO_CONDITION).then(() => OK);
  }

  /** Returns synchronously if each read does. */
  #readAll<Taken>(
    keys: readonly string[],
    take: Take<Taken>,
  ): Found<Taken> | Promise<Found<Taken>> {
    const found: Found<Taken> = new Map();
    const stop = { isOver: false };
    for (const [at, key] of keys.entries()) {
      if (found.has(key)) continue;
      const taken = this.#read(key, take, stop);
      if (taken instanceof Promise) {
        const rest = [...new Set(keys.slice(at))].filter((later) => !found.has(later));
        const read = (later: string): Taken | undefined | Promise<Taken | undefined> =>
          later === key ? taken : this.#read(later, take, stop);
        return collectInto(found, rest, read).finally(() => (stop.isOver = true));
      }
      found.set(key, taken);
    }
    return found;
  }

  /** @param stop a read that still waits is left out once its command is over */
  #read<Taken>(
    name: string,
    take: Take<Taken>,
    stop?: { readonly isOver: boolean },
  ): Taken | undefined | Promise<Taken | undefined> {
    return this.#reads.run(() =>
      stop?.isOver === true
        ? undefined
        : this.#readState(
            name,
            (state, stored, isLate) => this.#take(name, take, state, stored, isLate),
            take.isValueUnused,
          ),
    );
  }

  #take<Taken>(
    name: string,
    take: Take<Taken>,
    state: ReadResult,
    stored: StoredEntry | undefined,
    isLate: boolean,
  ): Taken | undefined | Promise<Taken> {
    const isKept =
      stored && state.siblings.length === 1 && DecodedCollections.isWorthKeeping(stored);
    const known = isKept ? take.atNoCost?.(stored, name, state.etag) : undefined;
    this.#chargeRead(state, stored, known === undefined ? 1 : KNOWN_SHARE);
    if (known !== undefined || stored === undefined) return known;
    const etag = isKept ? state.etag : undefined;
    const { guard } = this.world;
    const isSlow = isKept && stored.bytes.length > SLOW_COLLECTION_BYTES;
    if (!isLate || !isSlow || guard === undefined) return take(stored, name, etag);
    // The replies of other nodes arrive in batches, which must not be decoded in one turn of the loop.
    const copy = this.#copyOf(stored);
    return guard.nextTurn().then(() => take(copy, name, etag));
  }

  #readState<Taken>(
    name: string,
    take: (
      state: ReadResult,
      stored: StoredEntry | undefined,
      isLate: boolean,
    ) => Taken | Promise<Taken>,
    isValueUnused = false,
  ): Taken | Promise<Taken> {
    if (this.#recipient?.isGone === true)
      throw new CommandError("ERR The read has not run: its client has left");
    const key = this.#keyOf(name, KEY_BYTES_MAX);
    this.caller.requirePrefix(key, false);
    const { store } = this.world;
    const properties = store.buckets.properties(this.bucket);
    const options = this.#options(properties);
    const result = store.keys.read(
      this.bucket,
      key,
      isValueUnused ? { ...options, isValueUnused } : options,
    );
    if (!(result instanceof Promise))
      return take(result, visibleOf(result.siblings, properties), false);
    this.#reads.foresee(store.keys.storedBytes?.(this.bucket, key) ?? 0);
    return result.then((state) =>
      take(state, visibleOf(state.siblings, store.buckets.properties(this.bucket)), true),
    );
  }

  #chargeRead(state: ReadResult, stored: StoredEntry | undefined, share = 1): void {
    // Other replicas have read the whole value in any case.
    this.caller.addCost?.(costOfState(state) * (state.replies.n === 1 ? share : 1));
    this.#reads.count((stored?.bytes.length ?? 0) * share);
  }

  #copyOf(stored: StoredEntry): StoredEntry {
    this.world.guard?.expectRoomFor(stored.bytes.length);
    return { ...stored, bytes: stored.bytes.slice() };
  }

  #writableKeyOf(name: string): Uint8Array {
    return this.#keyOf(name, this.world.keyBytesMax);
  }

  #write(
    key: Uint8Array,
    value: Uint8Array,
    expiry: Expiry,
    condition: Condition,
    isOnlyForSmall = false,
    senders: readonly Attendance[] = [this.#attendance],
  ): Promise<WriteResult> {
    this.caller.requirePrefix(key, true);
    const { consistency, timeoutMs } = this.#options(
      this.world.store.buckets.properties(this.bucket),
    );
    const request = emptyWrite("put", consistency, timeoutMs);
    request.value = value;
    request.contentType = "";
    request.expiry = expiry;
    request.condition = condition;
    request.isOnlyForSmall = isOnlyForSmall;
    request.isContextUnused = condition === NO_CONDITION;
    // `SET` replaces a value of any type.
    request.replacesCrdt = condition === NO_CONDITION;
    request.needsBucket = this.caller.needsBucket === true;
    if (this.#isQuotaWaived) request.isQuotaWaived = true;
    const written = this.#reads.write(() =>
      this.world.store.keys.write(this.bucket, key, request, senders),
    );
    if (condition.kind !== "command") this.caller.addCost?.(costOfBytes(value.length));
    return written;
  }

  #keyOf(name: string, bytesMax: number): Uint8Array {
    if (name.length > 0 && name.length <= bytesMax) return bytesOfText(name);
    throw new CommandError(
      `ERR Cannot use the key: it has ${name.length} bytes, want 1 to ${bytesMax}`,
    );
  }

  /** Made again when the bucket has another replication factor, or becomes strong. */
  #options(properties: BucketProperties): ReadRequest {
    const { store, timeoutMs } = this.world;
    const n = store.keys.effectiveN(this.bucket);
    const consistency = strictDefault(kindOf(properties), n);
    if (this.#made?.consistency === consistency) return this.#made;
    return (this.#made = {
      consistency,
      timeoutMs,
      session: "",
      onShortage: this.caller.onShortage,
    });
  }
}

/** Such a command writes only a number, so it needs no pacing. */
function isCount(words: readonly string[]): boolean {
  return COUNTING_COMMAND.test(words[0] ?? "");
}

/** For a call that only reads the value. */
function bareEntry(entry: StoredEntry): StoredEntry {
  return { ...wholeEntry(entry), traits: undefined };
}

function wholeEntry(entry: StoredEntry): StoredEntry {
  expectWhole(entry);
  return entry;
}

/** The expiry of an unconditional SET, which is an ordinary write. `undefined` for other commands. */
function plainExpiry({ command, words }: Parsed, clock: Clock): Expiry | undefined {
  if (command.name !== "SET") return undefined;
  if (words.length === 2) return DEFAULT_EXPIRY;
  if (words.length !== 4) return undefined;
  const unit = words.upper(2);
  if (unit !== "EX" && unit !== "PX") return undefined;
  const nowMs = clock.wallMs();
  return { kind: "after", ttlMs: readExpiryOption(words, 2, "set", nowMs) - nowMs };
}
