/**
 * One client of Redis on a socket: its commands run as soon as they come (`command-queue.ts`), its answers leave in
 * their order. The user, the bucket and the version of the protocol belong to the connection.
 */
import { ByteWriter } from "../base/byte-writer.ts";
import { HutchError, messageOf } from "../base/errors.ts";
import type { SocketClient, SocketOutlet } from "../ports/socket.ts";
import { BucketCommands, type CommandCaller, type CommandWorld } from "./bucket-commands.ts";
import { byteTextOf } from "./byte-text.ts";
import { CommandQueue, mistakeIn } from "./command-queue.ts";
import { isWriting } from "./command-table.ts";
import type { OpenRuns } from "./open-runs.ts";
import { CommandError, Failure, OK, Pairs, type Reply, Status } from "./reply.ts";
import {
  type CommandLimits,
  CommandReader,
  ProtocolError,
  type RespVersion,
  writeResp,
} from "./resp.ts";
import type { TurnEnd } from "./turn-end.ts";
import { NO_INTEGER, SYNTAX_ERROR, Words } from "./words.ts";
import { OpenTransaction } from "./open-transaction.ts";
import { Pushes, type RespReply, shaped } from "./resp-shapes.ts";
import { REDIS_VERSION, SERVER_COMMANDS } from "./server-commands.ts";
import { subscriberReply } from "./subscribe-commands.ts";
import { Subscriber } from "./subscriber.ts";

/** What all connections of a node share. */
export interface RespNode {
  readonly world: CommandWorld;
  readonly openRuns: OpenRuns;
  readonly turnEnd: TurnEnd;
  /** Databases 0, 1, 2 and so on. */
  readonly buckets: readonly string[];
  readonly commandBytesMax: number;
  /** Whether nobody may ask anything before `AUTH`. */
  readonly wantsToken: boolean;
  /** Asked again for each command: a token may end. @throws HutchError */
  callerOf(token: string, bucket: string): CommandCaller;
  /** For the log: what nobody foresaw. */
  failed(error: unknown): void;
}

interface Answer {
  reply: RespReply | undefined;
  /** That was spoken when the command came. */
  version: RespVersion;
  readonly places: number;
  /** Of a message for a subscriber, as `Subscriber` counts it. */
  readonly messageBytes?: number;
}

/** Places for commands of one client that are under way; more wait. */
const PLACES_MAX = 1024;
/** Of a command that is no write: its answer may be a whole value. */
const READING_PLACES = 4;
/** One more for so many bytes of the command, which are held until it has ended. */
const PLACE_BYTES = 4096;
/** So long all their answers may be, if they are like those before: nobody else has a turn while they are made. */
const PENDING_BYTES = 4 * 1024 * 1024;
/** Before the first answer is known. */
const ANSWER_BYTES = 256 * 1024;
/** Answers leave in pieces of about this size. */
const PIECE_BYTES = 256 * 1024;
/** More do not fit into a value, unless the bucket takes longer ones. */
const WORDS_MAX = 256 * 1024;
/** Of a client that has not shown a token yet. */
const STRANGER_LIMITS: CommandLimits = { words: 10, bytes: 16 * 1024 };
const NO_AUTH = new Failure("NOAUTH Authentication required.");
/** Before a client has said who it is. */
const OPEN_COMMANDS: readonly string[] = ["AUTH", "HELLO", "QUIT", "RESET"];
/** A web page can make a browser send these, with commands behind them. */
const HTTP_WORDS: readonly string[] = ["POST", "HOST:"];

/** Where answers are written before they leave, of whichever connection: nothing comes in between. */
let scratch = new ByteWriter(PIECE_BYTES);

type OwnCommand = (client: RespConnection, words: Words) => Reply;

