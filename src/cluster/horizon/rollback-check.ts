/**
 * Finds a disk that was rolled back in place, by the horizon (docs/decisions/horizon.md). Such a disk looks like one
 * that was merely switched off, and other nodes can report its rollback only if the node has restarted in between.
 *
 * Invariant: no round ends without every member, so the horizon never passes the last time that a member's disk knows.
 */
import { wallMsOfHlc } from "../../causality/hlc.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { HorizonTimes } from "../node/horizon.ts";
import type { LocalNode } from "../node/local-node.ts";
import { HORIZON_VERSION } from "../peers/peer-protocol.ts";
import { hear, survey } from "../peers/topics.ts";
import { HORIZON_QUESTION, TELL_ANSWER } from "./horizon-messages.ts";

/** Every member knows the horizon, so a few witnesses are enough. */
const WITNESSES_MAX = 4;
const CALL_TIMEOUT_MS = 1000;
const TELL = { topic: "horizon", body: HORIZON_QUESTION.encode({ kind: "tell" }) } as const;

/**
 * The liveness mark follows a wrong clock, and the clock's ceiling follows only writes and rounds, so the later counts.
 *
 * @param lastAliveMs `undefined` in a new directory
 */
export function notePresenceAtStart(node: LocalNode, lastAliveMs: number | undefined): void {
  const ceilingMs = wallMsOfHlc(node.replica.clock.last);
  node.horizon.notePresence(Math.max(lastAliveMs ?? node.nowMs(), ceilingMs));
}

/** Adopts the horizon of another member. If it has passed this disk, the node rebuilds. */
export function adoptHorizon(node: LocalNode, times: HorizonTimes): Promise<void> {
  const { horizon, logger, state } = node;
  if (node.view.isMember && horizon.hasPassedDisk(times)) {
    horizon.notePresence(times.writesMs);
    if (state.phase !== "rebuilding") {
      logger.error("rolled_back", { horizonMs: times.writesMs });
      state.lost("reported-rollback");
    }
  }
  return horizon.learn(times);
}

/**
 * Asks some of the members for their horizons, if this disk is old enough for one to have passed it. Returns false if
 * that has to be repeated.
 */
export async function askForHorizon(node: LocalNode, members: Iterable<NodeId>): Promise<boolean> {
  const { horizon, peers, versions } = node;
  if (!horizon.mayHavePassedDisk) return true;
  const witnesses = [...members]
    .filter((member) => (versions.of(member) ?? 0) >= HORIZON_VERSION && node.view.isUp(member))
    .slice(0, WITNESSES_MAX);
  const told = await survey(witnesses, (member) =>
    hear(peers, member, TELL, TELL_ANSWER, CALL_TIMEOUT_MS, "replica"),
  );
  // A full disk must not keep the node from serving, and the horizon is true without its entry.
  await Promise.allSettled([...told.values()].map((times) => adoptHorizon(node, times)));
  return told.size > 0 || witnesses.length === 0;
}
