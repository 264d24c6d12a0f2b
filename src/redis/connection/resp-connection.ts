/**
 * One client of Redis on a socket: its commands run as soon as they come (`command-queue.ts`), and
 * its replies are sent in order. The user, the bucket and the version of the protocol belong to the
 * connection.
 *
 * Invariant: no command waits for admission after its client has closed the connection. It would run late, and could
 * undo a write that was acknowledged meanwhile. It is not dropped either, because some clients send and close. Only a
 * flush stops (`many-keys.ts`), and reads are left out once their replies cannot be sent. After a
 * stall of the node, the writes of a client that has closed are refused (`stall-watch.ts`, `../attendance.ts`).
 */
import { ByteWriter } from "../../base/encoding/byte-writer.ts";
import { HutchError } from "../../base/errors.ts";
import type { SocketClient, SocketOutlet } from "../../ports/socket.ts";
import { type ClientGate, type ObservedCommand, UNMETERED, operationOf } from "./client-gate.ts";
import { ClientIdentity } from "./client-identity.ts";
import { commandNamed, expectWords } from "../commands/command-table.ts";
import { type DatabaseNode, Databases } from "./databases.ts";
import type { LeavingClient } from "../limits/paced-commands.ts";
import { GatheredReplies } from "./gathered-replies.ts";
import { inPlaceOfQueued, isUnserved, nodeFailure } from "./node-failure.ts";
import { CommandError, Failure, OK, Pairs, type Reply, Status } from "../reply.ts";
import {
  type CommandLimits,
  CommandReader,
  ProtocolError,
  ReplyWriter,
  type RespVersion,
  WORD_BYTES,
} from "./resp.ts";
import type { TurnEnd } from "./turn-end.ts";
import { SYNTAX_ERROR, Words, lengthOf } from "../words.ts";
import { OpenTransaction, QUEUED, flushAll, isFlushAll } from "./open-transaction.ts";
import { CUT_LIST, Pushes, type RespReply, shaped } from "./resp-shapes.ts";
import { REDIS_VERSION, SERVER_COMMANDS, hasSection } from "./server-commands.ts";
import { StallWatch } from "./stall-watch.ts";
import { subscriberReply } from "../pubsub/subscribe-commands.ts";
import { Subscriber } from "../pubsub/subscriber.ts";

/** The state that all connections of a node share. */
export interface RespNode extends DatabaseNode {
  readonly turnEnd: TurnEnd;
  readonly commandBytesMax: number;
  /** Whether commands require `AUTH` first. */
  readonly wantsToken: boolean;
  /** For a new connection, which closes it at its end. */
  gateOf(clientAddress: string): ClientGate;
}

interface Answer {
  reply: RespReply | undefined;
  /** The protocol version when the command arrived. */
  version: RespVersion;
  readonly places: number;
  /** The command's size, which the memory guard counts until the reply is sent. */
  readonly commandBytes: number;
  /** The size of a message for a subscriber, as `Subscriber` counts it. */
  readonly messageBytes?: number;
  /** Set for `EXEC`. */
  readonly gathered?: GatheredReplies | undefined;
  /** Set for a queued command, and for its `EXEC`, if the client may be phpredis (`#spreadFailure`). */
  readonly isForPhpredis?: boolean;
}

/** The slots for one client's commands in flight. Further commands wait. */
const PLACES_MAX = 1024;
/** The slots of a command that is not a write, because its reply may be a whole value. */
const READING_PLACES = 4;
/** One more slot for each this many bytes of the command, which are held until it has ended. */
const PLACE_BYTES = 4096;
/**
 * The limit on the pending replies, estimated from earlier ones. No other client has a turn while
 * they are built.
 */
