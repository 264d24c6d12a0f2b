/** The databases of one connection: each is a bucket with a queue of its own, and one of them is selected. */
import { HutchError } from "../../base/errors.ts";
import type { MemoryPressure } from "../../ports/memory.ts";
import { BucketCommands, type CommandWorld } from "../bucket-commands.ts";
import type { CommandCaller } from "../command-caller.ts";
import type { LeavingClient } from "../limits/paced-commands.ts";
import type { ChannelScope } from "../pubsub/channel-commands.ts";
import type { ClientGate } from "./client-gate.ts";
import { CommandQueue } from "./command-queue.ts";
import type { Keyspace } from "./keyspace.ts";
import type { OpenRuns } from "./open-runs.ts";
import { CommandError } from "../reply.ts";
import type { Words } from "../words.ts";

/**
 * The sixteen databases of Redis, where `redis-buckets` is not set. They must not change, because
 * the names are on disk.
 */
export const DEFAULT_DATABASES: readonly string[] = Array.from({ length: 16 }, (_, database) =>
  database === 0 ? "app" : `app.db${database}`,
);

export interface DatabaseNode {
  readonly world: CommandWorld;
  readonly openRuns: OpenRuns;
  /** Databases 0, 1, 2 and so on. */
  readonly buckets: readonly string[];
  readonly keyspace: Keyspace;
  readonly memory?: MemoryPressure | undefined;
}

/** Some clients ignore a refused `SELECT`, and would go on to write and flush in the database that they had before. */
const WITHOUT_DATABASE: CommandCaller = {
  requirePrefix: refuseWithoutDatabase,
  requireBucket: refuseWithoutDatabase,
  audited: refuseWithoutDatabase,
};

export class Databases {
  /** Channels know no database: they are those of the first one. */
  readonly channels: ChannelScope;
  readonly #node: DatabaseNode;
  readonly #gate: ClientGate;
  readonly #client: LeavingClient;
  /** By bucket. The commands of one go on while another is selected. */
  readonly #queues = new Map<string, CommandQueue>();
  #selected: CommandQueue;
  #isRefused = false;

  constructor(node: DatabaseNode, gate: ClientGate, client: LeavingClient) {
    this.#client = client;
    this.#node = node;
    this.#gate = gate;
    const bucket = node.buckets[0]!;
    this.channels = { world: node.world, bucket, caller: gate.callerOf(bucket) };
    this.#selected = this.#queueOf(bucket);
  }

  /** After a refused `SELECT`, a queue that refuses every command on keys. */
  get selected(): CommandQueue {
    return this.#selected;
  }

  /**
   * For `FLUSHALL`: the databases that the client can select.
   *
   * @throws CommandError, HutchError unless there is one, and the client may empty each of them
   */
  allToFlush(): readonly CommandQueue[] {
    if (this.#isRefused) refuseWithoutDatabase();
    const all = [...new Set(this.#node.buckets)];
    const selectable = all.filter((bucket) => isAllowed(() => this.#gate.requireBucket(bucket)));
    return (selectable.length > 0 ? selectable : all).map((bucket) => {
      explained(
        `flush all databases: the token may not empty bucket ${bucket}; use FLUSHDB`,
        () => {
          for (const isWrite of [true, false])
            this.#gate.callerOf(bucket).requirePrefix(new Uint8Array(0), isWrite);
        },
      );
      return this.#queueOf(bucket);
    });
  }

  get count(): number {
    return this.#node.buckets.length;
  }

  /** For `INFO`: the memory of the node, which all databases share; 0 where it is not measured. */
  get memoryBytes(): number {
    return this.#node.memory?.heldBytes ?? 0;
  }

  /** For `INFO`: a line for each database that has keys, if the client may read all of them. */
  keyspaceLines(): readonly string[] {
    return this.#node.keyspace.lines((bucket) =>
      isAllowed(() => this.#gate.callerOf(bucket).requirePrefix(new Uint8Array(0), false)),
    );
  }

  /** @throws CommandError, HutchError; no database is selected then */
  select(words: Words): void {
    const { buckets } = this.#node;
    this.deselect();
    const database = words.integer(0);
    const bucket = buckets[database];
    if (bucket === undefined)
      throw new CommandError(
        `ERR DB index is out of range: use 0 to ${buckets.length - 1}, or add names to redis-buckets`,
      );
    explained(`select database ${database}: the token is not good for its bucket ${bucket}`, () =>
      this.#gate.requireBucket(bucket),
    );
    [this.#selected, this.#isRefused] = [this.#queueOf(bucket), false];
  }

  /** The queue that `select` would choose. @throws as `select` */
  selectedBy(words: Words): CommandQueue {
    const restore = this.saveSelection();
    this.select(words);
    const queue = this.#selected;
    restore();
    return queue;
  }

  deselect(): void {
    const { world, buckets } = this.#node;
    const commands = new BucketCommands(world, buckets[0]!, WITHOUT_DATABASE, this.channels);
    [this.#selected, this.#isRefused] = [new CommandQueue(commands), true];
  }

  /** Returns a function that selects the currently selected database again. */
  saveSelection(): () => void {
    const [selected, isRefused] = [this.#selected, this.#isRefused];
    return () => void ([this.#selected, this.#isRefused] = [selected, isRefused]);
  }

  reset(): void {
    [this.#selected, this.#isRefused] = [this.#queueOf(this.#node.buckets[0]!), false];
  }

  #queueOf(bucket: string): CommandQueue {
    const known = this.#queues.get(bucket);
    if (known !== undefined) return known;
    const { world, openRuns } = this.#node;
    const caller = this.#gate.callerOf(bucket);
    const commands = new BucketCommands(world, bucket, caller, this.channels, this.#client);
    const queue = new CommandQueue(commands, openRuns);
    this.#queues.set(bucket, queue);
    return queue;
  }
}

/** A client knows database numbers only, so a refusal has to name the bucket. */
function explained(refusal: string, check: () => void): void {
  try {
    check();
  } catch (cause) {
    if (!isForbidden(cause)) throw cause;
    throw new CommandError(`NOPERM Cannot ${refusal}`, { cause });
  }
}

function isAllowed(check: () => void): boolean {
  try {
    check();
    return true;
  } catch (thrown) {
    if (isForbidden(thrown)) return false;
    throw thrown;
  }
}

function isForbidden(thrown: unknown): boolean {
  return thrown instanceof HutchError && thrown.code === "forbidden";
}

function refuseWithoutDatabase(): never {
  throw new CommandError(
    "NOPERM Cannot use a database: the last SELECT was refused; select a valid database first",
  );
}
