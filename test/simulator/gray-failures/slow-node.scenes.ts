/**
 * One of three nodes is slow, and clients write through the two others: PUTs with and without an `Idempotency-Key`,
 * PATCH, Redis commands and strong keys. The run measures a calm stretch, a slow one, and lets the node recover.
 * Counters are checked over the whole run, with both handovers in it.
 */
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { withOrdinary } from "../../support/sim-requests.ts";

export const TROUBLES = ["pauses", "processor", "disk"] as const;
export type Trouble = (typeof TROUBLES)[number];

const MEASURED_MS = 4000;
/** A node is slow after two bad seconds, and is asked once a second. */
const NOTICE_MS = 5000;
/** Its delay is remembered for ten seconds, and its lease lasts fifteen. */
const RECOVERY_MS = 28_000;
/** The calm p99 of a write. That of a read is so short that one repair doubles it. */
const CALM_MS_MIN = 4;
const KEYS = 6;

const put = (headers = {}) => ({ method: "PUT", body: "value", headers });
const REQUESTS = {
  GET: (key: string) => [`/v1/kv/plain/${key}`, {}],
  PUT: (key: string) => [`/v1/kv/plain/${key}`, put()],
  "PUT with Idempotency-Key": (key: string, name: string) => [
    `/v1/kv/plain/i${key}`,
    put({ "Idempotency-Key": name }),
  ],
  PATCH: (key: string, name: string) => [
    `/v1/kv/plain/p${key}`,
    { method: "PATCH", body: `{"increment":1}`, headers: { "Idempotency-Key": name } },
  ],
  INCR: (key: string) => ["/redis/plain", { method: "POST", body: `["INCR","n${key}"]` }],
  "strong PUT": (key: string) => [`/v1/kv/strong/${key}`, put()],
  "strong GET": (key: string) => [`/v1/kv/strong/${key}`, {}],
} satisfies Record<string, (key: string, name: string) => [string, RequestInit]>;
type Kind = keyof typeof REQUESTS;
type Times = Map<Kind, number[]>;

export class SlowNodeRun {
  readonly cluster: SimCluster;
  readonly slow: number;
  readonly wrong: string[] = [];
  readonly #prng: Prng;
  readonly #counts = new Set<string>();
  #times: Times = new Map();
  #sent = 0;
  #patches = 0;
  #isOver = false;
  #isSlow = false;
  #isRecovering = false;
  /** Until it stands aside, a node with too little processor time lets requests time out. */
  #mayFail = false;
  #failures = 0;

  constructor(seed: number | string) {
    this.cluster = withOrdinary(
      new SimCluster(`slow/${seed}`, { nodes: 3, flags: { preset: "lan" } }).form(),
      "plain",
    );
    this.#prng = new Prng(`slow/${seed}`);
    this.slow = this.#prng.below(3);
    this.cluster.request(0, "/v1/buckets/strong", { method: "PUT", body: `{"strong":true}` });
  }

