/**
 * For each workload of `hutch sim`, two planted bugs that lose data or give a wrong answer. Most were written for a
 * scene, and the workload has to find them without it: `bun run planted --features`.
 */
import type { FeatureName } from "../../src/simulator/plan.ts";
import type { PlantedBug } from "./bugs.ts";
import { bugOf } from "./planted-source.ts";

export const FEATURE_SEEDS_MAX = 40;

const NAMES = {
  keys: ["delete-ignores-context", "empty-handover"],
  crdts: ["context-ignored", "members-in-order-of-memory"],
  strong: ["absent-context-overwrites", "token-changes"],
  large: ["chunk-buffer-reused-early", "sweep-at-once"],
  expiry: ["touch-is-a-write", "expiry-keeps-its-etag"],
  watches: ["joins-narrow-poll", "delivery-hides-change"],
  deletions: ["deletion-takes-later-writes", "paged-delete-takes-later-writes"],
  caches: ["cached-after-expiry", "load-outlives-a-write"],
  backups: ["point-hides-touches", "point-after-collection"],
  links: ["link-checks-nothing", "links-not-asked"],
  late: ["late-write-runs", "second-offer-unchecked"],
} satisfies Record<FeatureName, readonly [string, string]>;

export const FEATURE_BUGS: readonly PlantedBug[] = Object.entries(NAMES).flatMap(
  ([feature, names]) =>
    names.map((name) => {
      const { what, edits } = bugOf(name);
      return { name, what, edits, foundBy: `feature ${feature}` };
    }),
);
