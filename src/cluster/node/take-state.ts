/** A state from another node on its way into this node's copy of the key. */
import { readSent } from "../../base/byte-reader.ts";
import { type Record, decodeRecord } from "../../causality/record.ts";
import type { NodeId } from "../../gossip/member.ts";
import type { MergeMessage, PeerReply } from "../peers/peer-messages.ts";
import { notOwner } from "../replica/replica-rules.ts";
import type { Store } from "../../storage/store.ts";
import type { LocalNode } from "./local-node.ts";

/** A write that was told to wait asks again this often before it goes on; each wait is short or ends with a flush. */
const ADMISSION_WAITS_MAX = 3;

const ON_DISK: PeerReply = { kind: "stored", isDurable: true };
const ACCEPTED: PeerReply = { kind: "stored", isDurable: false };
const onDisk = (): PeerReply => ON_DISK;
const accepted = (): PeerReply => ACCEPTED;

/**
 * Answers as a peer does; throws where it does not take the state.
 *
 * @param from the sender; this node itself, where it delivers a hint to its own copy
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
  // Meanwhile properties of the bucket may change, and the owners of the key.
  return waiting === undefined
    ? merge(node, message, from)
    : waiting.then(() => merge(node, message, from));
}

/** No `await` stands between here and the merge. */
function merge(
  node: LocalNode,
  { internalKey, record, purpose, isConditional, side }: MergeMessage,
  from: NodeId,
): PeerReply | Promise<PeerReply> {
  const place = node.locate(internalKey);
  if (!node.isOwner(place)) throw notOwner(node.view, place);
  const incoming = recordIn(record);
  const source = { node: from, purpose, ownedSince: 0 };
  // What comes from another cluster is older than deletions of this one that it has nothing to do with.
  const isVerified = purpose === "link";
  const options = { encoded: record, isConditional, side, isFromPeer: true, isVerified, source };
  const durable = node.replica.merge(place, incoming, options);
  const reply = node.config.isDurable ? onDisk : accepted;
  return durable === undefined ? reply() : durable.then(reply);
}

/** Back-pressure of our own storage; `undefined` where there is none. Throws `overloaded` and `disk-full`. */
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

/** Throws `bad-request` for what is no state. */
export function recordIn(record: Uint8Array): Record {
  return readSent(() => decodeRecord(record), "Cannot read the state: ");
}
