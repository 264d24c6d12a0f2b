/**
 * Reads the records of a key on which the sources of a scan disagree, with their tombstones. It repairs nothing, and
 * asks no fallback node.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { CorruptionError } from "../../../base/errors.ts";
import type { Bucket, KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { joinStates } from "../../local/replica/join-states.ts";
import { isExpected } from "../../peers/topics.ts";
import { SCAN_TIMEOUT_MS } from "./scan-answer.ts";

export interface Settlement {
  /** Empty if no replica has the key. */
  readonly record: Uint8Array;
  readonly hasQuorum: boolean;
}

/**
 * @param replicas in the order in which they are asked, until a quorum has responded
 * @param silent gets those that do not respond
 */
export async function fetchDisputed(
  node: LocalNode,
  place: KeyPlace,
  replicas: NodeId[],
  quorum: number,
  silent: Set<NodeId>,
): Promise<Settlement> {
  const records: Uint8Array[] = [];
  const read = async (replica: NodeId): Promise<void> => {
    try {
      const record = await (replica === node.id
        ? node.work.inTime(readHere(node, place), SCAN_TIMEOUT_MS)
        : readAt(node, replica, place));
      if (record !== undefined) records.push(record);
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
      if (!(thrown instanceof CorruptionError)) silent.add(replica);
    }
  };
  while (records.length < quorum && replicas.length > 0)
    await Promise.all(replicas.splice(0, quorum - records.length).map(read));
  const record = records.reduce((a, b) => joinRecords(place.bucket, a, b), EMPTY_BYTES);
  return { record, hasQuorum: records.length >= quorum };
}

/** Equal states have equal bytes, so replicas that agree, as nearly all do, are not decoded. */
export function joinRecords(bucket: Bucket, a: Uint8Array, b: Uint8Array): Uint8Array {
  if (a.length === 0) return b;
  return b.length === 0 || equalBytes(a, b) ? a : joinStates(bucket.properties.conflicts, a, b);
}

/** Both return `undefined` unless the node is a serving replica (proven absence). */
async function readHere(node: LocalNode, place: KeyPlace): Promise<Uint8Array | undefined> {
  await node.data.whenCached(place.internalKey, false);
  if (!node.view.isServing(node.id) || !node.cluster.isOwner(place)) return undefined;
  const { value = EMPTY_BYTES, durable } = node.data.readHere(place, false);
  await durable;
  return value;
}

async function readAt(
  node: LocalNode,
  replica: NodeId,
  { internalKey }: KeyPlace,
): Promise<Uint8Array | undefined> {
  const read = { kind: "read", internalKey, knownDigest: EMPTY_BYTES } as const;
  const reply = await node.cluster.relay.call(replica, read, SCAN_TIMEOUT_MS, "client");
  return reply.kind === "record" && reply.isServing ? reply.record : undefined;
}
