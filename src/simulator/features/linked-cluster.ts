/**
 * A bucket that is linked with a second cluster. Clients write keys at both sides, and delete them at either. Besides
 * the run's faults, the line between the clusters is cut, also for longer than `gc-delay`, and far nodes crash.
 *
 * Invariants: both clusters end with every acknowledged write, and no delete is undone. A write at `EACH_QUORUM` can be
 * read at the other side at once.
 */
import { SimCluster } from "../cluster.ts";
import { originOf } from "../far-calls.ts";
import type { PlannedFeature } from "../plan.ts";
import { Caller, type Reply } from "./caller.ts";
import type { Ledger } from "./ledger.ts";
import { LedgerClient, listAll } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, strictBucket, type WorkloadRun } from "./workload-run.ts";

const LINKED = strictBucket("linked");
const FAR_PORT = 7501;
/** One way. */
const DISTANCE_MS = 20;
/** These are written before the link, so only its check copies them. */
const FIRST_KEYS = 4;
const CONVERGE_MS_MAX = 90_000;
const COMPARE_EVERY_MS = 1000;
const EACH_QUORUM = { "X-Consistency": "EACH_QUORUM" };
/** No node of the run's cluster has this index. */
const FAR_NODE = -1;

export class LinkedCluster implements WorkloadRun {
  readonly buckets = [LINKED];
  readonly findings: Findings;
  readonly #part: PlannedFeature;
  /** A delete at one side reaches the other one later, so no other workload may judge these keys. */
  readonly #ledger: Ledger = new Map();
  readonly #near: LedgerClient;
  readonly #far: LedgerClient;

  constructor(stage: Stage, part: PlannedFeature) {
    this.#part = part;
    this.#near = LedgerClient.of(stage, part, "linked", this.#ledger);
    this.findings = this.#near.findings;
    const prng = this.#near.prng.fork("far");
    const far = new SimCluster(`${stage.cluster.seed} far`, {
      world: stage.cluster.world,
      nodes: prng.pick([1, 1, 3]),
      prefix: "far",
      basePort: FAR_PORT,
      ports: (machine) => ({ outbound: stage.far.outboundOf(machine) }),
      flags: { ...stage.plan.knobs, partitions: "16", cluster: "far" },
    });
    stage.far.add(far);
    const caller = new Caller(far, this.findings, prng.fork("nodes"), new Set());
    this.#far = new LedgerClient(stage, caller, prng, "linked", this.#ledger);
  }

  setUp(): void {
    const [near, far] = [this.#near.caller.cluster, this.#far.caller.cluster];
    far.form();
    for (const [one, other] of pairsOf(near, far))
      near.world.network.path(one, other).oneWayMs = DISTANCE_MS;
    for (let at = 0; at < FIRST_KEYS; at++)
      near.world.runUntil(this.#near.put(LINKED.name, `first${at}`));
    this.#linkBoth();
  }

  run(): Promise<unknown> {
    const { stage, prng } = this.#near;
    const sides = [
      [this.#near, this.#far, "n"],
      [this.#far, this.#near, "f"],
    ] as const;
    return Promise.all([
      ...sides.map(([own, other, name]) =>
        stage.repeat(this.#part, prng, 500, (round) => this.#use(own, other, `${name}${round}`)),
      ),
      stage.repeat(this.#part, prng, 6000, () => this.#disturb()),
      // As an operator does when the members of a cluster change.
      stage.repeat(this.#part, prng, 4000, () => this.#link(this.#far, this.#near)),
    ]);
  }

  check(): void {
    const far = this.#far.caller.cluster;
    far.quiesce();
    this.#linkBoth();
    const endMs = far.nowMs + CONVERGE_MS_MAX;
    while (!this.#hasConverged() && far.nowMs < endMs) far.world.run(COMPARE_EVERY_MS);
    for (const side of [this.#near, this.#far])
      side.checkAll(undefined, [...this.#ledger.values()]);
    if (this.findings.violations.length === 0 && !this.#hasConverged())
      this.findings.blame("linked", "", "the two clusters have different keys");
    if (far.isFailed) throw far.broken("a node ended", far.failures.join("; "));
  }

  async #use(own: LedgerClient, other: LedgerClient, key: string): Promise<void> {
    const { prng } = own;
    const deletable = [...this.#ledger.values()].filter((one) => one.isLiveAt(own.caller.nowMs));
    if (deletable.length > 0 && prng.chance(0.3))
      return void (await own.delete(prng.pick(deletable)));
    if (prng.chance(0.8)) return void (await own.put(LINKED.name, key));
    await other.read(await own.put(LINKED.name, key, { headers: EACH_QUORUM }));
  }

  async #disturb(): Promise<void> {
    const { stage, prng } = this.#near;
    const { cluster: near, troubles, plan } = stage;
    const far = this.#far.caller.cluster;
    const forMs = prng.between(200, prng.pick([3000, plan.durationMs]));
    const victim = prng.chance(0.3) ? prng.pick(far.present) : undefined;
    if (victim !== undefined && !far.isStarted(victim)) return;
    const what = victim === undefined ? "the link is cut" : `${far.names[victim]} loses its power`;
    troubles.tell(`${what} for ${forMs} ms`);
    if (victim === undefined) {
      const heal = near.world.network.partition(near.names, far.names);
      await near.until(() => stage.isOver, forMs);
      return heal();
    }
    troubles.disturbed(FAR_NODE, forMs);
    far.powerLoss(victim);
    await near.until(() => stage.isOver, forMs);
    far.restart(victim);
  }

  #linkBoth(): void {
    const [near, far] = [this.#near, this.#far];
    near.caller.insist("PATCH", `/v1/buckets/${LINKED.name}`, { body: linkTo(far) });
    far.caller.insist("PATCH", `/v1/buckets/${LINKED.name}`, { body: linkTo(near) });
  }

  #link(own: LedgerClient, other: LedgerClient): Promise<Reply> {
    return own.caller.call("PATCH", `/v1/buckets/${LINKED.name}`, { body: linkTo(other) });
  }

  #hasConverged(): boolean {
    const [near, far] = [this.#near, this.#far].map(
      ({ caller }) => new Set(listAll(caller, LINKED.name).keys()),
    );
    return near!.symmetricDifference(far!).size === 0;
  }
}

function linkTo({ caller: { cluster } }: LedgerClient): string {
  const origins = cluster.present.map((index) => originOf(cluster, index));
  return JSON.stringify({ links: [origins.join()], strict: true, merge: true });
}

/** The names of any two machines of different clusters, in both orders. */
function pairsOf(one: SimCluster, other: SimCluster): (readonly [string, string])[] {
  return one.names.flatMap((a) => other.names.flatMap((b) => [[a, b] as const, [b, a] as const]));
}
