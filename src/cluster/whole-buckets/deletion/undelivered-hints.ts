/**
 * Finds hints that may hide a key from a listing. A sloppy quorum counts a hint in place of its target, so a majority
 * of the replicas has every acknowledged write only if no hint is waiting for any of them. A returning replica gets its
 * hints before it serves, but one that had a full disk serves throughout. The hints on a node that does not respond
 * stay unnoticed.
 */
import { HutchError } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Bucket } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import type { StatusReply } from "../../peers/peer-messages.ts";
import { isExpected } from "../../peers/topics.ts";

type NodeParts = NodeWith<"id" | "cluster" | "data" | "view">;

const QUESTIONS_IN_FLIGHT_MAX = 64;
const STATUS_TIMEOUT_MS = 1000;

/** Throws `unavailable` while a hint that was stored up to `wallMs`, of any bucket, waits for a serving node. */
export async function expectHintsDelivered(
  node: NodeParts,
  bucket: Bucket,
  wallMs: number,
): Promise<void> {
  const { view } = node;
  const members = [view.self, ...view.others];
  const hasFallbackNodes = members.length > view.effectiveN(view.copiesOf(bucket));
  if (!bucket.kind.mergesVersions || !hasFallbackNodes) return;
  let target: NodeId | undefined;
  await forEachConcurrently(QUESTIONS_IN_FLIGHT_MAX, members, async (holder) => {
    for (const held of await hintsAt(node, holder))
      if (held.count > 0 && held.oldestMs <= wallMs && node.view.isServing(held.target))
        target ??= held.target;
  });
  if (target === undefined) return;
  throw new HutchError(
    "unavailable",
    `Cannot be sure to list all keys: hints for node "${view.nameOf(target)}" are not delivered yet; ` +
      "start a new deletion when `hutch hints` shows none",
  );
}

async function hintsAt(node: NodeParts, holder: NodeId): Promise<StatusReply["hints"]> {
  if (holder === node.id) return (await node.data.status()).hints;
  if (!node.view.isUp(holder)) return [];
  try {
    const reply = await node.cluster.relay.call(
      holder,
      { kind: "status" },
      STATUS_TIMEOUT_MS,
      "client",
    );
    return reply.kind === "status" ? reply.hints : [];
  } catch (thrown) {
    if (isExpected(thrown)) return [];
    throw thrown;
  }
}
