/**
 * Finds a disk that was rolled back in place, by the horizon (docs/internals/decisions/tombstones.md). Such a disk
 * looks like one that was merely switched off, and other nodes can report its rollback only if the node has restarted
 * in between.
 *
 * Invariant: no round counts without every member that stays, so the horizon never passes the last time that a
 * member's disk knows. A node vouches for no old value between its start and the answer of this check.
 *
 * A starting node asks up to four members for their horizons until one answers, and rebuilds if one has passed its
 * disk. Such a disk may hold keys whose tombstones are collected.
 */
import { wallMsOfHlc } from "../../../causality/hlc.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { HorizonTimes } from "../../local/node/horizon.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { hear, survey } from "../../peers/topics.ts";
import { HORIZON_QUESTION, TELL_ANSWER } from "./horizon-messages.ts";

type NodeParts = NodeWith<"logger" | "peers" | "time" | "cluster" | "data" | "view" | "nowMs">;

/** Every member knows the horizon, so a few witnesses are enough. */
const WITNESSES_MAX = 4;
const CALL_TIMEOUT_MS = 1000;
const TELL = { topic: "horizon", body: HORIZON_QUESTION.encode({ kind: "tell" }) } as const;

/**
 * The liveness mark follows a wrong clock, and the clock's ceiling follows only writes and rounds, so the later counts.
 *
 * @param lastAliveMs `undefined` in a new directory
 */
export function notePresenceAtStart(node: NodeParts, lastAliveMs: number | undefined): void {
  const ceilingMs = wallMsOfHlc(node.data.replica.clock.last);
  node.time.horizon.notePresence(Math.max(lastAliveMs ?? node.nowMs(), ceilingMs));
  node.time.horizon.isDiskInDoubt = lastAliveMs !== undefined && node.view.others.length > 0;
}

/** Adopts the horizon of another member. If it has passed this disk, the node rebuilds. */
export function adoptHorizon(node: NodeParts, times: HorizonTimes): Promise<void> {
  const { logger } = node;
  const { horizon } = node.time;
  const { state } = node.data;
  if (node.view.isMember && horizon.hasPassedDisk(times)) {
    horizon.notePresence(times.writesMs);
    if (state.phase !== "rebuilding") {
      logger.error("rolled_back", { horizonMs: times.writesMs });
      state.lost("reported-rollback");
    }
  }
  return horizon.learn(times);
}

/** Tries to end the doubt about the disk. It waits neither for hints nor for a right wall clock. */
export async function checkDisk(node: NodeParts): Promise<void> {
  const { peers, view } = node;
  const { horizon, trusted } = node.time;
  const isRecent = trusted.isVerified && !horizon.mayHavePassedDisk;
  if (isRecent || view.others.length === 0) horizon.isDiskInDoubt = false;
  else
    await askForHorizon(
      node,
      view.following.filter((member) => peers.isReachable(member)),
    );
}

/**
 * Asks some of the members for their horizons, if this disk is old enough for one to have passed it. Returns false if
 * that has to be repeated.
 */
export async function askForHorizon(node: NodeParts, members: Iterable<NodeId>): Promise<boolean> {
  const { peers } = node;
  const { horizon } = node.time;
  if (!horizon.mayHavePassedDisk && !horizon.isDiskInDoubt) return true;
  const witnesses = [...members].filter((member) => node.view.isUp(member)).slice(0, WITNESSES_MAX);
  const told = await survey(witnesses, (member) =>
    hear(peers, member, TELL, TELL_ANSWER, CALL_TIMEOUT_MS, "replica"),
  );
  // A full disk must not keep the node from serving, and the horizon is true without its entry.
  await Promise.allSettled([...told.values()].map((times) => adoptHorizon(node, times)));
  // A horizon in the future proves nothing, because the local clock may be the wrong one.
  if (told.size > 0 && told.values().every(({ writesMs }) => writesMs <= node.nowMs()))
    horizon.isDiskInDoubt = false;
  return told.size > 0 || witnesses.length === 0;
}
