/** The gigabyte that both systems hold in the headline's rates, and the loads on it. */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import { KeySpace, mixed } from "../../src/load/workload.ts";
import { VALUES, keyOf } from "../depth/records.ts";
import { type DataSet, scaled } from "../shapes/data-sets.ts";
import type { StoreLoad } from "../support/call-load.ts";
import { SHARES } from "../support/highest-rate.ts";
import { type RunningLoad, only } from "../support/run-load.ts";
import type { SecureCluster } from "./secure-clusters.ts";

/** With it, a key has 64 bytes. */
const KEY_PREFIX = `${"k".repeat(51)}/`;
export const IN_FLIGHT = { open: 255, closed: 63 } as const;

export const JSON_VALUES = { valueBytes: VALUES.json.bytes, windows: VALUES.json.windows } as const;

export const STORED: DataSet = {
  bucket: "stored",
  keyCount: 1_000_000,
  valueBytes: JSON_VALUES.valueBytes,
  keyOf: (index) => KEY_PREFIX + keyOf(index).toString(),
  valueAt: (index) => VALUES.json.of(index).toString(),
};

export type Kind = "read" | "write" | "reference";

/** Returns a source of loads on uniform keys. Each load goes on with other keys, and has a closed loop without a rate. */
export function loadsOn(
  cluster: SecureCluster,
  kind: Kind,
  isHttp2 = false,
): (rate?: number) => RunningLoad {
  const { keyCount } = scaled(STORED, cluster.setup.scale);
  const prng = new Prng(`bench/headline/${kind}${isHttp2 ? "/http2" : ""}`);
  const choose = uniform(prng, keyCount);
  const workload =
    kind === "reference" ? mixed(prng, SHARES, choose, new KeySpace(keyCount)) : only(kind, choose);
  return (rate) => {
    const loop: Pick<StoreLoad, "connections" | "ratePerSecond"> =
      rate === undefined
        ? { connections: IN_FLIGHT.closed }
        : { connections: IN_FLIGHT.open, ratePerSecond: rate };
    const folder = `${STORED.bucket}/${KEY_PREFIX.slice(0, -1)}`;
    return cluster.generator(folder, { ...JSON_VALUES, ...loop, workload }, isHttp2);
  };
}
