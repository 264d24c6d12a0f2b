/**
 * Warns of a seed that belongs to another cluster. A node that has a cluster never joins another, so it would otherwise
 * ignore that seed in silence. A cluster of one also warns of a seed that refuses it, which may hide the same mistake.
 *
 * Each node looks at its start. A cluster of one keeps looking until it has warned, because its seeds may start later.
 */
import { JOIN_WITH_KEYS, type KnockOutcome } from "../../administration/knocks.ts";
import type { Node } from "../../node.ts";
import type { Logger } from "../../ports/logger.ts";
import { asCalled, print, styled } from "../console/terminal.ts";

/** Longer than a knock takes. */
const WAIT_MS = 3000;
/** The pause between two looks, which doubles each time. */
const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 60_000;

const REFUSALS: readonly KnockOutcome[] = [
  "other-name",
  "other-key",
  "other-tls",
  "other-port",
  "hangs-up",
];

/** @param ready resolves when the start has printed its lines */
export async function warnOfForeignSeeds(
  node: Node,
  logger: Logger,
  ready: Promise<void>,
): Promise<void> {
  const { cluster } = node.inside;
  const { addresses } = cluster.membership;
  let hasWarnedOfRefusal = false;
  for (let pauseMs = PAUSE_MS_MIN; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
    await addresses.refresh(WAIT_MS);
    const ofSeeds = addresses
      .results()
      .filter(({ member, outcome }) => !member && outcome !== "this-node");
    const foreign = ofSeeds.filter(({ outcome }) => outcome === "other-cluster");
    if (foreign.length > 0) {
      const seeds = foreign.map(({ address }) => address).join(", ");
      const want = `Remove a wrong seed from seeds, or correct a copied advertise. ${JOIN_WITH_KEYS}`;
      logger.warn("seed_of_another_cluster", { seeds, want });
      await ready;
      return print(
        `${styled("yellow", "warning")}: another cluster than this node's responds at the seeds ${seeds}; ` +
          asCalled("`hutch doctor` says how to join it"),
      );
    }
    if (ofSeeds.length === 0 || cluster.view.others.length > 0) return;
    const refusing = ofSeeds.filter(({ outcome }) => REFUSALS.includes(outcome));
    if (refusing.length > 0 && !hasWarnedOfRefusal) {
      hasWarnedOfRefusal = true;
      const seeds = refusing.map(({ address }) => address).join(", ");
      logger.warn("seed_refuses", { seeds, want: "see `hutch doctor`" });
      await ready;
      print(
        `${styled("yellow", "warning")}: this node is a cluster of one, and the seeds ${seeds} refuse it; ` +
          asCalled("`hutch doctor` says why"),
      );
    }
    await Bun.sleep(pauseMs);
  }
}
