/** Draws the buckets, the clients and the scans of the ordinary keys. */
import type { Prng } from "../base/prng.ts";
import { TRIMMED_BYTES_MIN } from "../causality/expired.ts";
import type { Outline } from "./draw-outline.ts";
import type { Plan, PlannedBucket, PlannedClient, Step } from "./plan.ts";
import { type Disturbances, type Keys, withScans } from "./scanning.ts";
import { BUCKETS, DEFAULT_WORKLOAD, type Workload, drawClient } from "./workload.ts";

/** On both sides of the sizes from which a record is trimmed, is read by digest, and fills a block or a memtable. */
export const VALUE_BYTES = [TRIMMED_BYTES_MIN - 124, TRIMMED_BYTES_MIN + 76, 5000, 20_000];
const SIZED_RUN_CHANCE = 0.6;
const SIZED_PUT_CHANCE = 0.2;
/** A value with this lifetime outlives the run, so nothing may trim it. */
const LASTING_MS = 3_600_000;

export function drawClients(prng: Prng, outline: Outline, disturbances: Disturbances): Keys {
  const { options, durationMs, features = ["keys"] } = outline;
  if (!features.includes("keys")) return { buckets: BUCKETS.slice(0, 1), clients: [] };
  const drawn = options.workload ?? drawWorkload(prng.fork("workload"), outline, disturbances);
  const workload = { ...drawn, keysPerBucket: options.keysPerBucket ?? drawn.keysPerBucket };
  // Beside other workloads, more clients only cost time.
  const length =
    options.clients ?? (outline.collectsTombstones ? 4 : 5) - (features.length > 1 ? 2 : 0);
  const clients = Array.from({ length }, (_, i) =>
    drawClient(prng.fork(`client/${i}`), `c${i + 1}`, workload, durationMs),
  );
  const plain = { buckets: workload.buckets, clients };
  if (options.workload !== undefined) return plain;
  const keys =
    options.clients === undefined
      ? withScans(prng.fork("scans"), plain, durationMs, disturbances)
      : plain;
  const sizes = prng.fork("sizes");
  if (!sizes.chance(SIZED_RUN_CHANCE)) return keys;
  return { ...keys, clients: keys.clients.map((client) => withLargeValues(sizes, client)) };
}

/** The clients of a long run are slower, so that it costs about as much as another. */
function drawWorkload(prng: Prng, outline: Outline, { changes, faults }: Disturbances): Workload {
  const { isLong, options } = outline;
  // A run without faults allows no failure, and a write to all replicas may fail at the end of a layout change.
  const hasCopies = faults.length > 0 && (isLong || options.clients === undefined);
  // Other replication factors would block the removals.
  const copies =
    hasCopies && outline.ending !== "always down"
      ? drawOtherCopies(prng.fork("copies"), outline.nodes, changes)
      : [];
  return {
    ...DEFAULT_WORKLOAD,
    buckets: [...BUCKETS, ...copies],
    keysPerBucket: prng.pick([3, 3, 10, 30]),
    hotKeyShare: prng.fork("hot").pick([0, 0, 0.5]),
    pauseMsMax: prng.fork("pause").pick([120, 120, 40]),
    ...(outline.collectsTombstones && { ttlsMs: [0, 0, 0, 0, 1000, 3000] }),
    ...(isLong && { onceShare: 0.3, pauseMsMax: 200 }),
  };
}

/** Their tombstones can be collected while a node is away, even in a small cluster. */
function drawOtherCopies(prng: Prng, nodes: number, changes: Plan["changes"]): PlannedBucket[] {
  const counts = nodes >= 4 && changes.length === 0 ? [1, 2, 4] : [1, 2];
  // Only an operator can end the damage to an only replica (docs/internals/decisions/failures.md#healing).
  return counts
    .filter((n) => prng.chance(0.5) && (n > 1 || changes.every(({ kind }) => kind !== "damage")))
    .map((n) => ({ ...prng.pick(BUCKETS), name: `copies${n}`, n }));
}

function withLargeValues(prng: Prng, client: PlannedClient): PlannedClient {
  const steps = client.steps.map((step, at): Step => {
    const own = prng.fork(`${client.name}/${at}`);
    if (step.kind !== "put" || !own.chance(SIZED_PUT_CHANCE)) return step;
    const bytes = own.pick(VALUE_BYTES);
    return { ...step, bytes, ttlMs: step.ttlMs || own.pick([0, LASTING_MS]) };
  });
  return { ...client, steps };
}
