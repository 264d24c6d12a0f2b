/**
 * The node that `hutch/dev` starts, in this process on Bun (`start.ts`) or as a child on Node
 * (`start-on-node.ts`).
 */

import { resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import { HutchClient } from "../../client/index.ts";
import type { PauseWatcher } from "../../client/platform/platform.ts";
import type { BucketDeclarations } from "../../client/values/types.ts";
import { areTimersFake, realTimer } from "./real-timer.ts";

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
  /**
   * Lets time pass for the node, so that values, leases and cache entries age: `31m`, `7d`, or seconds. The clocks of
   * clients do not move. A node with a `dataDir` refuses it.
   */
  advanceClock(duration: number | string): Promise<void>;
  /** Ends the node, and its folder where that was not named; so does `await using`. */
  stop(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/** The result of an implementation's start. */
export interface Started {
  readonly url: string;
  readonly redisUrl: string | undefined;
  advanceClock(ms: number): Promise<void>;
  stop(): Promise<void>;
}

const PORT_MAX = 65_535;
/** All advances of a node together. A cache holds no expiry beyond `END_MAX` of `cache/cache-entry.ts`. */
const ADVANCED_YEARS_MAX = 50;
const YEAR_MS = 365.25 * 24 * 3600 * 1000;

/** Running nodes by their explicit data directory, or by their position in the order of starts. */
type Running = Map<string, Promise<DevNode>>;

/** Reloaded modules share no other state with their earlier instances. */
const shared = globalThis as { hutchDevNodes?: Running } & PauseWatcher;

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
  shared.hutchPaused = endInRealTime;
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
    devNode(await withBuckets(started, buckets), forget, folder !== undefined),
  );
  if (name !== undefined) nodes.set(name, node);
  node.catch(forget);
  return node;
}

function endInRealTime(ms: number, end: () => void): void {
  if (areTimersFake()) realTimer(ms, end);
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

function devNode(started: Started, forget: () => unknown, keepsData: boolean): DevNode {
  const { url, redisUrl, stop } = started;
  let advancedMs = 0;
  let stopped: Promise<void> | undefined;
  const stopOnce = (): Promise<void> => {
    forget();
    return (stopped ??= stop());
  };
  const advanceClock = async (duration: number | string): Promise<void> => {
    if (keepsData)
      throw new HutchError(
        "bad-config",
        "Cannot advance the clock of a node with a dataDir: its next start would find data from the future; " +
          "start a node without one",
      );
    if (stopped !== undefined)
      throw new HutchError("unavailable", "Cannot advance the clock: the node has stopped");
    const ms = advanceMsOf(duration, advancedMs);
    advancedMs += ms;
    await started.advanceClock(ms);
  };
  return { url, redisUrl, advanceClock, stop: stopOnce, [Symbol.asyncDispose]: stopOnce };
}

function advanceMsOf(duration: number | string, advancedMs: number): number {
  const ms =
    typeof duration === "number" ? 1000 * duration : parseDurationMs(String(duration), 1000);
  const refusal = (want: string): HutchError =>
    new HutchError("bad-request", `Cannot advance the clock by "${String(duration)}": ${want}`);
  if (ms === undefined || !(ms >= 0))
    throw refusal("want a time of 0 or more, such as 90s, 31m or 7d, or a number of seconds");
  if (advancedMs + ms > ADVANCED_YEARS_MAX * YEAR_MS)
    throw refusal(`a node advances by at most ${ADVANCED_YEARS_MAX} years in all`);
  return Math.round(ms);
}
