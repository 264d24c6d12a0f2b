/**
 * Checks the cluster after all faults have healed, and the time limits of operations: L1, L3, L4, L5, S7.
 *
 *   L1  all replicas of a key hold equal bytes      L3  all nodes have the same layout      L4  no hints remain
 *   L5  every operation got a response within its timeout plus a bound, unless its node crashed, was paused or was
 *       suspended
 *   S7  hints for one node stay within their byte limit
 */
import { type History, type Violation, placeOf } from "./history.ts";

/** Hints for one node. */
export interface HeldHints {
  readonly node: string;
  readonly count: number;
  readonly bytes: number;
}

/** The checked part of the response to `?explain=1`. */
export interface Explanation {
  readonly partition: number;
  readonly owners: readonly ExplainedReplica[];
  readonly fallbacks: readonly ExplainedReplica[];
  readonly equal: boolean;
}

interface ExplainedReplica {
  readonly node: string;
  readonly reachable: boolean;
  readonly dots: readonly string[];
  readonly stateHash: string;
}

export function checkEqualOwners(
  key: string,
  { equal, owners, fallbacks }: Explanation,
): Violation[] {
  const states = owners.map(
    ({ node, reachable, stateHash }) => `${node}=${reachable ? stateHash : "unreachable"}`,
  );
  const violations: Violation[] = [];
  const isSame = owners.every(
    ({ reachable, stateHash }) => reachable && stateHash === owners[0]!.stateHash,
  );
  if (!isSame || !equal)
    violations.push({ invariant: "L1", message: `replicas differ: ${states.join(" ")}`, key });
  for (const { node } of fallbacks)
    violations.push({
      invariant: "L4",
      message: `${node} still holds the key as a fallback node`,
      key,
    });
  return violations;
}

/** @param rings the response to `/v1/cluster/ring` of each node, by name, without the states of partitions */
export function checkOneRing(rings: ReadonlyMap<string, string>): Violation[] {
  const [first] = rings.values();
  return [...rings]
    .filter(([, ring]) => ring !== first)
    .map(([node]) => ({ invariant: "L3", message: `${node} knows another ring`, key: "" }));
}

export function checkNoHints(hints: readonly HeldHints[]): Violation[] {
  return hints
    .filter(({ count }) => count > 0)
    .map(({ node, count }) => ({
      invariant: "L4",
      message: `${count} hints for ${node} were never delivered`,
      key: "",
    }));
}

export function checkHintBytes(
  holder: string,
  hints: readonly HeldHints[],
  bytesMax: number,
): Violation[] {
  return hints
    .filter(({ bytes }) => bytes > bytesMax)
    .map(({ node, bytes }) => ({
      invariant: "S7",
      message: `${holder} says that ${bytes} bytes are kept for ${node}, above ${bytesMax}`,
      key: "",
    }));
}

/** No client sees corruption while other replicas exist. @param isExcused were the other replicas unreachable then? */
export function checkDamage(
  { operations }: History,
  isExcused: (startMs: number, endMs: number) => boolean,
): Violation[] {
  return operations
    .filter(({ attempts }) =>
      attempts.some(({ status, startMs, endMs }) => status === 500 && !isExcused(startMs, endMs)),
    )
    .map((operation) => ({
      invariant: "damage is not absence",
      message: `#${operation.id} ${operation.client} ${operation.kind} ${operation.level} failed with corruption`,
      key: placeOf(operation),
    }));
}

/** How one attempt went, for L5. */
export interface Waited {
  readonly operation: string;
  readonly node: string;
  readonly startMs: number;
  readonly forMs: number;
  readonly timeoutMs: number;
  /** The node was paused or crashed meanwhile. */
  readonly isExcused: boolean;
}

const LATE_MS_MAX = 500;

export function checkAnswered(waits: readonly Waited[]): Violation[] {
  return waits
    .filter(({ forMs, timeoutMs, isExcused }) => !isExcused && forMs > timeoutMs + LATE_MS_MAX)
    .map(({ operation, node, startMs, forMs, timeoutMs }) => ({
      invariant: "L5",
      message:
        `${operation} at ${startMs.toFixed(1)}: ${node} took ${forMs.toFixed(0)} ms, the ` +
        `timeout was ${timeoutMs} ms`,
      key: "",
    }));
}
