/** The contestants. Each acknowledges a write when it is on disk, and those of three processes when it is on two. */
import { Redis } from "ioredis";
import { untilAllUp } from "../../test/harness/cluster-eyes.ts";
import { freePort } from "../../test/harness/free-port.ts";
import { ClusterProcess } from "../../test/harness/node-process.ts";
import { required } from "../../test/harness/prerequisites.ts";
import { until } from "../../test/harness/until.ts";
import { flushNode } from "../shapes/contestants.ts";
import { startRespServer } from "../support/servers.ts";
import { type Call, Connection } from "./closed-loop.ts";

export interface Store {
  readonly name: string;
  /** Connections go to these in turn. */
  readonly ports: readonly number[];
  /** The commands that have to follow a write. */
  readonly afterWrite: ReturnType<Call>;
  pids(): number[];
  stop(): Promise<void>;
}

export interface HutchNodes extends Store {
  readonly urls: readonly string[];
  /** For each port, the keys of which its node is the first replica. */
  keysByPort(keys: readonly string[]): Promise<string[][]>;
  restart(): Promise<void>;
  /** Writes the memtables to SSTables. */
  flush(): Promise<void>;
}

export function connectTo({ ports }: Store, count: number): Promise<Connection[]> {
  return Promise.all(
    Array.from({ length: count }, (_, at) => Connection.open(ports[at % ports.length]!)),
  );
}

/** With default settings, so the first write makes the bucket strong. */
export async function startHutchNodes(count: number, directory: string): Promise<HutchNodes> {
  const ports = Array.from({ length: count }, () => freePort());
  const argsOf = (index: number): string[] => ["--redis-port", `${ports[index]}`];
  const cluster = await ClusterProcess.start(count, directory, { argsOf });
  await untilAllUp(cluster);
  const restart = async (): Promise<void> => {
    for (const index of ports.keys()) {
      await cluster.kill(index, "SIGTERM");
      await cluster.restart(index);
    }
  };
  const flush = async (): Promise<void> => {
    for (const { hostname, port } of cluster.urls.map((url) => new URL(url)))
      await flushNode({ hostname, port: Number(port) });
  };
  const keysByPort = async (keys: readonly string[]): Promise<string[][]> => {
    const led = ports.map((): string[] => []);
    for (const key of keys) {
      const ring = await fetch(`${cluster.urls[0]}/v1/cluster/ring?key=app/${key}`);
      const { owners } = (await ring.json()) as { owners: string[] };
      led[Number(owners[0]!.slice(1)) - 1]!.push(key); // the nodes are n1, n2 and so on
    }
    return led;
  };
  const pids = (): number[] => ports.map((_, index) => cluster.node(index).child.pid);
  const stop = (): Promise<void> => cluster.stop();
  return {
    name: "hutch",
    ports,
    urls: cluster.urls,
    afterWrite: [],
    pids,
    stop,
    keysByPort,
    restart,
    flush,
  };
}

export async function startKvrocks(): Promise<Store> {
  const options = ["--rocksdb.write_options.sync", "yes", "--log-level", "error"];
  const server = await startRespServer(required("kvrocks"), options);
  return {
    name: "Kvrocks",
    ports: [server.port],
    afterWrite: [],
    pids: () => [server.pid],
    stop: () => server.stop(),
  };
}

export async function startValkey(): Promise<Store> {
  const start = (...more: string[]): ReturnType<typeof startRespServer> =>
    startRespServer(required("valkey-server"), [
      ...["--save", "", "--appendonly", "yes", "--appendfsync", "always"],
      ...["--repl-diskless-sync-delay", "0", ...more],
    ]);
  const primary = await start();
  const follow = ["--replicaof", "127.0.0.1", `${primary.port}`];
  const servers = [primary, await start(...follow), await start(...follow)];
  const client = new Redis(primary.port);
  await until("both replicas are online", async () =>
    /online[^]*online/.test(await client.info("replication")),
  );
  client.disconnect();
  return {
    name: "Valkey",
    ports: [primary.port],
    afterWrite: [["WAITAOF", "1", "1", "0"]],
    pids: () => servers.map(({ pid }) => pid),
    stop: async () => void (await Promise.all(servers.map((server) => server.stop()))),
  };
}
