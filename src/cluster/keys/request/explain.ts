/** `GET ...?explain=1` reports the state of a key at each replica, and the hints that fallback nodes hold for it. */
import { CorruptionError, HutchError } from "../../../base/errors.ts";
import { EMPTY_BYTES, hex } from "../../../base/bytes.ts";
import { dotText } from "../../../causality/actor.ts";
import { hlcText } from "../../../causality/hlc.ts";
import { maxHlc } from "../../../causality/lww.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { stateDigest } from "../../../kernels/kernels.ts";
import type { ReplicaRole } from "../../../quorum/read-quorum.ts";
import type { ExplainAnswer, ExplainedReplica } from "../../../administration/reports.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Peers } from "../../peers/peer-messages.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { ReplicaSet } from "../../local/view/replica-set.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";

type NodeParts = NodeWith<"id" | "clock" | "peers" | "data" | "work" | "view">;

/** The timeout for the responses of the replicas. */
const EXPLAIN_MS = 1000;
/** The maximum number of fallback nodes that are asked. */
const FALLBACKS_MAX = 8;

/** The response of one node. */
export interface Heard {
  /** The node's record; `undefined` for none. */
  readonly value?: Uint8Array | undefined;
  /** `unreadable`: the node has responded, but its record of the key cannot be read. */
  readonly trouble?: "silent" | "unreadable";
}

/** The `stateHash` of an unreadable record. It equals no other, not even another unreadable one. */
const UNREADABLE = "unreadable";

export async function explainKey(node: NodeParts, place: KeyPlace): Promise<ExplainAnswer> {
  const { view, peers } = node;
  const set = new ReplicaSet(view, peers, place);
  const [owners, fallbacks] = await Promise.all([
    Promise.all(set.owners.map((id) => explainNode(node, place, id, "primary"))),
    Promise.all(set.fallbacks(FALLBACKS_MAX).map((id) => explainNode(node, place, id, "fallback"))),
  ]);
  return {
    partition: place.partition,
    owners,
    fallbacks: fallbacks.filter(({ dots }) => dots.length > 0),
    equal: owners.every(
      ({ reachable, stateHash }) =>
        reachable && stateHash !== UNREADABLE && stateHash === owners[0]!.stateHash,
    ),
  };
}

function explainNode(
  local: NodeParts,
  place: KeyPlace,
  node: NodeId,
  role: ReplicaRole,
): Promise<ExplainedReplica> {
  const isHere = node === local.id;
  return explainHeard(local, node, role, () =>
    isHere ? hearSelf(local, place, role) : hearPeer(local.peers, place, node),
  );
}

export async function explainHeard(
  { view, clock }: NodeParts,
  node: NodeId,
  role: ReplicaRole,
  hear: () => Promise<Heard>,
): Promise<ExplainedReplica> {
  const startMs = clock.monoMs();
  const heard = await hear();
  const latencyMs = Math.round((clock.monoMs() - startMs) * 1000) / 1000;
  const [name, state, reachable] = [
    view.nameOf(node),
    stateOf(view, node),
    heard.trouble !== "silent",
  ];
  return { node: name, role, state, reachable, ...contentOf(heard), latencyMs };
}

function contentOf({
  value,
  trouble,
}: Heard): Pick<ExplainedReplica, "dots" | "hlc" | "stateHash"> {
  const nothing = { dots: [], hlc: "", stateHash: trouble === "unreadable" ? UNREADABLE : "" };
  if (value === undefined) return nothing;
  try {
    const record = decodeStored(value);
    return {
      dots: record.flatMap(({ actor, values }) => values.map((own) => dotText(actor, own.counter))),
      hlc: hlcText(maxHlc(record)),
      stateHash: hex(stateDigest(value)),
    };
  } catch (thrown) {
    if (!(thrown instanceof CorruptionError)) throw thrown;
    return { ...nothing, stateHash: UNREADABLE };
  }
}

async function hearSelf(node: NodeParts, place: KeyPlace, role: ReplicaRole): Promise<Heard> {
  try {
    await node.data.whenCached(place.internalKey, role === "fallback");
    const { value, durable } = node.data.readHere(place, role === "fallback");
    if (durable !== undefined) await node.work.inTime(durable, EXPLAIN_MS);
    return { value };
  } catch (thrown) {
    if (thrown instanceof CorruptionError) return { trouble: "unreadable" };
    if (!(thrown instanceof HutchError)) throw thrown;
    return { trouble: "silent" };
  }
}

export async function hearPeer(
  peers: Peers,
  { internalKey }: KeyPlace,
  node: NodeId,
): Promise<Heard> {
  const message = { kind: "read", internalKey, knownDigest: EMPTY_BYTES } as const;
  try {
    const reply = await peers.call(node, message, EXPLAIN_MS, "client");
    if (reply.kind !== "record" || reply.state === "same") return { trouble: "unreadable" };
    return reply.state === "present" ? { value: reply.record } : {};
  } catch {
    // A node that does not respond is reported as silent.
    return { trouble: "silent" };
  }
}

function stateOf(view: ClusterView, node: NodeId): string {
  const member = view.members.get(node);
  if (member === undefined) return "down";
  if (member.liveness === "down" || member.liveness === "suspect") return member.liveness;
  return member.record.phase === "serving" ? "up" : member.record.phase;
}
