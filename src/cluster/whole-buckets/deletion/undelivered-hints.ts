/**
 * Finds hints that may hide a key from a listing. A sloppy quorum counts a hint in place of its target, so a majority
 * of the replicas has every acknowledged write only if no hint is waiting for any of them. A returning replica gets its
 * hints before it serves, but one that had a full disk serves throughout. A node that does not respond may hold such
 * hints if it can be a fallback node of the keys, as every member can that is not their replica.
 */
import { prefixSuccessor } from "../../../base/bytes.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { isWithinGroup } from "../../../ring/partition.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { StatusReply } from "../../peers/peer-messages.ts";
import { isExpected } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "buckets" | "cluster" | "data" | "view">;
type HeldHints = StatusReply["hints"];

const QUESTIONS_IN_FLIGHT_MAX = 64;
const STATUS_TIMEOUT_MS = 1000;

/** A member that may hold hints which hide a key. */
export interface HintHolder {
  readonly id: NodeId;
  /** The reason, and the remedy for a job that cannot wait. */
  readonly problem: string;
}

/**
 * The members with a hint, of any bucket, that was stored up to `wallMs` and waits for a serving node, and the fallback
 * nodes of the keys under `prefix` that do not respond. These come first.
 */
export async function hintHolders(
  node: NodeParts,
  bucket: Bucket,
  prefix: Uint8Array,
  wallMs: number,
): Promise<readonly HintHolder[]> {
  const { view } = node;
  const members = [view.self, ...view.others];
  const hasFallbackNodes = members.length > view.effectiveN(view.copiesOf(bucket));
  if (!bucket.kind.mergesVersions || !hasFallbackNodes) return [];
  const heard = await heldHints(node, members);
  const holders = members
    .filter((id) => !heard.has(id) && isFallbackNode(node, id, bucket, prefix))
    .map((id) => ({
      id,
      problem:
        `Cannot be sure to list all keys: node "${view.nameOf(id)}" does not respond, and may hold hints for ` +
        "them; start a new deletion when it is back or removed",
    }));
  for (const [id, hints] of heard) {
    const held = olderHints(hints, wallMs).find(({ target }) => node.view.isServing(target));
    if (held === undefined) continue;
    const problem =
      `Cannot be sure to list all keys: hints for node "${view.nameOf(held.target)}" are not delivered yet; ` +
      "start a new deletion when `hutch hints` shows none";
    holders.push({ id, problem });
  }
  return holders;
}

/** The hints of those members that respond. */
export async function heldHints(
  node: NodeParts,
  members: readonly NodeId[],
): Promise<ReadonlyMap<NodeId, HeldHints>> {
  const heard = new Map<NodeId, HeldHints>();
  await forEachConcurrently(QUESTIONS_IN_FLIGHT_MAX, members, async (holder) => {
    const hints = await hintsAt(node, holder);
    if (hints !== undefined) heard.set(holder, hints);
  });
  return heard;
}

export function olderHints(hints: HeldHints, wallMs: number): HeldHints {
  return hints.filter(({ count, oldestMs }) => count > 0 && oldestMs <= wallMs);
}

/** A removed member never delivers its hints. */
function isFallbackNode(
  { buckets, view }: NodeParts,
  member: NodeId,
  bucket: Bucket,
  prefix: Uint8Array,
): boolean {
  if (view.state.removed.has(member)) return false;
  const copies = view.copiesOf(bucket);
  const isOutside = (partition: number): boolean =>
    view.ownerSets(partition, copies).some((owners) => !owners.includes(member));
  if (isWithinGroup(bucket.prefix, prefix, prefixSuccessor(prefix)))
    return isOutside(buckets.placeOf(bucket, prefix).partition);
  for (let partition = 0; partition < view.layout.q; partition++)
    if (isOutside(partition)) return true;
  return false;
}

/** `undefined` if the holder does not respond. */
async function hintsAt(node: NodeParts, holder: NodeId): Promise<HeldHints | undefined> {
  if (holder === node.id) return (await node.data.status()).hints;
  if (!node.view.isUp(holder)) return undefined;
  try {
    const reply = await node.cluster.relay.call(
      holder,
      { kind: "status" },
      STATUS_TIMEOUT_MS,
      "client",
    );
    return reply.kind === "status" ? reply.hints : undefined;
  } catch (thrown) {
    if (isExpected(thrown)) return undefined;
    throw thrown;
  }
}
