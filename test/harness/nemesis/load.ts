/**
 * What the clients of a nemesis run ask: the steps of the simulator (`workload.ts`), on keys that change with time.
 *
 * Most operations of one window of time go to a few keys, so that clients meet; the next window has others, so that the history of one key stays short
 * enough to be judged. A few go to keys of any earlier window, which have lain in tables, hints and trees meanwhile.
 */
import { Prng } from "../../../src/base/prng.ts";
import { SOLE_WRITER } from "../../../src/checkers/sole-writer.ts";
import type { PlannedClient, Step } from "../../../src/simulator/plan.ts";
import {
  BUCKETS,
  DEFAULT_WORKLOAD,
  STEPS_PER_CLIENT_MAX,
  drawClient,
  drawSoleWriter,
  type Workload,
} from "../../../src/simulator/workload.ts";

export const WORKLOAD: Workload = { ...DEFAULT_WORKLOAD, valueBytes: [0, 20, 200, 200, 2000] };
export { BUCKETS };

/** What one operation takes without its pause, roughly. */
const OPERATION_MS = 15;
/** A low rate gets longer pauses instead of fewer clients. */
const CLIENTS_MIN = 6;
const WINDOW_MS = 20_000;
/** Of operations, to keys of earlier windows. */
const EARLIER_CHANCE = 0.2;
/** Operations on one key within its window. */
const OPERATIONS_PER_KEY = 150;

/** @param elapsedMs the time since the clients began */
export function drawClients(
  seed: string,
  durationMs: number,
  operationsPerSecond: number,
  elapsedMs: () => number,
): readonly PlannedClient[] {
  const meanPauseMs = Math.max(
    WORKLOAD.pauseMsMax / 2,
    (CLIENTS_MIN * 1000) / operationsPerSecond - OPERATION_MS,
    // The steps of a client have to last for the whole run.
    durationMs / STEPS_PER_CLIENT_MAX,
  );
  const workload = { ...WORKLOAD, pauseMsMax: Math.ceil(2 * meanPauseMs) };
  const count = Math.round((operationsPerSecond * (meanPauseMs + OPERATION_MS)) / 1000);
  const inWindow = (operationsPerSecond * WINDOW_MS) / 1000;
  const keys = Math.max(2, Math.round(inWindow / BUCKETS.length / OPERATIONS_PER_KEY));
  return Array.from({ length: count }, (_, i) => {
    const name = `c${i + 1}`;
    const prng = new Prng(`nemesis/${seed}/${name}`);
    const drawKey = (): string => {
      const current = Math.floor(elapsedMs() / WINDOW_MS);
      const window = prng.chance(EARLIER_CHANCE) ? prng.below(current + 1) : current;
      return `w${window}-${prng.below(keys)}`;
    };
    const client = drawClient(prng.fork("steps"), name, workload, durationMs);
    return { ...client, steps: client.steps.map((step) => withLateKey(step, drawKey)) };
  });
}

const SOLE_WRITERS = 2;

export function drawSoleWriters(seed: string, durationMs: number): readonly PlannedClient[] {
  return Array.from({ length: SOLE_WRITERS }, (_, at) => {
    const name = `${SOLE_WRITER}${at + 1}`;
    return drawSoleWriter(new Prng(`nemesis/${seed}/${name}`), name, durationMs);
  });
}

/** The key is drawn at its first use. Faults delay each client differently, so planned windows would drift apart. */
function withLateKey(step: Step, drawKey: () => string): Step {
  let key: string | undefined;
  return {
    ...step,
    get key(): string {
      return (key ??= drawKey());
    },
  };
}
