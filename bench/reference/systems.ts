/** Three nodes of hutch, of etcd or of NATS, each under the same loads through its fastest usual interface. */
import { KEY_BYTES } from "../../src/load/protocol.ts";
import type { Tally } from "../../src/load/tally.ts";
import type { Workload } from "../../src/load/workload.ts";
import { HAS_ETCD, startEtcdCluster, startHutchCluster } from "../support/clusters.ts";
import { type Stretch, runLoad, runThrough } from "../support/run-load.ts";
import { HAS_NATS, type Servers, startNatsCluster } from "./nats-kv.ts";

const NODES = 3;

export interface LoadShape {
  readonly workload: Workload;
  readonly keyBytes: number;
  readonly valueBytes: number;
  readonly inFlight: number;
  /** An open loop at this rate, in which a latency counts from when its operation was due. */
  readonly ratePerSecond?: number;
  /** Without it, the load runs until its workload ends. */
  readonly seconds?: number;
  readonly isDecided?: Stretch["isDecided"];
}

export interface System {
  run(shape: LoadShape): Promise<Tally>;
  /** Of all three servers so far. */
  cpuSeconds(): number;
  stop(): Promise<void>;
}

/** Those that are installed, by name. */
export const SYSTEMS: Readonly<Record<string, (hutchFlags?: string[]) => Promise<System>>> = {
  hutch: async (flags) => systemOf(await startHutchCluster(NODES, flags)),
  ...(HAS_ETCD && { etcd: async () => systemOf(await startEtcdCluster(NODES)) }),
  ...(HAS_NATS && { NATS: async () => systemOf(await startNatsCluster()) }),
};

function systemOf(servers: Servers): System {
  return {
    run({ keyBytes, inFlight, seconds, isDecided, ...shape }) {
      const { targets } = servers;
      const load = servers.load({
        ...shape,
        targets,
        connections: inFlight,
        keyPrefix: paddingTo(keyBytes),
      });
      return seconds === undefined
        ? runThrough(load)
        : runLoad(load, { seconds, warmupSeconds: 0, ...(isDecided && { isDecided }) });
    },
    cpuSeconds: () => servers.cpuSeconds(),
    stop: () => servers.stop(),
  };
}

/** The prefix that gives the generator's keys this length. */
export function paddingTo(keyBytes: number): string {
  return keyBytes === KEY_BYTES ? "" : `${"k".repeat(keyBytes - KEY_BYTES - 1)}/`;
}
