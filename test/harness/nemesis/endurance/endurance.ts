/**
 * What `bun run nemesis --endurance` adds to a run: TLS, documents, Redis clients, and samples of the resources of the
 * spared node, which is never restarted.
 */
import { freePort } from "../../free-port.ts";
import { anonymousMibOf, fieldOf, filesOf } from "../../process-gauges.ts";
import type { Disturbance, Machine } from "../machine.ts";
import { type Plan, SPARED, nameOf } from "../plan.ts";
import type { RealWorld } from "../real-world.ts";
import { credentialArgs } from "./credentials.ts";
import { Documents } from "./documents.ts";
import { REDIS_BUCKETS, RedisClients } from "./redis-clients.ts";
import type { EnduranceEvidence, Sample } from "./verdict.ts";

const SAMPLE_EVERY_MS = 5000;
const MIB = 1024 * 1024;
const ARGS = [
  ["--redis-buckets", REDIS_BUCKETS.join()],
  // A cache that fills for hours would look like a leak.
  ["--block-cache-bytes", "4MiB"],
].flat();

export class Endurance {
  readonly documents: Documents = new Documents();
  readonly redis: RedisClients;
  readonly #directory: string;
  readonly #nowMs: () => number;
  readonly #redisPorts: readonly number[];
  readonly #samples: Sample[] = [];
  readonly #storeCounts = { flushes: 0, compactions: 0 };
  #formedMs = 0;

  /** @param directory has the files of `writeCredentials` */
  constructor(directory: string, plan: Plan, nowMs: () => number) {
    this.#directory = directory;
    this.#nowMs = nowMs;
    this.#redisPorts = Array.from({ length: plan.nodes }, () => freePort());
    this.redis = new RedisClients(plan.seed, this.documents, nowMs);
  }

  argsOf(index: number): string[] {
    const port = ["--redis-port", `${this.#redisPorts[index]}`];
    return [...ARGS, ...port, ...credentialArgs(this.#directory, index)];
  }

  async prepare(world: RealWorld, machines: readonly Machine[]): Promise<void> {
    this.#formedMs = this.#nowMs();
    const init = { method: "PUT", body: `{"strong":false}` };
    const heard = await world.send(SPARED, "/v1/buckets/redis-ordinary", init);
    if (typeof heard === "string" || heard.status !== 200)
      throw new Error(`Cannot choose the ordinary bucket for Redis: ${JSON.stringify(heard)}`);
    for (const [index, { url }] of machines.entries())
      await this.redis.connect(new URL(url).hostname, this.#redisPorts[index]!);
  }

  /** Samples the spared node. @throws Error if its process ends */
  async watch(machines: readonly Machine[], untilMs: number): Promise<void> {
    const { pid, options } = machines[SPARED]!;
    if (pid === undefined) throw new Error("Cannot watch the spared node: it is down");
    while (this.#nowMs() < untilMs) {
      const { descriptors, diskBytes } = await filesOf(pid, options.dataDir);
      const threads = fieldOf(pid, "status", "Threads");
      const diskMib = Math.round(diskBytes / MIB);
      this.#samples.push({ memoryMib: anonymousMibOf(pid), descriptors, threads, diskMib });
      await Bun.sleep(SAMPLE_EVERY_MS);
    }
  }

  progress(): string {
    return `${this.redis.commandCount} Redis commands; ${nameOf(SPARED)} ${JSON.stringify(this.#samples.at(-1))}`;
  }

  async end(world: RealWorld): Promise<void> {
    await this.redis.end();
    const heard = await world.send(SPARED, "/metrics");
    if (typeof heard === "string") throw new Error(`Cannot read the metrics: ${heard}`);
    for (const name of ["flushes", "compactions"] as const) {
      const found = new RegExp(`^hutch_store_${name}_total (\\d+)`, "m").exec(heard.text);
      if (found === null) throw new Error(`Cannot read the metric of ${name}: it is missing`);
      this.#storeCounts[name] = Number(found[1]);
    }
  }

  evidence(faults: readonly Disturbance[]): EnduranceEvidence {
    return {
      redis: this.redis.calls,
      strangeReplies: [...this.redis.strangeReplies],
      faults: [{ fromMs: 0, toMs: this.#formedMs }, ...faults],
      samples: this.#samples,
      exercised: {
        "documents sent": this.documents.counts.sent,
        "documents read and verified": this.documents.counts.verified,
        "flushes of the spared node": this.#storeCounts.flushes,
        "compactions of the spared node": this.#storeCounts.compactions,
      },
    };
  }
}
