/**
 * The nodes of one run, each on its own copy of a built store. They start as the `hutch` script starts them, so each
 * gives itself the runtime settings of its own checkout. They get only addresses and names, and no preset.
 */
import { join } from "node:path";
import { RUNTIME_SETTINGS } from "../../src/cli/serve/runtime-settings.ts";
import type { Target } from "../../src/load/lane.ts";
import { Load } from "../../src/load/load-generator.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import { freePort, freePorts } from "../../test/harness/free-port.ts";
import {
  SPARSE_PRELOAD,
  expectSparseMaps,
  makeSparseFile,
} from "../../test/harness/sparse-maps.ts";
import type { BuiltStore } from "../depth/built-store.ts";
import { HOST } from "../depth/depth-node.ts";
import { BUCKET, VALUE_BYTES, VALUE_WINDOWS } from "../depth/records.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import { Processes, asks, complaintAboutAcks, urlOf } from "../support/clusters.ts";
import { asHutch } from "../support/executables.ts";
import { ApplicationLoad } from "./application/application-load.ts";
import { warmPageCache } from "./page-cache.ts";
import type { Plan, Rate } from "./plan.ts";
import { referenceLoad } from "./reference-load.ts";
import type { Servers, SoakLoad } from "./servers.ts";

const START_MS_MAX = 120_000;

/** The source in a directory, or an executable. */
export type Program = { readonly checkout: string } | { readonly executable: string };

export class HutchNodes implements Servers {
  readonly processes: Processes;
  readonly directories: readonly string[];
  readonly #plan: Plan;
  readonly #keyCount: number;
  readonly #targets: readonly Target[];
  /** Empty unless the workload has Redis commands. */
  readonly #redisPorts: readonly number[];
  #loadCount = 0;

  private constructor(
    plan: Plan,
    program: Program,
    keyCount: number,
    directories: readonly string[],
  ) {
    const ports = freePorts(plan.nodeCount);
    const peers = ports.map(({ peer }) => `${HOST}:${peer}`);
    this.#plan = plan;
    this.#keyCount = keyCount;
    this.#targets = ports.map(({ client }) => ({ hostname: HOST, port: client }));
    this.#redisPorts = plan.workload === "application" ? ports.map(() => freePort()) : [];
    this.directories = directories;
    const directory = temporaryDirectory("nodes");
    const hutch = wordsOf(plan, program, directory);
    const commands = ports.map(({ client }, index) => [
      ...[...hutch, "serve", "--data-dir", this.directories[index]!],
      ...["--node-id", `n${index + 1}`, "--listen", `${HOST}:${client}`, "--peer", peers[index]!],
      ...(plan.nodeCount > 1 ? ["--seeds", peers.join()] : []),
      ...(this.#redisPorts.length > 0 ? ["--redis-port", `${this.#redisPorts[index]}`] : []),
      ...plan.nodeFlags,
    ]);
    this.processes = new Processes(directory, commands);
  }

  static async start(plan: Plan, store: BuiltStore, program: Program): Promise<HutchNodes> {
    const directories = Array.from({ length: plan.nodeCount }, () => store.copy());
    await warmPageCache(directories);
    const nodes = new HutchNodes(plan, program, store.keyCount, directories);
    await nodes.processes.until("hutch", () => nodes.#complaint(), START_MS_MAX);
    for (const index of directories.keys())
      expectSparseMaps(nodes.processes.pid(index), plan.mappedTerabytes);
    return nodes;
  }

  load(rate: Rate): SoakLoad {
    if (this.#plan.workload === "application")
      return new ApplicationLoad(this.#targets, this.#redisPorts, this.#keyCount, rate);
    return this.referenceLoad(rate, 0);
  }

  /** Each load has other keys by default, because those of the last one are in the memtable and the caches. */
  referenceLoad(rate: Rate, round: number = this.#loadCount++): Load {
    const protocol = hutchProtocol(BUCKET, VALUE_BYTES, [], VALUE_WINDOWS);
    return new Load({ ...referenceLoad(this.#targets, this.#keyCount, rate, round), protocol });
  }

  backlog(): Promise<number> {
    return this.metric('hutch_store_level_tables{level="0"}');
  }

  /** The greatest value among the nodes. */
  async metric(name: string): Promise<number> {
    const counts = this.#targets.map(async (target) => {
      const page = await (await fetch(`${urlOf(target)}/metrics`)).text();
      const line = page.split("\n").find((each) => each.startsWith(`${name} `));
      if (line === undefined) throw new Error(`Cannot read the metric "${name}": it is missing`);
      return Number(line.slice(name.length));
    });
    return Math.max(...(await Promise.all(counts)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.processes.stop();
    for (const directory of this.directories) removeDirectory(directory);
  }

  async #complaint(): Promise<string | undefined> {
    for (const target of this.#targets)
      if ((await asks(`${urlOf(target)}/readyz`))?.ok !== true)
        return `port ${target.port} is not ready`;
    return complaintAboutAcks(this.#targets, {});
  }
}

/** The words that stand for `hutch`. The bench's own settings for hutch and for Bun do not reach the node. */
function wordsOf(plan: Plan, program: Program, directory: string): string[] {
  const hidden = Object.keys(process.env).filter(
    (name) => name.startsWith("HUTCH_") || name in RUNTIME_SETTINGS,
  );
  const env = ["env", ...hidden.flatMap((name) => ["-u", name])];
  if ("executable" in program) return [...env, ...asHutch(program.executable)];
  const variables: string[] = [];
  const preloads: string[] = [];
  if (plan.mappedTerabytes > 0) {
    const sparse = Object.entries(makeSparseFile(directory, plan.mappedTerabytes));
    variables.push(...sparse.map(([name, value]) => `${name}=${value}`));
    preloads.push(SPARSE_PRELOAD);
  }
  if (plan.logsCollections) {
    variables.push("BUN_JSC_logGC=1");
    preloads.push(join(import.meta.dir, "mark-main-heap.ts"));
  }
  return [
    ...[...env, ...variables],
    ...[process.execPath, "--config=/dev/null"],
    ...preloads.map((file) => `--preload=${file}`),
    join(program.checkout, "src", "cli", "main.ts"),
  ];
}
