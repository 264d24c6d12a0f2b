/** The clusters that are compared, with the data sets that they hold. */
import { join } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import type { Target } from "../../src/load/lane.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { type ClusterProcess, hutch } from "../../test/harness/node-process.ts";
import { until } from "../../test/harness/until.ts";
import { ControlGroups, MEMORY_BYTES } from "../depth/limits.ts";
import type { Endpoint } from "../support/caller.ts";
import { directoryOf } from "../support/checkouts.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { CHECKOUT, complaintAboutAcks, startEtcdCluster, startNodes } from "../support/clusters.ts";
import { refuse } from "../support/options.ts";
import { EtcdCaller, HutchCaller, type StoreCaller } from "./callers.ts";
import { type DataSet, memberOf, scaled, valueOf } from "./data-sets.ts";
import { untilIdle } from "./gauges.ts";
import { profiledEnvironment } from "./profile.ts";
import type { Row } from "./rows.ts";

const LOADERS = 6;
/** The limit of a transaction of etcd. */
const BATCH_KEYS = 128;
const BATCH_BYTES = 1_000_000;
const MEMBERS_AT_ONCE = 1000;
const WAIT_MS_MAX = 120_000;

export interface Setup {
  readonly nodeCount: number;
  readonly scale: number;
  readonly isMemoryLimited: boolean;
  /** The directory for CPU profiles. */
  readonly profiles: string | undefined;
}

export abstract class Contestant {
  readonly name: string;
  readonly targets: readonly Target[];
  readonly setup: Setup;
  readonly #loaded = new Map<DataSet, DataSet>();

  constructor(name: string, targets: readonly Target[], setup: Setup) {
    this.name = name;
    this.targets = targets;
    this.setup = setup;
  }

  abstract get pids(): readonly number[];
  abstract offers(row: Row): boolean;
  /** Callers are spread over the nodes by their index. */
  abstract caller(index: number): StoreCaller;

  /** Loads the data set once, and returns it with the size and the bucket that it has here. */
  async load(data: DataSet): Promise<DataSet> {
    if (!this.#loaded.has(data))
      this.#loaded.set(data, await this.fill(scaled(data, this.setup.scale)));
    return this.#loaded.get(data)!;
  }

  /** Keeps the remaining work of one round out of the next. */
  async settle(_hasFailed: boolean): Promise<void> {
    await untilIdle(this.pids);
  }

  /** Writes the first `count` keys of the data set. */
  overwrite(data: DataSet, count: number): Promise<void> {
    return this.#write(data, count, (index) => valueOf(data, index));
  }

  protected async fill(data: DataSet): Promise<DataSet> {
    if (data.collection === undefined) await this.overwrite(data, data.keyCount);
    else
      for (let index = 0; index < data.keyCount; index++) await this.#fillCollection(data, index);
    if (data.survivorCount !== undefined)
      await this.#write(data, data.keyCount - data.survivorCount, () => undefined);
    return data;
  }

  async #fillCollection({ bucket, keyOf, collection }: DataSet, index: number): Promise<void> {
    const { kind, memberCount } = collection!;
    const [caller, key] = [this.caller(index), keyOf(index)];
    if (!(caller instanceof HutchCaller)) throw new Error(`Cannot give ${this.name} a ${kind}`);
    const members = Array.from({ length: memberCount }, (_, at) => memberOf(at));
    if (kind === "hash") await caller.redis("HSET", key, ...members.flatMap((name) => [name, "1"]));
    else if (kind === "list") await caller.redis("RPUSH", key, ...members);
    else if (kind === "zset")
      await caller.redis("ZADD", key, ...members.flatMap((name, at) => [`${at + 1}`, name]));
    else
      for (let from = 0; from < memberCount; from += MEMBERS_AT_ONCE)
        await insist(() => caller.add(bucket, key, members.slice(from, from + MEMBERS_AT_ONCE)));
    caller.close();
  }

  async #write(data: DataSet, count: number, valueAt: (index: number) => string | undefined) {
    const batchKeys = Math.min(BATCH_KEYS, Math.ceil(BATCH_BYTES / data.valueBytes));
    let next = 0;
    const loaders = Array.from({ length: LOADERS }, async (_, index) => {
      const caller = this.caller(index);
      while (next < count) {
        const indexes = Array.from({ length: Math.min(batchKeys, count - next) }, () => next++);
        const entries = indexes.map((at) => ({ key: data.keyOf(at), value: valueAt(at) }));
        await insist(() => caller.writeAll(data.bucket, entries, data.isStrong));
      }
      caller.close();
    });
    await Promise.all(loaders);
  }
}

/** Repeats a step of the set-up while the cluster sheds it, is too busy to respond in time, or has no links yet. */
async function insist(step: () => Promise<unknown>): Promise<void> {
  const isDone = (): Promise<boolean> =>
    step().then(
      () => true,
      (error) =>
        /overloaded|unavailable|indeterminate|read-timeout/.test(messageOf(error))
          ? false
          : Promise.reject(error),
    );
  await until("the cluster accepts the data", isDone, Boolean, WAIT_MS_MAX);
}

export async function flushNode(target: Endpoint): Promise<void> {
  const caller = new HutchCaller(target);
  const { id } = JSON.parse(await caller.request("POST", "/v1/admin/flush"));
  const job = async () => JSON.parse(await caller.request("GET", `/v1/admin/jobs/${id}`));
  await until("the memtable is flushed", job, ({ state }) => state === "done", WAIT_MS_MAX);
  caller.close();
}

export class EtcdContestant extends Contestant {
  pids: readonly number[] = [];