  async #client(kind: Kind): Promise<void> {
    const { cluster } = this;
    while (!this.#isOver && (kind === "INCR" || !this.#isRecovering)) {
      await cluster.sleep(this.#prng.between(10, kind === "INCR" ? 30 : 50));
      const key = `k${this.#prng.below(KEYS)}`;
      const [path, init] = REQUESTS[kind](key, `${this.#sent++}`) as [string, RequestInit];
      const [startMs, times, mayFail] = [cluster.nowMs, this.#times, this.#mayFail];
      const heard = await cluster.send((this.slow + this.#prng.between(1, 2)) % 3, path, init);
      times.set(kind, [...(times.get(kind) ?? []), cluster.nowMs - startMs]);
      if (typeof heard === "string" || ![200, 204, 404].includes(heard.status)) {
        this.#failures++;
        if (!mayFail && !this.#mayFail)
          this.wrong.push(`${kind} at ${Math.round(startMs)} ms: ${JSON.stringify(heard)}`);
      } else if (kind === "PATCH") this.#patches++;
      else if (kind === "INCR" && this.#counts.size === this.#counts.add(key + heard.text).size)
        this.wrong.push(`${key} was counted twice: ${heard.text}`);
    }
  }

  #setSlow(trouble: Trouble, isSlow: boolean): void {
    const machine = this.cluster.machines[this.slow]!;
    this.#isSlow = isSlow;
    if (trouble === "processor") machine.slowDown(isSlow ? 8 : 0);
    if (trouble === "disk")
      machine.disk.faults.syncDelayMs = isSlow ? { min: 80, max: 120 } : { min: 0.2, max: 2 };
    const pause = (): void => {
      if (!this.#isSlow) return;
      machine.pause(200);
      this.cluster.after(1000, pause);
    };
    if (trouble === "pauses") pause();
  }

  #p99After(ms: number): Map<Kind, number> {
    const times: Times = (this.#times = new Map());
    this.cluster.world.run(ms);
    this.#times = new Map();
    this.cluster.world.run(1000);
    const p99 = (own: number[]) => own.toSorted((a, b) => a - b)[Math.ceil(own.length * 0.99) - 1]!;
    return new Map([...times].map(([kind, own]) => [kind, p99(own)]));
  }

  #isCountOf(count: number, acknowledged: number): boolean {
    return count >= acknowledged && count <= acknowledged + this.#failures;
  }

  standsAside(): boolean {
    return this.cluster.request(this.slow, "/metrics").text.includes("\nhutch_standing_aside 1");
  }

  /** The p99 of each kind of request, calm and beside the slow node. */
  run(trouble: Trouble): Record<string, readonly [calmMs: number, slowMs: number]> {
    const { cluster } = this;
    const kinds = [...Object.keys(REQUESTS), "INCR"] as Kind[];
    const clients = Promise.all(kinds.map((kind) => this.#client(kind)));
    const calm = this.#p99After(MEASURED_MS);
    this.#setSlow(trouble, true);
    this.#mayFail = trouble === "processor";
    cluster.world.run(this.#mayFail ? 2 * NOTICE_MS : NOTICE_MS);
    this.#mayFail = false;
    const beside = this.#p99After(MEASURED_MS);
    if (!this.standsAside()) this.wrong.push("the slow node does not stand aside");
    this.#setSlow(trouble, false);
    this.#isRecovering = true;
    cluster.world.run(RECOVERY_MS);
    if (this.standsAside()) this.wrong.push("the node stands aside after it has recovered");
    this.#isOver = true;
    cluster.world.runUntil(clients);
    const sumOf = (prefix: string) =>
      Array.from({ length: KEYS }, (_, at) =>
        Number(cluster.request(0, `/v1/kv/plain/${prefix}k${at}`).text),
      ).reduce((a, b) => a + b);
    if (!this.#isCountOf(sumOf("p"), this.#patches))
      this.wrong.push(`${this.#patches} PATCHes count as ${sumOf("p")}`);
    if (!this.#isCountOf(sumOf("n"), this.#counts.size))
      this.wrong.push(`${this.#counts.size} INCRs count as ${sumOf("n")}`);
    return Object.fromEntries([...calm].map(([kind, ms]) => [kind, [ms, beside.get(kind)!]]));
  }
}

/** What is wrong, "" for nothing. */
export function runSlowNode(
  seed: number,
  trouble: Trouble = TROUBLES[seed % TROUBLES.length]!,
): string {
  const run = new SlowNodeRun(seed);
  for (const [kind, [calmMs, slowMs]] of Object.entries(run.run(trouble)))
    if (slowMs > 2 * Math.max(calmMs, CALM_MS_MIN))
      run.wrong.push(`p99 of ${kind} is ${slowMs.toFixed(1)} ms, calm ${calmMs.toFixed(1)}`);
  return run.wrong.length === 0
    ? ""
    : `${trouble}: ${run.wrong.length} wrong, such as ${run.wrong.slice(0, 4).join("; ")}`;
}

export const NAMED_SCENES: Scenes = {
  "slow node": (seed) => runSlowNode(seed),
};
