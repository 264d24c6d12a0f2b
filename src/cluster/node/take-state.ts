/** Merges a state from another node into the local replica of the key. */
import { readSent } from "../../base/byte-reader.ts";
import { type Record, decodeRecord } from "../../causality/record.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { MergeMessage, PeerReply } from "../peers/peer-messages.ts";
import { notOwner } from "../replica/replica-rules.ts";
import type { Store } from "../../storage/store.ts";
import type { LocalNode } from "./local-node.ts";

/** The maximum number of back-pressure waits of a write. Each wait is short, or ends with a flush. */
const ADMISSION_WAITS_MAX = 3;

const ON_DISK: PeerReply = { kind: "stored", isDurable: true };
const ACCEPTED: PeerReply = { kind: "stored", isDurable: false };
const onDisk = (): PeerReply => ON_DISK;
const accepted = (): PeerReply => ACCEPTED;

/**
 * Returns the reply of a peer, and throws if it rejects the state.
 *
 * @param from the sender, which is this node itself when it delivers a hint to its own replica
 */
export function takeState(
  node: LocalNode,
  message: MergeMessage,
  from: NodeId,
): PeerReply | Promise<PeerReply> {
  if (message.purpose === "write") node.foreground.operations++;
  const { store } = node;
  const waiting =
    store.whenCached(message.internalKey)?.then(() => admitted(store)) ?? admitted(store);
  // The bucket's properties and the key's replicas may change during the wait.
  return waiting === undefined
    ? merge(node, message, from)
    : waiting.then(() => merge(node, message, from));
}

/** There is no `await` between this point and the merge. */
function merge(
  node: LocalNode,
  { internalKey, record, purpose, isConditional, side }: MergeMessage,
  from: NodeId,
): PeerReply | Promise<PeerReply> {
  const place = node.locate(internalKey);
  if (!node.isOwner(place)) throw notOwner(node.view, place);
  const incoming = recordIn(record);
  const source = { node: from, purpose, ownedSince: 0 };
  // A state from a linked cluster may be older than unrelated local tombstones, so the floor does not apply.
  const isVerified = purpose === "link";
  const options = { encoded: record, isConditional, side, isFromPeer: true, isVerified, source };
  const durable = node.replica.merge(place, incoming, options);
  const reply = node.config.isDurable ? onDisk : accepted;
  return durable === undefined ? reply() : durable.then(reply);
}

/** The back-pressure of the local storage; `undefined` if there is none. Throws `overloaded` and `disk-full`. */
export function admitted(
  store: Store,
  purpose: "put" | "delete" = "put",
): Promise<void> | undefined {
  const pause = store.admit(purpose);
  return pause === undefined ? undefined : untilAdmitted(store, purpose, pause);
}

async function untilAdmitted(
  store: Store,
  purpose: "put" | "delete",
  firstPause: Promise<void>,
): Promise<void> {
  let pause: Promise<void> | undefined = firstPause;
  for (let waits = 0; waits < ADMISSION_WAITS_MAX && pause !== undefined; waits++) {
    await pause;
    pause = store.admit(purpose);
  }
}

/** Throws `bad-request` for a malformed state. */
export function recordIn(record: Uint8Array): Record {
  return readSent(() => decodeRecord(record), "Cannot read the state: ");
}
