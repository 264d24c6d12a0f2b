import type { Prng } from "../../src/base/prng.ts";
import type { Platform, Send } from "../../src/client/index.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";

/** Runs clients in the time of a simulated cluster. They have to share it, because it numbers the idempotency keys. */
export function simulatedPlatform(cluster: SimCluster, prng: Prng, send: Send): Platform {
  let keyCount = 0;
  return {
    send,
    sendWhole: send,
    nowMs: () => cluster.nowMs,
    wallMs: () => cluster.nowMs,
    random: () => prng.below(1000) / 1000,
    randomBytes: (count) => prng.bytes(count),
    alarm(ms, ring) {
      let isSet = true;
      cluster.after(ms, () => isSet && ring());
      return () => void (isSet = false);
    },
    atEndOfTurn: (run) => cluster.after(0, run),
    // The model test gives one object of options to all methods, and some warn of its TTL.
    warn: () => undefined,
    newIdempotencyKey: () => `key-${++keyCount}`,
  };
}
