/**
 * Finds hints that may hide a key from a listing. A sloppy quorum counts a hint in place of its target, so a majority
 * of the replicas has every acknowledged write only if no hint is waiting for any of them. A returning replica gets its
 * hints before it serves, but one that had a full disk serves throughout. A node that does not respond may hold such
 * hints if it can be a fallback node of the keys, as every member can that is not their replica.
 */
import { prefixSuccessor } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { isWithinGroup } from "../../../ring/partition.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { StatusReply } from "../../peers/peer-messages.ts";
import { isExpected } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "buckets" | "cluster" | "data" | "view">;

const QUESTIONS_IN_FLIGHT_MAX = 64;
const STATUS_TIMEOUT_MS = 1000;

/**
 * Throws `unavailable` while a hint that was stored up to `wallMs`, of any bucket, waits for a serving node, or while a
 * fallback node of the keys under `prefix` does not respond.
 */
export async function expectHintsDelivered(
  node: NodeParts,
  bucket: Bucket,
  prefix: Uint8Array,
  wallMs: number,
): Promise<void> {
  const { view } = node;
  const members = [view.self, ...view.others];
  const hasFallbackNodes = members.length > view.effectiveN(view.copiesOf(bucket));
  if (!bucket.kind.mergesVersions || !hasFallbackNodes) return;
  let target: NodeId | undefined;
  let silent: NodeId | undefined;
  await forEachConcurrently(QUESTIONS_IN_FLIGHT_MAX, members, async (holder) => {
    const hints = await hintsAt(node, holder);
    if (hints === undefined && isFallbackNode(node, holder, bucket, prefix)) silent ??= holder;
    for (const held of hints ?? [])
      if (held.count > 0 && held.oldestMs <= wallMs && node.view.isServing(held.target))
        target ??= held.target;
  });
  if (silent !== undefined)
    throw new HutchError(
      "unavailable",
      `Cannot be sure to list all keys: node "${view.nameOf(silent)}" does not respond, and may hold hints for ` +
        "them; start a new deletion when it is back or removed",
    );
  if (target === undefined) return;
  throw new HutchError(
    "unavailable",
    `Cannot be sure to list all keys: hints for node "${view.nameOf(target)}" are not delivered yet; ` +
      "start a new deletion when `hutch hints` shows none",
  );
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
async function hintsAt(node: NodeParts, holder: NodeId): Promise<StatusReply["hints"] | undefined> {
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
