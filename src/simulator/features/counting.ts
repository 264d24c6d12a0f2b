/**
 * Clients that increment shared counters with PATCH, through any node. A request without a response is retried under
 * its `Idempotency-Key`, and so is an occasional one that had a response.
 *
 *   acknowledged  <=  the count at rest  <=  acknowledged, plus each increment whose outcome stayed unknown
 *
 * An increment counts for each of its attempts only where their claims may have missed each other (`stage.ts`). In the
 * bucket that is not strict, that includes both sides of a network partition.
 */
import type { Prng } from "../../base/prng.ts";
import { ask, type ClientWorld, FINAL_RETRY_MS, FINAL_TRIES, type Heard } from "../clients.ts";
import type { PlannedBucket, PlannedCounter } from "../plan.ts";
import type { Stage } from "./stage.ts";
import { Findings, type WorkloadRun } from "./workload-run.ts";

const COMMON = { conflicts: "siblings", blindPut: "supersede" } as const;
const COUNT_BUCKETS: readonly PlannedBucket[] = [
  { name: "counts", ...COMMON, strict: false },
  { name: "strict-counts", ...COMMON, strict: true },
];
const KEYS = ["a", "b"];
const PAUSE_MS_MAX = 300;
const NODE_DRAWS = 1000;

export function drawCounter(prng: Prng, name: string, durationMs: number): PlannedCounter {
  const steps = Math.ceil((2 * durationMs) / PAUSE_MS_MAX);
  return {
    name,
    steps: Array.from({ length: steps }, (_, i) => {
      const own = prng.fork(`${i}`);
      return {
        kind: "patch",
        afterMs: own.between(5, PAUSE_MS_MAX),
        bucket: own.below(COUNT_BUCKETS.length),
        key: own.pick(KEYS),
        amount: own.between(1, 3),
        timeoutMs: own.pick([2000, 500, 100]),
        nodes: Array.from({ length: own.between(1, 3) }, () => own.below(NODE_DRAWS)),
        isRepeated: own.chance(0.2),
      } as const;
    }),
  };
}

type Step = PlannedCounter["steps"][number];

interface Increment {
  readonly amount: number;
  readonly isStrict: boolean;
  readonly startMs: number;
  /** When the last attempt ended at its node, which may be long after the client has given it up. */
  endMs: number;
  isKnown: boolean;
  /** The attempts that may have counted besides the acknowledged one. */
  doubts: number;
}

export class Counting implements WorkloadRun {
  readonly buckets = COUNT_BUCKETS;
  readonly findings = new Findings("crdts");
  readonly #stage: Stage;
  readonly #world: ClientWorld;
  /** By the path of the key. */
  readonly #increments = new Map<string, Increment[]>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#world = stage.cluster;
  }

  run(): Promise<unknown> {
    const { counters = [], durationMs } = this.#stage.plan;
    const untilMs = this.#world.nowMs + durationMs;
    return Promise.all(counters.map((counter) => this.#runClient(counter, untilMs)));
  }

  check(): void {
    for (const [path, increments] of this.#increments) {
      const least = increments.reduce((sum, one) => sum + one.amount * Number(one.isKnown), 0);
      const most = increments.reduce((sum, one) => sum + one.amount * this.#timesMax(one), 0);
      const count = this.#stage.cluster.world.runUntil(this.#read(path));
      if (count >= least && count <= most) continue;
      const message = `the count is ${count}, want ${least} to ${most}`;
      this.findings.blame("counts", path.slice("/v1/kv/".length), message);
    }
  }

  async #runClient({ name, steps }: PlannedCounter, untilMs: number): Promise<void> {
    const world = this.#world;
    for (const [index, step] of steps.entries()) {
      await world.sleep(step.afterMs);
      if (world.nowMs >= untilMs) return;
      await this.#count(step, `${name}.${index}`);
    }
  }

  async #count(step: Step, idempotencyKey: string): Promise<void> {
    const { nodes, amount, isRepeated } = step;
    const { name, strict: isStrict } = COUNT_BUCKETS[step.bucket % COUNT_BUCKETS.length]!;
    const path = `/v1/kv/${name}/${step.key}`;
    const startMs = this.#world.nowMs;
    const own = { amount, isStrict, startMs, endMs: startMs, isKnown: false, doubts: 0 };
    for (const node of nodes) {
      if (own.isKnown && !isRepeated) break;
      const heard = await this.#send(path, step, node, idempotencyKey, own);
      own.endMs = this.#world.nowMs;
      const isDone = typeof heard !== "string" && heard.status === 200;
      const isOpen = heard === "lost" || (typeof heard !== "string" && heard.status === 504);
      // In the strict bucket, the retry of an acknowledged increment reaches a node that knows it.
      if (!(own.isKnown && isStrict) && (isOpen || (own.isKnown && isDone))) own.doubts++;
      own.isKnown ||= isDone;
    }
    this.#increments.getOrInsert(path, []).push(own);
    if (own.isKnown) this.findings.judgedCount++;
  }

  #timesMax({ isStrict, startMs, endMs, isKnown, doubts }: Increment): number {
    const stage = this.#stage;
    const attempts = doubts + Number(isKnown);
    const mayRepeat =
      stage.mayMissClaim(startMs, endMs, true) ||
      (!isStrict && stage.mayLackMajority(startMs, endMs));
    return mayRepeat ? attempts : Math.min(1, attempts);
  }

  #send(
    path: string,
    step: Step,
    draw: number,
    idempotencyKey: string,
    own: Increment,
  ): Promise<Heard> {
    const world = this.#world;
    const node = world.present[draw % world.present.length]!;
    // Every attempt calls itself the first, as the duplicates of a proxy do. That matters only after a restart.
    const headers = { "Idempotency-Key": idempotencyKey, "X-Attempt": "first" };
    const body = JSON.stringify({ increment: step.amount });
    const onEnd = (): void => void (own.endMs = world.nowMs);
    return ask(world, node, path, { method: "PATCH", headers, body }, step.timeoutMs, onEnd);
  }

  /** Returns NaN if no read succeeds. */
  async #read(path: string): Promise<number> {
    const world = this.#world;
    for (let tries = 0; tries < FINAL_TRIES; tries++) {
      const init = { headers: { "X-Consistency": "ALL" } };
      const heard = await world.send(world.present[0]!, path, init);
      if (typeof heard !== "string" && heard.status === 404) return 0;
      if (typeof heard !== "string" && heard.status === 200) return Number(heard.text);
      await world.sleep(FINAL_RETRY_MS);
    }
    return Number.NaN;
  }
}