export class RespConnection implements SocketClient {
  /** What is about the connection. */
  static readonly #ownCommands: Readonly<Record<string, OwnCommand>> = {
    HELLO: (client, words) => client.#hello(words),
    AUTH: (client, words) => client.#admit(words.text(words.length - 1)),
    SELECT: (client, words) => {
      client.#queue = client.#queueOf(words.integer(0));
      return OK;
    },
    UNWATCH: (client) => client.#transaction.unwatch(),
    QUIT: (client) => {
      client.#isEnding = true;
      client.#subscriber.close();
      return OK;
    },
    RESET: (client) => {
      client.#transaction.reset();
      client.#subscriber.close();
      client.#version = 2;
      client.#token = "";
      client.#setAdmitted(!client.#node.wantsToken);
      client.#queue = client.#queueOf(0);
      return new Status("RESET");
    },
  };
  readonly #node: RespNode;
  readonly #outlet: SocketOutlet;
  readonly #reader: CommandReader;
  readonly #answers: Answer[] = [];
  #version: RespVersion = 2;
  #token = "";
  #isAdmitted = false;
  /** One for each database that was selected: its commands go on while others are. */
  readonly #queues = new Map<number, CommandQueue>();
  #queue: CommandQueue;
  readonly #subscriber: Subscriber;
  readonly #transaction = new OpenTransaction();
  #isPaused = false;
  #isAdvancing = false;
  /** Of `#answers`. */
  #places = 0;
  #placesMax = (READING_PLACES * PENDING_BYTES) / ANSWER_BYTES;
  #isEnding = false;

  constructor(node: RespNode, outlet: SocketOutlet) {
    this.#node = node;
    this.#outlet = outlet;
    this.#reader = new CommandReader(STRANGER_LIMITS);
    this.#setAdmitted(!node.wantsToken);
    this.#queue = this.#queueOf(0);
    this.#subscriber = new Subscriber(this.#queue.channels, {
      get isFull() {
        return outlet.isFull;
      },
      push: (message, messageBytes) => {
        this.#answers.push({
          reply: new Pushes([message]),
          version: this.#version,
          places: 0,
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

  closed(): void {
    this.#subscriber.end();
  }

  receive(chunk: Uint8Array): void {
    if (this.#isEnding) return;
    this.#reader.add(chunk);
    this.#advanceSoon();
  }

  drained(): void {
    this.#advance();
  }

  /** With all that comes in the same turn of the loop. */
  #advanceSoon(): void {
    if (this.#isAdvancing) return;
    this.#isAdvancing = true;
    this.#node.turnEnd.add(() => {
      this.#isAdvancing = false;
      this.#advance();
    });
  }

  /** Answers that leave make room for commands, and some of those are answered at once. */
  #advance(): void {
    const isMore = this.#takeCommands();
    let hasSent = false;
    while (this.#flush()) hasSent = true;
    // Others have a turn before the next ones.
    if (isMore && hasSent) this.#advanceSoon();
    if (this.#isEnding && this.#answers.length === 0) this.#outlet.end();
    else if (!this.#isPaused && (this.#places >= this.#placesMax || this.#outlet.isFull)) {
      this.#isPaused = true;
      this.#outlet.pause();
    } else if (this.#isPaused && this.#places <= this.#placesMax / 2 && !this.#outlet.isFull) {
      this.#isPaused = false;
      this.#outlet.resume();
    }
  }

  /** Whether it ended for want of room. */
  #takeCommands(): boolean {
    try {
      while (!this.#isEnding && this.#places < this.#placesMax && !this.#outlet.isFull) {
        const words = this.#reader.next();
        if (words === undefined) return false;
        this.#take(words);
      }
    } catch (thrown) {
      if (!(thrown instanceof ProtocolError)) throw thrown;
      const reply = new Failure(thrown.message);
      this.#answers.push({ reply, version: this.#version, places: 0 });
      this.#isEnding = true;
    }
    return !this.#isEnding;
  }

  #take(words: readonly string[]): void {
    const name = words[0]!.toUpperCase();
    const places = placesOf(name, words);
    const answer: Answer = { reply: undefined, version: this.#version, places };
    const reply = this.#replyTo(name, words);
    answer.version = this.#version;
    this.#answers.push(answer);
    this.#places += places;
    if (!(reply instanceof Promise)) answer.reply = reply;
    else
      reply.then(
        (later) => this.#settle(answer, later),
        (thrown: unknown) => this.#settle(answer, this.#failureOf(thrown)),
      );
  }

  #settle(answer: Answer, reply: RespReply): void {
    answer.reply = reply;
    if (this.#answers[0] === answer) this.#advanceSoon();
  }

  #replyTo(name: string, words: readonly string[]): RespReply | Promise<RespReply> {
    if (HTTP_WORDS.includes(name))
      throw new ProtocolError("ERR Protocol error: this is HTTP, want the port of --listen");
    if (!this.#isAdmitted && !OPEN_COMMANDS.includes(name)) return NO_AUTH;
    try {
      const control =
        (this.#transaction.isOpen
          ? undefined
          : subscriberReply(this.#subscriber, this.#version, name, words)) ??
        this.#control(name, words);
      if (control !== undefined) return control;
      if (this.#transaction.isOpen && name !== "QUIT" && name !== "RESET")
        return this.#transaction.add(words, this.#isOwn(name) ? undefined : mistakeIn([words]));
      const own = this.#runOwn(name, words);
      if (own !== undefined) return own;
      const reply = this.#queue.answer(words);
      if (!(reply instanceof Promise)) return shaped(name, words.length, reply);
      return reply.then((later) => shaped(name, words.length, later));
    } catch (thrown) {
      return this.#failureOf(thrown);
    }
  }

  /** The commands that begin and end a transaction; `undefined` for others. */
  #control(name: string, words: readonly string[]): RespReply | Promise<RespReply> | undefined {
    switch (name) {
      case "MULTI":
        return this.#transaction.begin();
      case "WATCH":
        return this.#transaction.watch(this.#queue, words.slice(1));
      case "DISCARD":
        return this.#transaction.discard();
      case "EXEC":
        return this.#transaction.exec({
          queue: () => this.#queue,
          runOwn: (queued) => this.#runOwn(queued[0]!.toUpperCase(), queued),
          failureOf: (thrown) => this.#failureOf(thrown),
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
    return own === undefined ? SERVER_COMMANDS[name]!(words) : own(this, words);
  }

  #failureOf(thrown: unknown): Failure {
    if (thrown instanceof CommandError) return new Failure(thrown.message);
    if (!(thrown instanceof HutchError)) this.#node.failed(thrown);
    return new Failure(byteTextOf(`ERR ${messageOf(thrown)}`));
  }

  /** `HELLO [2 | 3] [AUTH user token] [SETNAME name]` */
  #hello(words: Words): Reply {
    const version = words.length === 0 ? this.#version : words.integer(0);
    if (version !== 2 && version !== 3)
      throw new CommandError("NOPROTO unsupported protocol version");
    for (let at = 1; at < words.length; at++) {
      if (words.upper(at) === "AUTH") this.#admit(words.text((at += 2)));
      else if (words.upper(at) === "SETNAME") at++;
      else throw new CommandError(SYNTAX_ERROR);
    }
    if (!this.#isAdmitted) return NO_AUTH;
    this.#version = version;
    const facts = { server: "redis", version: REDIS_VERSION, proto: version, id: 1 };
    const more = { mode: "standalone", role: "master", modules: [] };
    return new Pairs(Object.entries({ ...facts, ...more }).flat());
  }

  #admit(token: string): Reply {
    if (!this.#node.wantsToken) return OK;
    try {
      this.#node.callerOf(token, this.#node.buckets[0]!);
    } catch (thrown) {
      if (!(thrown instanceof HutchError) || thrown.code !== "unauthenticated") throw thrown;
      throw new CommandError("WRONGPASS the token is not known, or has ended");
    }
    this.#token = token;
    this.#setAdmitted(true);
    return OK;
  }

  #setAdmitted(isAdmitted: boolean): void {
    this.#isAdmitted = isAdmitted;
    const ownLimits = { words: WORDS_MAX, bytes: this.#node.commandBytesMax };
    this.#reader.limits = isAdmitted ? ownLimits : STRANGER_LIMITS;
  }

  #queueOf(database: number): CommandQueue {
    const { buckets, world, openRuns } = this.#node;
    const known = this.#queues.get(database);
    if (known !== undefined) return known;
    const bucket = buckets[database];
    if (!Number.isInteger(database)) throw new CommandError(NO_INTEGER);
    if (bucket === undefined)
      throw new CommandError(
        `ERR DB index is out of range: redis-buckets names ${buckets.length} of them`,
      );
    // Asked for each key: a token may end, or be withdrawn.
    const caller: CommandCaller = {
      requirePrefix: (prefix, isWrite) =>
        this.#node.callerOf(this.#token, bucket).requirePrefix(prefix, isWrite),
    };
    const queue = new CommandQueue(
      new BucketCommands(world, bucket, caller, this.#queues.get(0)?.channels),
      openRuns,
    );
    this.#queues.set(database, queue);
    return queue;
  }

  /** Sends what is complete, from the first answer on that has not left. Whether anything was. */
  #flush(): boolean {
    if (this.#outlet.isFull) return false;
    if (scratch.buffer.length > 4 * PIECE_BYTES) scratch = new ByteWriter(PIECE_BYTES);
    scratch.reset();
    let count = 0;
    for (const { reply, version, places, messageBytes } of this.#answers) {
      if (reply === undefined || scratch.length > PIECE_BYTES) break;
      writeResp(scratch, reply, version);
      this.#places -= places;
      if (messageBytes !== undefined) this.#subscriber.sent(messageBytes);
      count++;
    }
    if (count === 0) return false;
    this.#answers.splice(0, count);
    const likely = Math.ceil((PENDING_BYTES * count) / scratch.length);
    this.#placesMax = Math.min(PLACES_MAX, READING_PLACES * likely);
    this.#outlet.write(scratch.buffer, scratch.length);
    return true;
  }
}

function placesOf(name: string, words: readonly string[]): number {
  const bytes = words.reduce((sum, word) => sum + word.length, 0);
  return (isWriting(name) ? 1 : READING_PLACES) + Math.floor(bytes / PLACE_BYTES);
}
