/** The reference workload on a built store: uniform keys, five reads for each write, and every read compared. */
import { Prng } from "../../src/base/prng.ts";
import { uniform } from "../../src/load/key-choice.ts";
import type { Target } from "../../src/load/lane.ts";
import { KeySpace, mixed } from "../../src/load/workload.ts";
import { VALUE_BYTES, VALUE_WINDOWS } from "../depth/records.ts";
import type { StoreLoad } from "../support/call-load.ts";
import { SHARES } from "../support/highest-rate.ts";
import type { Rate } from "./plan.ts";

/** Both numbers of requests in flight are those of `bench reference`. */
const IN_FLIGHT = { open: 255, closed: 63 } as const;

/** Loads of the same `round` have the same sequence of operations. */
export function referenceLoad(
  targets: readonly Target[],
  keyCount: number,
  rate: Rate,
  round: number = 0,
): StoreLoad {
  const prng = new Prng(`bench/soak/${round}`);
  return {
    targets,
    workload: mixed(prng, SHARES, uniform(prng, keyCount), new KeySpace(keyCount)),
    valueBytes: VALUE_BYTES,
    windows: VALUE_WINDOWS,
    checkEvery: 1,
    ...(rate === "max"
      ? { connections: IN_FLIGHT.closed }
      : { connections: IN_FLIGHT.open, ratePerSecond: rate }),
  };
}