const PENDING_BYTES = 4 * 1024 * 1024;
/** The estimate before the first reply is known. */
const ANSWER_BYTES = 256 * 1024;
/** Replies are sent in pieces of about this size. */
const PIECE_BYTES = 256 * 1024;
/** The commands of one connection in each of its turns at an overloaded node. */
const TURN_COMMANDS = 8;
/** The same, once it has written a key that may get its bucket's TTL. */
const TURN_COMMANDS_WITH_TTL = 32;
/** More do not fit into a value, unless the bucket takes longer ones. */
export const WORDS_MAX = 256 * 1024;
/** The limits for a client that has not authenticated yet. */
const UNAUTHENTICATED_LIMITS: CommandLimits = { words: 10, bytes: 16 * 1024 };
const NO_AUTH = new Failure("NOAUTH Authentication required.");
const TOKEN_ENDED = new Failure("NOAUTH the token was revoked, or has expired");
/** More than a line can have, so only a command in RESP is dropped. */
const DROPPED_BYTES_MIN = 128 * 1024;
/** Before a client has said who it is. */
const OPEN_COMMANDS: ReadonlySet<string> = new Set(["AUTH", "HELLO", "QUIT", "RESET"]);
/** A web page can make a browser send these, with commands behind them. */
const HTTP_WORDS: readonly string[] = ["POST", "HOST:"];

/**
 * The buffer for outgoing replies. All connections share it, because no other work runs while it is
 * in use.
 */
let scratch = new ByteWriter(PIECE_BYTES);

type OwnCommand = (client: RespConnection, words: Words) => Reply;

const LISTING_COMMANDS: ReadonlySet<string> = new Set(["SCAN", "KEYS", "DBSIZE", "RANDOMKEY"]);
/** The least and the most arguments of the commands on the connection, where there is a limit. */
const ARGUMENT_COUNTS = new Map<string, readonly [number, number]>([
  ..."MULTI EXEC DISCARD UNWATCH RESET READONLY READWRITE"
    .split(" ")
    .map((name) => [name, [0, 0]] as const),
  ["SELECT", [1, 1]],
  ["AUTH", [1, 2]],
]);
/**
 * The commands that are read while their client reads no replies. Many clients send a whole pipeline first, so both
 * sides would wait, until the client gives up and sends it all again.
 */
export const BACKLOG_BYTES_MAX = 64 * 1024 * 1024;
/** The memory guard counts a command five times, but one of the backlog is copied at most once. */
const BACKLOG_SHARE = 2 / 5;
const HELD_BACK_BYTES_MAX = 256 * 1024;

