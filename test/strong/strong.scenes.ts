/** Clients of a strong bucket (`strong-clients.ts`) in a simulated cluster in which everything goes wrong, and whose ring changes. */
import { Prng } from "../../src/base/prng.ts";
import { Changes } from "../../src/simulator/changes.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import { type DrawOptions, drawPlan } from "../../src/simulator/draw-plan.ts";
import { Nemesis } from "../../src/simulator/nemesis.ts";
import type { Fault, Plan } from "../../src/simulator/plan.ts";
import { StrongClients } from "../../src/simulator/features/strong-clients.ts";
import { partitionsIn } from "../../src/simulator/features/strong-keys.ts";
import { TrustedCopies } from "../../src/simulator/features/trusted-copies.ts";
import type { Scenes } from "../planted/scenes.ts";

const CLIENTS_END_MS_MAX = 30_000;
const SETTLED_MS_MAX = 120_000;
const SLOW_LEADER_MS = 14_000;
const LAST_CALLS_MS_MAX = 600_000;
/** Disks that go back to an earlier state may take promises of a majority with them. */
const CHANGES: DrawOptions["changes"] = ["join", "leave", "reweigh", "replace"];

export type StrongFigures = StrongClients["figures"];

/** What is wrong, "" for nothing. @param tell hears how many calls there were */
export function runStrong(
  seed: number | string,
  tell: (figures: StrongFigures) => void = () => undefined,
  commandShare = 0,
): string {
  return runStrongPlan(seed, planOf(seed), commandShare, (figures) => tell(figures));
}

function planOf(seed: number | string): Plan {
  const isChanging = new Prng(`strong/${seed}`).chance(0.5);
  return drawPlan(`strong/${seed}`, {
    changes: isChanging ? CHANGES : [],
    knobs: { partitions: "16", gcDelayMs: isChanging ? "12s" : "1d" },
    clients: 0,
    counters: 0,
  });
}

function runStrongPlan(
  seed: number | string,
  plan: Plan,
  commandShare: number,
  tell: (figures: StrongFigures, asides: number, trustedCount: number) => void,
  isCrowded = false,
): string {
  const { nodes, racks, knobs: flags } = plan;
  const cluster = new SimCluster(`strong/${seed}`, { nodes, racks, flags }).form();
  const { world } = cluster;
  const nemesis = new Nemesis(cluster, plan);
  const { troubles } = nemesis;
  const changes = new Changes(cluster, troubles);
  const clients = new StrongClients(cluster, `${seed}`, changes.leaving);
  clients.commandShare = commandShare;
  if (isCrowded) clients.crowd(partitionsIn(cluster));
  const trusted = new TrustedCopies(cluster);
  const missing = world.runUntil(clients.prepare());
  if (missing !== "") return missing;
  nemesis.schedule(plan.faults);
  let asides = 0;
  const { onHappening } = cluster;
  cluster.onHappening = (happening) => {
    if (happening.event === "log standing_aside") asides++;
    onHappening?.(happening);
  };
  const running = clients.run(cluster.nowMs + plan.durationMs);
  const changed = changes.run(plan.changes);
  world.run(plan.durationMs);
  changes.end();
  nemesis.end();
  world.runUntil(running, CLIENTS_END_MS_MAX);
  cluster.heal();
  world.runUntil(changed, SETTLED_MS_MAX);
  troubles.bringAllBack();
  cluster.quiesce();
  const wrong = world.runUntil(clients.end(), LAST_CALLS_MS_MAX);
  tell(clients.figures, asides, trusted.checkedCount);
  return wrong || clients.judge() || (trusted.violations()[0]?.message ?? "");
}

/** As `runStrongCommands`, with many keys in one partition. @param tell hears how often a leader has trusted its copy */
export function runStrongCrowded(seed: number, tell = (_trustedCount) => {}): string {
  return runStrongPlan(seed, planOf(seed), 0.4, (_figures, _asides, count) => tell(count), true);
}

/**
 * One of three nodes stutters until it stands aside, so that the keys that it leads change their leader under load.
 * In the second half of the run a link is cut and nodes crash, while the lease lasts.
 */
export function runStrongBesideSlowLeader(seed: number): string {
  const options = { nodes: 3, changes: [], clients: 0, counters: 0, durationMs: SLOW_LEADER_MS };
  const plan = drawPlan(`strong/${seed}`, {
    ...options,
    faults: ["cut link", "crash"],
    knobs: { partitions: "16" },
  });
  const later = plan.faults.flatMap((fault) =>
    "atMs" in fault.when
      ? [{ ...fault, when: { atMs: (SLOW_LEADER_MS + fault.when.atMs) / 2 } }]
      : [],
  );
  const stutter: Fault = {
    ...{ kind: "stutter", when: { atMs: 500 }, forMs: SLOW_LEADER_MS, delayMs: 300 },
    ...{ nodes: [seed % 3], chance: "" },
  };
  let asides = 0;
  const faults = [stutter, ...later];
  const wrong = runStrongPlan(seed, { ...plan, faults }, 0.4, (_, count) => void (asides = count));
  return wrong || (asides === 0 ? "no node stood aside: the run proves nothing" : "");
}

/** The same as `runStrong`, where Redis commands and REST requests share the keys. */
export const runStrongCommands = (seed: number): string => runStrong(seed, undefined, 0.4);

export const NAMED_SCENES: Scenes = {
  strong: (seed) => runStrong(seed),
  "strong keys of one partition": (seed) => runStrongCrowded(seed),
};