  static async start(setup: Setup): Promise<EtcdContestant> {
    const cluster = await startEtcdCluster(setup.nodeCount);
    const etcd = new EtcdContestant("etcd", cluster.targets, { ...setup, profiles: undefined });
    etcd.pids = cluster.targets.map((_, index) => cluster.pid(index));
    return etcd;
  }

  /** etcd would keep every revision of the 2 GB, and reads a whole range to reverse it. */
  offers(row: Row): boolean {
    return row.call !== undefined && !row.isSlow;
  }

  caller(index: number): StoreCaller {
    return new EtcdCaller(this.targets[index % this.targets.length]!);
  }
}

export class HutchContestant extends Contestant {
  #nodes!: ClusterProcess;
  #checkout!: string;
  #redisPorts!: readonly number[];
  #backup: string | undefined;
  /** The buckets that were restored, and not yet deleted. */
  readonly #restored: string[] = [];
  #commandCount = 0;

  static async start(name: string, setup: Setup): Promise<HutchContestant> {
    const checkout = name === "this" ? CHECKOUT : await directoryOf(name);
    const directory = temporaryDirectory("shapes");
    const redisPorts = Array.from({ length: setup.nodeCount }, () => freePort());
    const nodes = await startNodes(setup.nodeCount, directory, {
      args: ["--preset", "lan", "--memory-limit", `${setup.isMemoryLimited ? MEMORY_BYTES : 0}`],
      argsOf: (index) => ["--redis-port", `${redisPorts[index]}`],
      checkoutOf: () => checkout,
      environmentOf: (index) =>
        index === 0 && setup.profiles !== undefined ? profiledEnvironment(setup.profiles) : {},
      onSpawn: ({ child }) => setup.isMemoryLimited && confine(child.pid, directory),
    });
    const targets = nodes.urls
      .map((url) => new URL(url))
      .map(({ hostname, port }) => ({ hostname, port: Number(port) }));
    const contestant = new HutchContestant(name, targets, setup);
    contestant.#nodes = nodes;
    contestant.#checkout = checkout;
    contestant.#redisPorts = redisPorts;
    await contestant.#untilWhole();
    // The rows compare the collections of Redis with those of REST, so both are in ordinary buckets.
    const chosen = await fetch(`${nodes.url(0)}/v1/buckets/app`, {
      method: "PUT",
      body: '{"strong":false}',
    });
    if (!chosen.ok) throw new Error(`Cannot choose the kind of the bucket: ${await chosen.text()}`);
    return contestant;
  }

  get pids(): number[] {
    return this.targets.map((_, index) => this.#nodes.node(index).child.pid);
  }

  offers(): boolean {
    return true;
  }

  caller(index: number): HutchCaller {
    const node = index % this.targets.length;
    return new HutchCaller(this.targets[node]!, this.#redisPorts[node]);
  }

  /** Nodes that a crowd has overwhelmed are restarted, because their abandoned scans can run for minutes. */
  override async settle(hasFailed: boolean): Promise<void> {
    if (hasFailed) {
      await this.#nodes.stop();
      await Promise.all(this.targets.map((_, index) => this.#nodes.restart(index)));
      await this.#untilWhole();
    }
    await super.settle(hasFailed);
  }

  /** Runs the commands that have to precede this one, and returns a function that runs it. */
  async prepare(command: Row["command"], data: DataSet): Promise<() => Promise<void>> {
    const name = `copy-${++this.#commandCount}`;
    const only = ["--bucket", data.bucket];
    if (command === "save") {
      const place = (this.#backup = join(this.#nodes.directory, name));
      return () => this.#run("snapshot", "save", place, ...only);
    }
    if (command === "restore") {
      if (this.#backup === undefined) await this.prepare("save", data).then((run) => run());
      this.#restored.push(name);
      return () => this.#run("snapshot", "restore", this.#backup!, ...only, "--as", name, "--yes");
    }
    if (this.#restored.length === 0) await this.prepare("restore", data).then((run) => run());
    return () => this.#run("delete", this.#restored.pop()!, "--all", "--yes");
  }

  async #run(...words: string[]): Promise<void> {
    const { exitCode, stderr } = await hutch([...words, "--url", this.#nodes.url(0)], {
      checkout: this.#checkout,
      environment: { XDG_STATE_HOME: this.#nodes.directory },
    });
    if (exitCode !== 0) throw new Error(`Cannot run "hutch ${words.join(" ")}": ${stderr}`);
  }

  protected override async fill(wanted: DataSet): Promise<DataSet> {
    const data = { ...wanted, bucket: await this.#acceptedName(wanted.bucket) };
    await super.fill(data);
    await Promise.all(this.targets.map(flushNode));
    return data;
  }

  async #acceptedName(bucket: string): Promise<string> {
    const { status } = await fetch(this.#nodes.key(0, bucket, "absent"));
    if (status !== 400) return bucket;
    console.log(`  ${this.name} refuses "${bucket}", and gets an ordinary bucket`);
    return bucket.replace(":", "-");
  }

  async #untilWhole(): Promise<void> {
    const complaint = (): Promise<string | undefined> => complaintAboutAcks(this.targets, {});
    await until("all replicas respond", complaint, (why) => why === undefined, WAIT_MS_MAX);
  }
}

function confine(pid: number, directory: string): void {
  const groups = new ControlGroups(["memory"], directory);
  const reason = groups.refused.get("memory");
  if (reason !== undefined) refuse(`Cannot use --limit-memory: ${reason}`);
  groups.add(pid);
}
