/**
 * The way of a request to the leader of its key.
 *
 * A replica that has promised its term to another reachable node forwards a request there, once. A write that a node
 * may have accepted goes to no other node, unless a retry of it would be recognised.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import { isKindChanging } from "../../local/buckets/bucket-fences.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { isHealing, isRefusal } from "../../local/replica/replica-rules.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { timeoutForReading } from "../../peers/transfer-time.ts";
import type { PendingWrite } from "../request/pending-write.ts";
import { CANDIDATES_MAX } from "../request/write-route.ts";
import type { StrongCopy } from "./strong-copy.ts";

/** A grace period after the deadline, because a late error is more informative than a timeout. */
export const LAST_WORD_MS = 100;

/** The sender of a request: a client, a node that a client has asked, or a node that wants this one to lead. */
export type RequestSource = "client" | "node" | "owner";

/** The nodes that may lead the key, in the order in which they are asked. */
export function leadersOf(copies: StrongCopy, place: KeyPlace, source: RequestSource): NodeId[] {
  const { id, cluster } = copies.node;
  const promised = source === "owner" ? undefined : copies.leaderElsewhere(place);
  const others =
    source === "client" ? cluster.health.coordinators(cluster.replicaSets.of(place)) : [id];
  if (promised === undefined || promised === others[0]) return others;
  return [promised, ...others.filter((other) => other !== promised)];
}

/** True if the next candidate has to lead. After a silent one, it would only wait for the same leader again. */
export function mustLead(source: RequestSource, isInDoubt: boolean): boolean {
  return source !== "client" || isInDoubt;
}

/** A node that loses packets asks nobody after a silent candidate, because the next one would become its rival. */
export function mayReplace({ node }: StrongCopy, place: KeyPlace, silent: NodeId): boolean {
  return !node.cluster.health.isOwnFault(node.cluster.replicaSets.of(place), silent);
}

/** A leader learns of a change of kind in a moment. Replacing it for that would make two nodes compete for the term. */
export function isLeftToOthers(thrown: unknown): thrown is HutchError {
  return isRefusal(thrown) && !isKindChanging(thrown);
}

/** For a read, which may always be repeated. Returns the response of the first candidate that decides on the key. */
export async function askLeaders<Response>(
  copies: StrongCopy,
  place: KeyPlace,
  source: RequestSource,
  deadlineMonoMs: number,
  ask: (leader: NodeId, timeoutMs: number, mustLead: boolean) => Promise<Response>,
): Promise<Response> {
  const { clock, config, cluster } = copies.node;
  const attemptMs = timeoutForReading(config.replicaTimeoutMs, place.bucket.properties);
  const leaders = leadersOf(copies, place, source).slice(0, CANDIDATES_MAX);
  let refusal: HutchError | undefined;
  let wasSilent = false;
  for (const leader of leaders) {
    const leftMs = deadlineMonoMs - clock.monoMs();
    if (leftMs <= 0) break;
    const isLast = leader === leaders.at(-1) || !mayReplace(copies, place, leader);
    try {
      const timeoutMs = isLast ? leftMs : Math.min(leftMs, attemptMs);
      return await ask(leader, timeoutMs, mustLead(source, wasSilent));
    } catch (thrown) {
      if (thrown instanceof PeerError) {
        if (!mayReplace(copies, place, leader)) break;
        wasSilent ||= thrown.outcome === "unknown";
      } else if (thrown instanceof HutchError && thrown.code === "write-indeterminate")
        wasSilent = true;
      else if (!isLeftToOthers(thrown)) throw thrown;
      else if (!isHealing(thrown, cluster.replicaSets.of(place).owners.length)) refusal = thrown;
    }
  }
  throw refusal ?? noLeader();
}

/**
 * No deadline runs while the machine is suspended. Another attempt of the write may have been applied meanwhile, and so
 * long ago that no replica would recognise this one.
 */
export function isOverdue(clock: Clock, { request, mintByWallMs }: PendingWrite): boolean {
  return request.idempotencyKey !== "" && clock.wallMs() > mintByWallMs + LAST_WORD_MS;
}

export function notDecidedInTime(): HutchError {
  return new HutchError(
    "write-indeterminate",
    "The leader of the key accepted the request and has not responded in time",
  );
}

export function noLeader(): HutchError {
  return new HutchError("unavailable", "Cannot decide on the key: none of its replicas is serving");
}
