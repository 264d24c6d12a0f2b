/**
 * Draws a plan of `draw-plan.ts` in a cluster of another shape and with second events.
 *
 * All of this comes from a random stream of its own, so a seed of `drawPlan` keeps its meaning. The options of the
 * caller always hold.
 */
import { Prng } from "../base/prng.ts";
import { type DrawOptions, drawOtherCopies, drawPlan } from "./draw-plan.ts";
import {
  FIREWALL_RULES,
  type Fault,
  type FaultKind,
  type FaultyHost,
  type Plan,
  SECOND_EVENTS,
} from "./plan.ts";
import { DEFAULT_WORKLOAD, drawClient } from "./workload.ts";
import { SCANNED_BUCKET } from "./scanning.ts";

/** Many partitions cost real time, so they are rare. */
const PARTITION_COUNTS = ["16", "16", "16", "32", "64", "256"];
const KEY_CHANCE = 0.3;
/** The share of the runs with a fixed layout that have three hosts of two nodes. */
const SHARED_HOSTS_CHANCE = 0.3;
const LASTING_KINDS: readonly FaultKind[] = [
  "firewall",
  "isolate",
  "long outage",
  "long partition",
];
const SECOND_KINDS: readonly FaultKind[] = ["crash", "pause"];
const SECOND_CHANCE = 0.5;
/** A node notices a pause of more than a second. */
const SECOND_FOR_MS = 1200;

export function drawShapedPlan(seed: number | string, options: DrawOptions = {}): Plan {
  const prng = new Prng(`shape/${seed}`);
  const placed = drawHosts(prng.fork("hosts"), seed, options);
  const hasOwnClients = options.workload !== undefined || options.clients !== undefined;
  const plan = hasOwnClients ? placed : withOtherCopies(prng.fork("copies"), placed);
  const isAllowed = (kind: FaultKind): boolean => options.faults?.includes(kind) ?? true;
  const seconds = drawSecondFaults(prng.fork("second"), plan).filter(({ kind }) => isAllowed(kind));
  return {
    ...plan,
    knobs: { partitions: prng.fork("partitions").pick(PARTITION_COUNTS), ...plan.knobs },
    faults: [...plan.faults, ...seconds],
    ...(prng.fork("key").chance(KEY_CHANCE) && { hasKey: true }),
    ...(isAllowed("firewall") && { faultyHost: drawFaultyHost(prng.fork("faulty host"), plan) }),
  };
}

/** A layout change could leave two hosts, which have no majority against a wrong clock. */
function drawHosts(prng: Prng, seed: number | string, options: DrawOptions): Plan {
  const plan = drawPlan(seed, options);
  const isOpen = options.nodes === undefined && options.racks === undefined;
  if (!isOpen || plan.changes.length > 0 || !prng.chance(SHARED_HOSTS_CHANCE)) return plan;
  return { ...drawPlan(seed, { ...options, nodes: 6 }), nodesPerHost: 2 };
}

/**
 * Adds buckets with other replication factors, and a client for them. A run without faults gets none: it allows no
 * failure, and a write to all replicas may fail at the end of a layout change (docs/consistency.md).
 */
function withOtherCopies(prng: Prng, plan: Plan): Plan {
  const hasSome = plan.buckets.some(
    (own) => own.n !== undefined && !own.name.startsWith(SCANNED_BUCKET.name),
  );
  if (plan.faults.length === 0 || hasSome) return plan;
  const buckets = drawOtherCopies(
    prng,
    plan.nodes,
    plan.changes.map(({ kind }) => kind),
  );
  if (buckets.length === 0) return plan;
  const name = `c${plan.clients.length + 1}`;
  const client = drawClient(prng, name, { ...DEFAULT_WORKLOAD, buckets }, plan.durationMs);
  const steps = client.steps.map((step) => ({
    ...step,
    bucket: plan.buckets.length + step.bucket,
  }));
  return {
    ...plan,
    buckets: [...plan.buckets, ...buckets],
    clients: [...plan.clients, { ...client, steps }],
  };
}

/** In the second half of a lasting fault, another node crashes or pauses. */
function drawSecondFaults(prng: Prng, plan: Plan): Fault[] {
  return plan.faults.flatMap(({ kind, when, forMs, nodes: [first = 0], chance }): Fault[] => {
    const own = prng.fork(chance);
    if (!LASTING_KINDS.includes(kind) || !("atMs" in when) || !own.chance(SECOND_CHANCE)) return [];
    const atMs = when.atMs + own.between(forMs >> 1, forMs);
    const nodes = [(first + own.between(1, Math.max(1, plan.nodes - 1))) % plan.nodes];
    return [{ kind: own.pick(SECOND_KINDS), when: { atMs }, forMs: SECOND_FOR_MS, nodes, chance }];
  });
}

/** Most firewalls have a single rule, because a host that loses more is simply declared down. */
function drawFaultyHost(prng: Prng, { nodes }: Plan): FaultyHost {
  const some = FIREWALL_RULES.filter(() => prng.chance(0.5));
  const drops = prng.pick([[], some, ...FIREWALL_RULES.map((rule) => [rule])]);
  return { node: prng.below(nodes), drops, second: prng.pick(SECOND_EVENTS) };
}
