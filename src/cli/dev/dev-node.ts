/**
 * The node that `hutch/dev` starts, in this process on Bun (`start.ts`) or as a child on Node
 * (`start-on-node.ts`).
 */

import { resolve } from "node:path";

export interface DevOptions {
  /** Where your data is kept. Without it they go away with the node. */
  readonly dataDir?: string;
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
  { dataDir }: DevOptions,
  begin: (dataDir: string | undefined) => Promise<Started>,
): Promise<DevNode> {
  const folder = dataDir === undefined ? undefined : resolve(dataDir);
  const isHot = process.execArgv.includes("--hot");
  const name = folder ?? (isHot ? `start ${starts++}` : undefined);
  const nodes = (shared.hutchDevNodes ??= new Map());
  const known = name === undefined ? undefined : nodes.get(name);
  if (known !== undefined) return known;
  const forget = (): unknown => name !== undefined && nodes.delete(name);
  const node = begin(folder).then((started) => devNode(started, forget));
  if (name !== undefined) nodes.set(name, node);
  node.catch(forget);
  return node;
}

function devNode({ url, stop }: Started, forget: () => unknown): DevNode {
  let stopped: Promise<void> | undefined;
  const stopOnce = (): Promise<void> => {
    forget();
    return (stopped ??= stop());
  };
  return { url, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}
