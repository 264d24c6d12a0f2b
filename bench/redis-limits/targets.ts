/** The servers that are measured, each with its port for Redis. */
import { ClusterProcess } from "../../test/harness/node-process.ts";
import { untilAllUp } from "../../test/harness/cluster-eyes.ts";
import { removeDirectory, temporaryDirectory } from "../support/cleanup.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { startHutch, startRedis } from "../support/servers.ts";

export interface Target {
  readonly name: string;
  readonly port: number;
  /** Of the HTTP interface; redis-server has none. */
  readonly httpUrl?: string;
  readonly pid: number;
  stop(): Promise<void>;
}

export async function oneNode(args: readonly string[] = []): Promise<Target> {
  const port = freePort();
  const ports = ["--redis-port", `${port}`, "--peer", `127.0.0.1:${freePort()}`];
  // The goal of 100 ms for one command holds at the lowest limit of work.
  const limit = ["--redis-work-max", "2500000"];
  const node = await startHutch([...ports, ...limit, "--log-level", "error", ...args]);
  return { ...node, name: "one node", port, httpUrl: node.url };
}

/** The port and the process are those of the first node. */
export async function threeNodes(): Promise<Target> {
  const [port, directory] = [freePort(), temporaryDirectory("redis-limits")];
  const cluster = await ClusterProcess.start(3, directory, {
    args: ["--preset", "lan"],
    argsOf: (index: number) => (index === 0 ? ["--redis-port", `${port}`] : []),
  });
  await untilAllUp(cluster);
  const stop = async (): Promise<void> => {
    await cluster.stop();
    removeDirectory(directory);
  };
  const { child, url } = cluster.node(0);
  return { name: "three nodes", port, httpUrl: url, pid: child.pid, stop };
}

/** `undefined` where none is installed. */
export async function redisServer(): Promise<Target | undefined> {
  if (Bun.which("redis-server") !== null)
    return { ...(await startRedis(false)), name: "redis-server" };
  console.log("redis-server is not installed: there is nothing to measure beside");
  return undefined;
}

/** Stops the target whatever `measure` does. Returns no rows without a target. */
export async function rowsOf<Row>(
  target: Target | undefined,
  measure: (target: Target) => Promise<Row[]>,
): Promise<Row[]> {
  try {
    return target === undefined ? [] : await measure(target);
  } finally {
    await target?.stop();
  }
}
