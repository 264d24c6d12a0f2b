/** The texts about buckets whose Redis writes a cluster refuses, because they hold keys and have no chosen kind. */
import type { Finding } from "./findings.ts";

/** A report looks at this many such buckets. The others show once these have a kind. */
export const UNCHOSEN_NAMED_MAX = 100;

/** Both ways out, as a clause. */
export function choiceRemedy(bucket: string): string {
  return (
    "copy it into a strong bucket (docs/from-redis.md), " +
    `or accept that risk with \`hutch buckets set ${bucket} --strong false\``
  );
}

/**
 * It names each bucket, because each needs a step of its own.
 *
 * @param when the time from which the writes are refused; "" for now
 */
export function unchosenFinding(buckets: readonly string[], when: string): Finding {
  const more = buckets.length >= UNCHOSEN_NAMED_MAX ? " and perhaps more" : "";
  return {
    code: "redis-writes-refused",
    severity: when === "" ? "problem" : "warning",
    nodes: [],
    message: `Redis writes to ${buckets.join(", ")}${more} ${when === "" ? "are refused" : `will be refused ${when}`}.`,
    remedy: `Such an ordinary bucket can lose commands. If Redis clients write, ${choiceRemedy(buckets[0]!)}.`,
  };
}