export class RespConnection implements SocketClient {
  /** The commands that concern the connection itself. */
  static readonly #ownCommands: Readonly<Record<string, OwnCommand>> = {
    HELLO: (client, words) => client.#hello(words),
    AUTH: (client, words) => client.#admit(words.text(words.length - 1)),
    SELECT: (client, words) => {
      client.#databases.select(words);
      return OK;
    },
    CLIENT: (client, words) => client.#identity.run(words),
    UNWATCH: (client) => client.#transaction.unwatch(),
    QUIT: (client) => {
      client.stop();
      return OK;
    },
    RESET: (client) => {
      client.#transaction.reset();
      client.#subscriber.close();
      client.#version = 2;
      client.#identity.rename("");
      client.#gate.logOut();
      client.#setAdmitted(!client.#node.wantsToken);
      client.#databases.reset();
      return new Status("RESET");
    },
  };
  readonly #node: RespNode;
  readonly #outlet: SocketOutlet;
  readonly #reader: CommandReader;
  readonly #replyWriter = new ReplyWriter();
  readonly #answers: Answer[] = [];
  #version: RespVersion = 2;
  #isAdmitted = false;
  readonly #gate: ClientGate;
  readonly #databases: Databases;
  readonly #subscriber: Subscriber;
  readonly #identity = new ClientIdentity();
  readonly #transaction = new OpenTransaction();
  readonly #stall: StallWatch;
  #isPaused = false;
  #isAdvancing = false;
  /** Whether it waits for its turn at an overloaded node. */
  #isWaiting = false;
  /** An expensive command that waits for its turn. */
  #heldBack: readonly string[] | undefined = undefined;
  /**
   * The keys that this turn has written in a bucket with a TTL. Their further commands do not wait for admission, so
   * that they are in the same write, where that TTL counts as no expiry.
   */
  readonly #justWritten = new Set<string | undefined>();
  readonly #onTurn = (): void => this.#advance(TURN_COMMANDS);
  /** The slots that `#answers` occupy. */
  #places = 0;
  #commandBytes = 0;
  /** The part of the reader's bytes that the memory guard has granted as a backlog. */
  #backlogBytes = 0;
  #placesMax = (READING_PLACES * PENDING_BYTES) / ANSWER_BYTES;
  #isEnding = false;
  #hasInputEnded = false;
  /** Aborts with the end of the input. */
  readonly #waits = new AbortController();
  readonly #signal = this.#waits.signal;
  /** Once it is gone, no further reply is sent. */
  readonly #client: LeavingClient & { isGone: boolean; heardMs: number };
  /** Why the reader drops the command that is arriving. */
  #dropReason: HutchError | undefined;

  constructor(node: RespNode, outlet: SocketOutlet) {
    this.#node = node;
    this.#outlet = outlet;
    this.#stall = new StallWatch(node.world.store.lateWrites);
    this.#reader = new CommandReader(UNAUTHENTICATED_LIMITS);
    this.#setAdmitted(!node.wantsToken);
    this.#gate = node.gateOf(outlet.address ?? "");
    this.#client = { signal: this.#signal, slots: this.#gate.slots, isGone: false, heardMs: 0 };
    this.#databases = new Databases(node, this.#gate, this.#client);
    this.#subscriber = new Subscriber(this.#databases.channels, {
      get isFull() {
        return outlet.isFull;
      },
      push: (message, messageBytes) => {
        this.#answers.push({
          reply: new Pushes([message]),
          version: this.#version,
          places: 0,
          commandBytes: 0,
          messageBytes,
        });
        this.#advanceSoon();
      },
      cutOff: () => {
        this.closed();
        outlet.terminate();
      },
    });
  }

  /** The connection ends after the reply to the last complete command. */
  ended(): void {
    this.#hasInputEnded = true;
    this.#waits.abort("the input has ended");
    this.#advanceSoon();
  }

  closed(): void {
    this.#client.isGone = true;
    this.#subscriber.end();
    this.#gate.close();
    this.ended();
  }

  stop(): void {
    this.#isEnding = true;
    this.#subscriber.close();
    this.#advanceSoon();
  }

  receive(chunk: Uint8Array): void {
    if (this.#isEnding) return;
    this.#reader.add(chunk);
    this.#stall.noteInput();
    this.#client.heardMs = this.#node.world.clock.monoMs();
    this.#gate.received(chunk.length);
    // The socket may hand over any amount in one turn of the loop, before the memory guard is asked.
    if (this.#reader.heldBytes > PIECE_BYTES) this.#setPaused(true);
    this.#advanceSoon();
  }

  drained(): void {
    this.#advance();
  }

  get #isFull(): boolean {
    return this.#outlet.isFull && !this.#client.isGone;
  }

  get #hasInput(): boolean {
    return this.#reader.heldBytes > 0 || this.#heldBack !== undefined;
  }

  /** Advances once for all input that arrives in the same turn of the loop. */
  #advanceSoon(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    this.#node.turnEnd.add(() => {
      this.#isAdvancing = false;
      this.#advance();
    });
  }

  /** Sent replies free slots for commands, and some of those complete at once. */
  #advance(admitted = 0): void {
    const isMore = this.#waitsAfterStall(admitted) || this.#takeCommands(admitted);
    if (!isMore) this.#stall.hasOldInput = false;
    let hasSent = false;
    while (this.#flush()) hasSent = true;
    this.#backlogBytes = isMore ? Math.min(this.#backlogBytes, this.#reader.memoryBytes) : 0;
    this.#holdUnanswered(isMore ? 0 : this.#reader.heldBytes);
    // Others have a turn before the next ones.
    if (isMore && hasSent) this.#advanceSoon();
    const isOver = this.#isEnding || (this.#hasInputEnded && !isMore);
    // A paused socket would not report that the client has closed it.
    const isWaiting = this.#isWaiting || this.#heldBack !== undefined;
    const wantsInput = !isMore || (isWaiting && this.#reader.heldBytes <= PIECE_BYTES);
    if (isOver && this.#answers.length === 0) this.#outlet.end();
    else if (this.#isFull) this.#setPaused(!this.#growBacklog());
    else if (this.#stall.isWaiting)
      this.#setPaused(this.#reader.heldBytes > PIECE_BYTES && !this.#growBacklog());
    else if (this.#places >= this.#placesMax) this.#setPaused(true);
    else if (wantsInput && this.#places <= this.#placesMax / 2) this.#setPaused(false);
  }

  #waitsAfterStall(admitted: number): boolean {
    if (!this.#hasInput || this.#isEnding) return false;
    if (!this.#stall.isWaiting) void this.#stall.beginWait()?.then(() => this.#advance(admitted));
    return this.#stall.isWaiting;
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused === this.#isPaused) return;
    this.#isPaused = isPaused;
    if (isPaused) this.#outlet.pause();
    else this.#outlet.resume();
  }

  /** Returns whether more commands may be read, although none can begin before the client reads its replies. */
  #growBacklog(): boolean {
    if (!this.#isAdmitted) return false;
    const bytes = this.#reader.memoryBytes;
    try {
      this.#hold((bytes - this.#backlogBytes) * BACKLOG_SHARE, true);
      this.#backlogBytes = bytes;
      if (bytes < BACKLOG_BYTES_MAX) return true;
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
    }
    this.#gate.noteStall(bytes, bytes < BACKLOG_BYTES_MAX ? "memory-limit" : "backlog");
    return false;
  }

  /** @throws HutchError `overloaded` */
  #hold(furtherBytes: number, isBacklog = false): void {
    const waitingBytes = this.#transaction.heldBytes + this.#backlogBytes * BACKLOG_SHARE;
    this.#gate.hold(this.#commandBytes + waitingBytes + furtherBytes, isBacklog);
  }

  /**
   * Tells the memory guard how much the connection holds. A long command without enough memory is
   * dropped while it arrives.
   */
  #holdUnanswered(arrivedBytes: number): void {
    try {
      this.#hold(arrivedBytes);
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      // A short command is refused once it is complete, when its name is known.
      if (arrivedBytes < DROPPED_BYTES_MIN) return;
      this.#dropReason = thrown;
      this.#reader.drop();
      this.#advanceSoon();
    }
  }

  /**
   * Returns whether it stopped for lack of capacity.
   *
   * @param admitted so many may begin although the node is overloaded
   */
  #takeCommands(admitted: number): boolean {
    try {
      for (
        let count = 0;
        !this.#isEnding && this.#places < this.#placesMax && !this.#isFull;
        count++
      ) {
        const countMax = this.#justWritten.size > 0 ? TURN_COMMANDS_WITH_TTL : admitted;
        if (count >= countMax && !this.#gate.isOpen && !this.#hasInputEnded)
          return this.#waitForTurn();
        const words = this.#heldBack ?? this.#reader.next();
        if (words === undefined) return false;
        this.#heldBack = undefined;
        if (this.#take(words)) continue;
        this.#heldBack = words;
        return true;
      }
    } catch (thrown) {
      if (!(thrown instanceof ProtocolError)) throw thrown;
      const observed = this.#gate.observe("", undefined);
      const reply = this.#failureOf(new CommandError(thrown.message), observed);
      observed.end();
      this.#answers.push({ reply, version: this.#version, places: 0, commandBytes: 0 });
      this.#isEnding = true;
    } finally {
      if (this.#justWritten.size > 0) this.#justWritten.clear();
    }
    return !this.#isEnding;
  }

  /** Returns whether any command is waiting. The socket is not read meanwhile, beyond `PIECE_BYTES`. */
  #waitForTurn(): boolean {
    if (!this.#hasInput) return false;
    if (this.#isWaiting) return true;
    this.#isWaiting = true;
    const onTurn = (): void => {
      this.#isWaiting = false;
      this.#advance(TURN_COMMANDS);
    };
    this.#gate.waitForTurn(this.#databases.selected.bucket, onTurn, this.#signal);
    return true;
  }

  /** Returns false if the command has to wait. @param words none for a command that was dropped */
  #take(words: readonly string[]): boolean {
    const command = commandNamed(words[0] ?? "");
    const name = command?.name ?? words[0]?.toUpperCase() ?? "";
    if (command === undefined && HTTP_WORDS.includes(name))
      throw new ProtocolError("ERR Protocol error: this is HTTP; use the port of --listen");
    const textBytes = lengthOf(words);
    const bytes = textBytes + words.length * WORD_BYTES;
    const isQueued = this.#transaction.isOpen && name !== "EXEC";
    const operation = isQueued ? undefined : operationOf(name);
    if (this.#client.isGone && !isQueued && onlyReplies(name)) return this.#leaveOut();
    // A long command does not wait, because the memory guard counts it only once it has begun.
    const mayWait =
      (operation !== undefined || LISTING_COMMANDS.has(name)) &&
      bytes < HELD_BACK_BYTES_MAX &&
      !this.#hasInputEnded &&
      !this.#justWritten.has(words[1]);
    if (
      mayWait &&
      !this.#gate.mayBegin(this.#databases.selected.bucket, name, this.#onTurn, this.#signal)
    )
      return false;
    const commandBytes = isQueued ? 0 : bytes + this.#transaction.heldBytes;
    const observed = this.#gate.observe(name, operation);
    const gathered =
      name === "EXEC" ? new GatheredReplies(this.#node.world.clock, this.#waits) : undefined;
    this.#identity.noteCommand(name, this.#answers.length === 0 && !this.#hasInput);
    const isForPhpredis =
      (isQueued || (name === "EXEC" && this.#transaction.length > 0)) &&
      this.#identity.mayBePhpredis(words[0] ?? "");
    let reply: RespReply | Promise<RespReply>;
    try {
      this.#guard(name, words.length, bytes);
      if (command?.isWrite === true && !isQueued && this.#databases.selected.hasDefaultTtl)
        this.#justWritten.add(words[1]);
      const isPlain = command !== undefined && !isQueued && this.#subscriber.count === 0;
      reply = isPlain ? this.#onKeys(name, words) : this.#replyTo(name, words, observed, gathered);
    } catch (thrown) {
      reply =
        isForPhpredis && !isQueued ? Promise.reject(thrown) : this.#failureOf(thrown, observed);
    }
    // A `QUEUED` that is withheld must leave a slot for the next command.
    const places = reply === QUEUED ? 1 : placesOf(command?.isWrite === true, textBytes);
    const answer: Answer = {
      reply: undefined,
      version: this.#version,
      places,
      commandBytes,
      gathered,
      isForPhpredis,
    };
    this.#answers.push(answer);
    this.#places += places;
    this.#commandBytes += commandBytes;
    if (!(reply instanceof Promise)) answer.reply = ended(observed, reply);
    else this.#settleLater(answer, reply, observed);
    return true;
  }

  /** The command still takes a slot, so that a long backlog does not hold up other clients. */
  #leaveOut(): true {
    this.#answers.push({ reply: null, version: this.#version, places: 1, commandBytes: 0 });
    this.#places++;
    return true;
  }

  /**
   * Token, rate, memory and `ARGUMENT_COUNTS`, once for each command. A client that does not wait for replies relies
   * on the command, so a refusal also stops the commands that depend on it.
   *
   * @param wordCount 0 for a command that was dropped
   */
  #guard(name: string, wordCount: number, bytes: number): void {
    try {
      if (wordCount === 0) throw this.#dropReason;
      const counts = ARGUMENT_COUNTS.get(name);
      if (counts !== undefined) expectWords(name, wordCount - 1, counts);
      if (OPEN_COMMANDS.has(name)) return;
      const isLate = this.#stall.hasOldInput && this.#hasInputEnded;
      if (isLate && !onlyReplies(name) && !this.#isOwn(name))
        throw this.#node.world.store.lateWrites.refusal();
      this.#gate.admit(name);
      if (!UNMETERED.has(name)) this.#hold(bytes);
    } catch (thrown) {
      if (name === "EXEC" || name === "DISCARD") this.#transaction.reset();
      else if (this.#transaction.isOpen || (name === "WATCH" && this.#isAdmitted))
        this.#transaction.spoil();
      else if (name === "SELECT" && this.#isAdmitted) this.#databases.deselect();
      throw thrown;
    }
  }

  #settleLater(answer: Answer, reply: Promise<RespReply>, observed: ObservedCommand): void {
    const end = this.#gate.begin();
    const settle = (later: RespReply): void => {
      answer.reply = ended(observed, later);
      answer.gathered?.sending();
      if (this.#answers[0] === answer || answer.isForPhpredis) this.#advanceSoon();
      end();
    };
    reply.then(settle, (thrown: unknown) => {
      const failure = this.#failureOf(thrown, observed);
      const isOverlooked = answer.isForPhpredis && isUnserved(thrown);
      settle(isOverlooked ? this.#spreadFailure(answer, failure) : failure);
    });
  }

  /**
   * Returns the reply to a failed `EXEC`, whose error phpredis overlooks. It notices one in place of the last `QUEUED`,
   * which a pipeline has not got yet, and otherwise a reply that breaks off. redis-py 4 and redis-rb 5 would repeat the
   * transaction then, but they do not wait for the reply to `MULTI`. Items would not do: redigo overlooks their errors,
   * and so does phpredis where it expects a list.
   */
  #spreadFailure(exec: Answer, failure: Failure): RespReply {
    const before = this.#answers[this.#answers.indexOf(exec) - 1];
    if (before?.reply === QUEUED) before.reply = inPlaceOfQueued(failure);
    if (!this.#identity.awaitsEachReply || this.#hasInput) return failure;
    this.stop();
    return CUT_LIST;
  }

  /** Whether the error of `EXEC` may still replace a `QUEUED`. A client that has sent more does not wait for it. */
  #isWithheld(at: number): boolean {
    if (!this.#answers[at]!.isForPhpredis) return false;
    const next = this.#answers[at + 1];
    if (next !== undefined) return next.isForPhpredis === true && next.reply === undefined;
    return this.#hasInput && !this.#isEnding && !this.#hasInputEnded;
  }

  #replyTo(
    name: string,
    words: readonly string[],
    observed: ObservedCommand,
    gathered: GatheredReplies | undefined,
  ): RespReply | Promise<RespReply> {
    const control =
      (this.#transaction.isOpen
        ? undefined
        : subscriberReply(this.#subscriber, this.#version, name, words)) ??
      this.#control(name, words, observed, gathered);
    if (control !== undefined) return control;
    if (this.#transaction.isOpen && name !== "QUIT" && name !== "RESET")
      return this.#transaction.add(words, this.#isOwn(name), this.#databases);
    if (name === "INFO" && hasSection(words.slice(1), "Keyspace"))
      return this.#node.keyspace.renew(words.length === 1).then(() => this.#runOwn(name, words)!);
    const own = this.#runOwn(name, words);
    if (own !== undefined) return own;
    if (name === "FLUSHALL" && isFlushAll(words))
      return flushAll(this.#databases.allToFlush(), new GatheredReplies(this.#node.world.clock));
    return this.#onKeys(name, words);
  }

  #onKeys(name: string, words: readonly string[]): RespReply | Promise<RespReply> {
    const reply = this.#databases.selected.answer(words);
    if (!(reply instanceof Promise)) return shaped(name, words.length, reply);
    return reply.then((later) => shaped(name, words.length, later));
  }

  /** The commands that begin and end a transaction; `undefined` for others. */
  #control(
    name: string,
    words: readonly string[],
    observed: ObservedCommand,
    gathered: GatheredReplies | undefined,
  ): RespReply | Promise<RespReply> | undefined {
    switch (name) {
      case "MULTI":
        return this.#transaction.begin();
      case "WATCH":
        return this.#transaction.watch(this.#databases.selected, words.slice(1));
      case "DISCARD":
        return this.#transaction.discard();
      case "EXEC":
        return this.#transaction.exec({
          gathered: gathered!, // `#take` makes one for this command
          queue: () => this.#databases.selected,
          saveSelection: () => this.#databases.saveSelection(),
          allToFlush: () => this.#databases.allToFlush(),
          runOwn: (queued) => this.#runOwn(queued[0]!.toUpperCase(), queued),
          failureOf: (thrown) => this.#failureOf(thrown, observed),
        });
      default:
        return undefined;
    }
  }

  #isOwn(name: string): boolean {
    return name in RespConnection.#ownCommands || name in SERVER_COMMANDS;
  }

  /** `undefined` for a command that is not about the connection or the server. */
  #runOwn(name: string, given: readonly string[]): Reply | undefined {
    if (!this.#isOwn(name)) return undefined;
    const words = new Words(given.slice(1));
    const own = RespConnection.#ownCommands[name];
    return own === undefined ? SERVER_COMMANDS[name]!(words, this.#databases) : own(this, words);
  }

  #failureOf(thrown: unknown, observed: ObservedCommand): Failure {
    observed.fail(thrown);
    if (thrown instanceof CommandError) return new Failure(thrown.message);
    if (thrown instanceof HutchError && thrown.code === "unauthenticated")
      return this.#isAdmitted ? TOKEN_ENDED : NO_AUTH;
    return nodeFailure(thrown);
  }

  /** `HELLO [2 | 3] [AUTH user token] [SETNAME name]` */
  #hello(words: Words): Reply {
    const version = words.length === 0 ? this.#version : words.integer(0);
    if (version !== 2 && version !== 3)
      throw new CommandError("NOPROTO unsupported protocol version");
    let { name } = this.#identity;
    for (let at = 1; at < words.length; at++) {
      if (words.upper(at) === "AUTH") this.#admit(words.text((at += 2)));
      else if (words.upper(at) === "SETNAME") name = words.text(++at);
      else throw new CommandError(SYNTAX_ERROR);
    }
    if (!this.#isAdmitted) return NO_AUTH;
    this.#version = version;
    this.#identity.rename(name);
    this.#identity.hasHandshake = true;
    const facts = {
      server: "redis",
      version: REDIS_VERSION,
      proto: version,
      id: this.#identity.id,
    };
    const more = { mode: "standalone", role: "master", modules: [] };
    return new Pairs(Object.entries({ ...facts, ...more }).flat());
  }

  #admit(token: string): Reply {
    if (!this.#node.wantsToken) return OK;
    try {
      this.#gate.logIn(token);
    } catch (thrown) {
      if (!(thrown instanceof HutchError) || thrown.code !== "unauthenticated") throw thrown;
      throw new CommandError("WRONGPASS the token is not known, or has ended", { cause: thrown });
    }
    this.#setAdmitted(true);
    return OK;
  }

  #setAdmitted(isAdmitted: boolean): void {
    this.#isAdmitted = isAdmitted;
    const ownLimits = { words: WORDS_MAX, bytes: this.#node.commandBytesMax };
    this.#reader.limits = isAdmitted ? ownLimits : UNAUTHENTICATED_LIMITS;
  }

  /** Sends the completed replies in order, from the first unsent one. Returns whether it sent any. */
  #flush(): boolean {
    if (this.#isFull) return false;
    if (scratch.buffer.length > 4 * PIECE_BYTES) scratch = new ByteWriter(PIECE_BYTES);
    scratch.reset();
    let count = 0;
    for (const { reply, version, places, commandBytes, messageBytes, gathered } of this.#answers) {
      if (reply === undefined || scratch.length > PIECE_BYTES) break;
      if (reply === QUEUED && this.#isWithheld(count)) break;
      if (!this.#client.isGone && !this.#replyWriter.write(scratch, reply, version, PIECE_BYTES))
        break;
      this.#places -= places;
      this.#commandBytes -= commandBytes;
      if (messageBytes !== undefined) this.#subscriber.sent(messageBytes);
      gathered?.release();
      count++;
    }
    if (scratch.length === 0 && count === 0) return false;
    this.#answers.splice(0, count);
    const likely = Math.ceil((PENDING_BYTES * Math.max(1, count)) / scratch.length);
    this.#placesMax = Math.min(PLACES_MAX, READING_PLACES * likely);
    if (scratch.length > 0) this.#outlet.write(scratch.buffer, scratch.length);
    // A long piece leaves a grown buffer and the socket's copy behind, and one reply may have many such pieces.
    if (scratch.length > PIECE_BYTES) this.#node.world.guard?.noteGarbage(2 * scratch.length);
    return true;
  }
}

function placesOf(isWrite: boolean, textBytes: number): number {
  return (isWrite ? 1 : READING_PLACES) + Math.floor(textBytes / PLACE_BYTES);
}

function onlyReplies(name: string): boolean {
  return LISTING_COMMANDS.has(name) || (operationOf(name) === "read" && name !== "WATCH");
}

/** Some refusals are replies, and were never thrown. */
function ended(observed: ObservedCommand, reply: RespReply): RespReply {
  if (reply instanceof Failure && !observed.hasFailed) observed.fail(new CommandError(reply.text));
  observed.end();
  return reply;
}
