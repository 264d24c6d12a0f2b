/** Judges what an endurance run adds: the Redis commands, and the resources of the node that is never restarted. */
import type { Violation } from "../../../../src/checkers/history.ts";
import { ALLOWANCES, type Allowance, trendOf } from "../../growth.ts";
import { type KeyCalls, type Verdict, judgeKeys } from "../key-calls.ts";
import type { Disturbance } from "../machine.ts";
import type { RedisBucket } from "./redis-clients.ts";

/** Keys return to their first replica within this time of a repair, or of a restarted node's readiness. */
export const SETTLING_MS = 10_000;

const GROWTH_MAX = {
  memoryMib: ALLOWANCES.memory,
  descriptors: ALLOWANCES.descriptors,
  /** The compiler and the garbage collector start and end threads as they need them. */
  threads: { amount: 8, share: 0 },
  /** Clients move on to new keys, so the live data grows too. */
  diskMib: { amount: 128, share: 0 },
} as const satisfies Record<string, Allowance>;

export type Sample = Readonly<Record<keyof typeof GROWTH_MAX, number>>;

export interface EnduranceEvidence {
  readonly redis: Readonly<Record<RedisBucket, KeyCalls>>;
  readonly strangeReplies: readonly string[];
  /** They include the first start of the cluster. */
  readonly faults: readonly Disturbance[];
  readonly samples: readonly Sample[];
  /** Counts of events without which the run proves less than it claims. */
  readonly exercised: Readonly<Record<string, number>>;
}

export function judgeEndurance(evidence: EnduranceEvidence): Verdict[] {
  const { redis, strangeReplies, faults, samples, exercised } = evidence;
  const takeovers = faults.map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs + SETTLING_MS }));
  // `Object.keys` forgets their type.
  const quantities = Object.keys(GROWTH_MAX) as (keyof Sample)[];
  const strange = strangeReplies.map((message): Violation => ({
    invariant: "Redis error",
    message,
    key: "",
  }));
  return [
    judgeKeys("Redis, bucket of no chosen kind", redis["redis-default"], []),
    judgeKeys("Redis, ordinary bucket", redis["redis-ordinary"], takeovers),
    { violations: strange, figures: [] },
    ...Object.entries(exercised).map(([what, count]) =>
      verdictOf("not exercised", count === 0, `${what}: ${count}`),
    ),
    ...quantities.map((quantity) => judgeGrowth(quantity, samples)),
  ];
}

function judgeGrowth(quantity: keyof Sample, samples: readonly Sample[]): Verdict {
  const trend = trendOf(
    samples.map((sample) => sample[quantity]),
    GROWTH_MAX[quantity],
  );
  if (trend === undefined) return verdictOf("not exercised", true, `${quantity}: too few samples`);
  const line = `${quantity} of the spared node: ${trend.first} in the first third, ${trend.last} in the last`;
  return verdictOf("leak", trend.isGrowing, line);
}

function verdictOf(invariant: string, isViolated: boolean, message: string): Verdict {
  return { violations: isViolated ? [{ invariant, message, key: "" }] : [], figures: [message] };
}
