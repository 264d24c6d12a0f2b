/**
 * Builds datagrams. After its own purpose, each datagram carries the following, in this order and as far as they fit:
 *
 *   an accusation against the receiver    so that it can refute it
 *   this node's record, if it is due
 *   the hash of its layout state          in a large cluster
 *   updates                               `broadcast-queue.ts`
 *   heartbeats                            the newest, which the receiver is least likely to have, and a random sample,
 *                                         so that none starves
 */
import type { Effects } from "./effects.ts";
import type { MemberStates } from "./member-states.ts";
import { generationOf, type NodeId, SMALL_CLUSTER_MAX } from "./member.ts";
import type { Entry } from "./member-table.ts";
import { type Heartbeat, HEARTBEATS_MAX, type MessageKind, MessageWriter } from "./message.ts";
import { encodeUpdate, LAYOUT_HASH_BYTES } from "./update.ts";

/** The number of heartbeats that are chosen by recency, when not all fit into a datagram. */
const NEWEST_MAX = HEARTBEATS_MAX / 2;
const NO_HEARTBEATS: readonly Heartbeat[] = [];

export interface Letter {
  readonly kind: MessageKind;
  /** `host:port`. */
  readonly to: string;
  readonly target: NodeId;
  readonly sequence: number;
  /** The receiver, if it is a member. Other nodes get at most this node's record. */
  readonly receiver: Entry | undefined;
  readonly isReached?: boolean;
}

export class MessageBuilder {
  readonly #states: MemberStates;
  readonly #writer: MessageWriter;
  #layout: { readonly hash: number; readonly update: Uint8Array } | undefined;
  /** Counts the intervals since the start. Other nodes recognise a live process by its advance. */
  heartbeat = 0;

  constructor(states: MemberStates, clusterId: Uint8Array) {
    this.#states = states;
    this.#writer = new MessageWriter(clusterId);
  }

  send(letter: Letter, effects: Effects): void {
    const { receiver } = letter;
    this.#begin(letter);
    if (receiver !== undefined) this.#addNews(receiver, effects);
    else if (effects.owesRecord) this.#writer.addUpdate(this.#states.ownUpdate);
    const heartbeats = receiver === undefined ? NO_HEARTBEATS : this.#heartbeatsFor(receiver);
    effects.datagrams.push({ to: letter.to, bytes: this.#writer.finish(heartbeats) });
  }

  sendTo(
    receiver: Entry,
    kind: MessageKind,
    effects: Effects,
    sequence = 0,
    to = receiver.record.peerAddress,
  ): void {
    this.send({ kind, to, target: receiver.id, sequence, receiver }, effects);
  }

  /** Pings a suspect for its record. It is probably dead, so the datagram uses up no update. */
  sendLastCall(receiver: Entry, effects: Effects): void {
    const to = receiver.record.peerAddress;
    this.#begin({ kind: "ping", to, target: receiver.id, sequence: 0, receiver }, true);
    const accusation = this.#states.accusationOf(receiver);
    if (accusation !== undefined) this.#writer.addUpdate(accusation);
    this.#writer.addUpdate(this.#states.ownUpdate);
    if (this.#states.nodeCount > SMALL_CLUSTER_MAX) this.#writer.addUpdate(this.#layoutUpdate());
    effects.datagrams.push({ to, bytes: this.#writer.finish(NO_HEARTBEATS) });
  }

  /** Tells an earlier generation of a member that it is superseded. It gets only the record of its successor. */
  sendSuccessor(to: string, successor: Entry, effects: Effects): void {
    const { id, record } = successor;
    this.#begin({ kind: "news", to, target: id, sequence: 0, receiver: undefined });
    this.#writer.addUpdate(encodeUpdate({ kind: "record", record }));
    effects.datagrams.push({ to, bytes: this.#writer.finish(NO_HEARTBEATS) });
  }

  #begin(
    { kind, target, sequence, receiver, isReached = false }: Letter,
    wantsRecord = receiver?.isBehind ?? false,
  ): void {
    const { self, table } = this.#states;
    const { id: sender, incarnation, version } = self;
    const cannotCall = receiver?.isUncallable ?? false;
    const head = { kind, wantsRecord, isReached, cannotCall, sender, target, sequence };
    const { heartbeat } = this;
    this.#writer.begin({ ...head, incarnation, version, heartbeat, digest: table.digest });
  }

  #addNews(receiver: Entry, effects: Effects): void {
    const states = this.#states;
    const writer = this.#writer;
    const accusation = states.accusationOf(receiver);
    if (accusation !== undefined) writer.addUpdate(accusation);
    const owes = effects.owesRecord || effects.hasOwnNews || receiver.liveness !== "alive";
    if (owes) writer.addUpdate(states.ownUpdate);
    if (states.nodeCount > SMALL_CLUSTER_MAX) writer.addUpdate(this.#layoutUpdate());
    states.queue.take(writer.updateBytesLeft, states.nodeCount, (update) =>
      writer.addUpdate(update),
    );
  }

  #layoutUpdate(): Uint8Array {
    const hash = this.#states.layout.layoutHash;
    if (this.#layout?.hash !== hash)
      this.#layout = {
        hash,
        update: encodeUpdate({ kind: "layout", length: LAYOUT_HASH_BYTES, hash }),
      };
    return this.#layout.update;
  }

  #heartbeatsFor(receiver: Entry): Heartbeat[] {
    const { table } = this.#states;
    const hasRoomForAll = table.size <= HEARTBEATS_MAX;
    const picked = new Set<Entry>();
    const newestMax = hasRoomForAll ? HEARTBEATS_MAX : NEWEST_MAX;
    let entry = table.newest;
    for (; entry !== undefined && picked.size < newestMax; entry = entry.older)
      if (entry !== receiver) picked.add(entry);
    if (!hasRoomForAll)
      for (const other of table.schedule.sample(HEARTBEATS_MAX - picked.size, isTalkedOf))
        if (other !== receiver) picked.add(other);
    return Array.from(picked, ({ id, incarnation, heartbeat }) => ({
      id,
      generation: generationOf(incarnation),
      heartbeat,
    }));
  }
}

function isTalkedOf({ heartbeat, liveness }: Entry): boolean {
  return heartbeat >= 0 && liveness !== "down";
}
