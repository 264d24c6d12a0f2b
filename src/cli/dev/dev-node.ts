/**
 * The node that `hutch/dev` starts, in this process on Bun (`start.ts`) or as a child on Node
 * (`start-on-node.ts`).
 */

import { resolve } from "node:path";
import { HutchClient } from "../../client/hutch-client.ts";
import type { BucketDeclarations } from "../../client/types.ts";

export interface DevOptions {
  /** Where your data is kept. Without it they go away with the node. */
  readonly dataDir?: string;
  /** The properties that buckets have when the start returns, as for `client.ensure`. */
  readonly buckets?: BucketDeclarations;
}

export interface DevNode {
  /** For `urls` of a client. */
  readonly url: string;
  /** Ends the node, and its folder where that was not named; so does `await using`. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** The result of an implementation's start. */
export interface Started {
  readonly url: string;
  stop(): Promise<void>;
}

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
export function runningOr(
  { dataDir, buckets = {} }: DevOptions,
  begin: (dataDir: string | undefined) => Promise<Started>,
): Promise<DevNode> {
  const folder = dataDir === undefined ? undefined : resolve(dataDir);
  const isHot = process.execArgv.includes("--hot");
  const name = folder ?? (isHot ? `start ${starts++}` : undefined);
  const nodes: Running = (shared.hutchDevNodes ??= new Map());
  const known = name === undefined ? undefined : nodes.get(name);
  if (known !== undefined)
    return known.then(async (node) => {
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

function devNode({ url, stop }: Started, forget: () => unknown): DevNode {
  let stopped: Promise<void> | undefined;
  const stopOnce = (): Promise<void> => {
    forget();
    return (stopped ??= stop());
  };
  return { url, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}
