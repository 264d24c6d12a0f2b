/**
 * The node that `hutch/dev` starts, in this process on Bun (`start.ts`) or as a child on Node
 * (`start-on-node.ts`).
 */

import { resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { HutchClient } from "../../client/index.ts";
import type { BucketDeclarations } from "../../client/values/types.ts";

export interface DevOptions {
  /** Where your data is kept. Without it they go away with the node. */
  readonly dataDir?: string;
  /** The properties that buckets have when the start returns, as for `client.ensure`. */
  readonly buckets?: BucketDeclarations;
  /** The HTTP port on 127.0.0.1. Without it, or with 0, the node takes a free one. */
  readonly port?: number;
  /** The port for Redis clients on 127.0.0.1; 0 takes a free one. Without it the node has none. */
  readonly redisPort?: number;
}

export interface DevNode {
  /** For `urls` of a client. */
  readonly url: string;
  /** For a Redis client, such as `redis://127.0.0.1:6379`, if the node was started with `redisPort`. */
  readonly redisUrl?: string | undefined;
  /** Ends the node, and its folder where that was not named; so does `await using`. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** The result of an implementation's start. */
export interface Started {
  readonly url: string;
  readonly redisUrl: string | undefined;
  stop(): Promise<void>;
}

const PORT_MAX = 65_535;

/** Running nodes by their explicit data directory, or by their position in the order of starts. */
type Running = Map<string, Promise<DevNode>>;

/** Reloaded modules share no other state with their earlier instances. */
const shared = globalThis as { hutchDevNodes?: Running };

/** Counts from the beginning when `bun --hot` loads this anew, with all other modules. */
let starts = 0;

/**
 * Returns the node that runs on the same folder already, or that the same start gave before `bun
 * --hot` loaded the program anew; otherwise calls `begin`. Without `--hot` two starts are two
 * nodes, so that parallel tests are isolated.
 */
export async function runningOr(
  options: DevOptions,
  begin: (dataDir: string | undefined) => Promise<Started>,
): Promise<DevNode> {
  const { dataDir, buckets = {} } = options;
  checkPort("port", options.port);
  checkPort("redisPort", options.redisPort);
  const folder = dataDir === undefined ? undefined : resolve(dataDir);
  const isHot = process.execArgv.includes("--hot");
  const name = folder ?? (isHot ? `start ${starts++}` : undefined);
  const nodes: Running = (shared.hutchDevNodes ??= new Map());
  const known = name === undefined ? undefined : nodes.get(name);
  if (known !== undefined)
    return known.then(async (node) => {
      requirePort("port", options.port, node.url);
      requirePort("redisPort", options.redisPort, node.redisUrl);
      await new HutchClient({ urls: [node.url] }).ensure(buckets);
      return node;
    });
  const forget = (): unknown => name !== undefined && nodes.delete(name);
  const node = begin(folder).then(async (started) =>
    devNode(await withBuckets(started, buckets), forget),
  );
  if (name !== undefined) nodes.set(name, node);
  node.catch(forget);
  return node;
}

function checkPort(name: string, port: number | undefined): void {
  if (port === undefined || (Number.isInteger(port) && port >= 0 && port <= PORT_MAX)) return;
  const shown = typeof port === "string" ? `"${port}"` : port;
  throw new HutchError(
    "bad-config",
    `Cannot use ${name} ${shown}: want a number from 0 to ${PORT_MAX}`,
  );
}

/** A running node keeps its ports, so a start that asks for others fails. */
function requirePort(name: string, wanted: number | undefined, url: string | undefined): void {
  if (wanted === undefined || (wanted === 0 ? url !== undefined : url?.endsWith(`:${wanted}`)))
    return;
  throw new HutchError(
    "bad-config",
    `Cannot use ${name} ${wanted}: the node is already running ${url ? `at ${url}` : "without it"}; stop it first`,
  );
}

/** Stops the new node if its buckets are refused, because the caller gets nothing to stop it with. */
async function withBuckets(started: Started, buckets: BucketDeclarations): Promise<Started> {
  try {
    // The caches of a node that has just started are empty, so a new size loses nothing.
    await new HutchClient({ urls: [started.url] }).ensure(buckets, { resizeCaches: true });
    return started;
  } catch (error) {
    await started.stop();
    throw error;
  }
}

function devNode({ url, redisUrl, stop }: Started, forget: () => unknown): DevNode {
  let stopped: Promise<void> | undefined;
  const stopOnce = (): Promise<void> => {
    forget();
    return (stopped ??= stop());
  };
  return { url, redisUrl, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}
