/** One node that holds hints: a real store on a simulated disk, other nodes as maps of what they were given, a clock in the test's hand. */
import { settle } from "../../src/base/concurrency/waiter.ts";
import { LayoutState } from "../../src/ring/layout-state.ts";
import { ByteWriter } from "../../src/base/encoding/byte-writer.ts";
import { hex, utf8, utf8Text } from "../../src/base/bytes.ts";
import { Prng } from "../../src/base/prng.ts";
import { joinActor } from "../../src/causality/actor.ts";
import { NO_METADATA } from "../../src/causality/payload.ts";
import { type Record, decodeRecord, encodeRecord } from "../../src/causality/record.ts";
import { merge } from "../../src/causality/siblings.ts";
import { ClusterView } from "../../src/cluster/local/view/cluster-view.ts";
import type { ViewHolder } from "../../src/cluster/local/view/view-holder.ts";
import type { HintOptions, HintStore } from "../../src/cluster/local/hints/hint-store.ts";
import { HintedHandoff } from "../../src/cluster/repair/handoff/hinted-handoff.ts";
import type { LocalNode } from "../../src/cluster/local/node/local-node.ts";
import {
  type MergeMessage,
  type PeerReply,
  type PeerRequest,
  type Peers,
} from "../../src/cluster/peers/peer-messages.ts";
import type { Liveness, Member, NodeId } from "../../src/gossip/member.ts";
import type { Layout } from "../../src/ring/layout.ts";
import { SimDisk } from "../../src/simulated-world/disk.ts";
import { WriteBatch } from "../../src/storage/store.ts";
import { makeLocalNode } from "../harness/parts/local-node.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";
import { type OpenStore, SMALL_OPTIONS, openStore } from "../harness/parts/open-store.ts";
import { StillClock } from "../harness/fakes/still-clock.ts";

export const SELF = "00000000000000a1";
export const B = "00000000000000b2";
export const C = "00000000000000c3";
export const D = "00000000000000d4";
export const GENERATION = 65_536;
export const HOUR = 3_600_000;
export const DELAY_MS = 2000;
const STORED: PeerReply = { kind: "stored", isDurable: true };
const NAMES = [SELF, B, C, D];
const OPTIONS: HintOptions = { hintWindowMs: HOUR, hintTtlMs: 3 * HOUR, hintBytesMax: 2 ** 26 };

/** In partition 7, bucket `demo`. */
export function keyOf(name: string): Uint8Array {
  return new Uint8Array([0, 7, ...utf8(`demo\0${name}`)]);
}

/** The state after `node` has written `values` with counters from `counter` on. */
export function stateOf(value: string, counter = 1, node: NodeId = SELF): Uint8Array {
  const payload = {
    isTombstone: false,
    hlc: counter,
    expiresAtMs: 0,
    contentType: "",
    contentEncoding: "",
    meta: NO_METADATA,
    value: utf8(value),
  };
  const actor = joinActor(node, 1);
  return encoded([{ actor, counterMax: counter, values: [{ counter, payload }] }]);
}

export function encoded(record: Record): Uint8Array {
  const writer = new ByteWriter();
  encodeRecord(writer, record);
  return writer.finish();
}

/** The values of a state, sorted, in one line. */
export function textOf(record: Record | undefined): string {
  const values = (record ?? []).flatMap((entry) => entry.values);
  const texts = values.map(({ payload }) => utf8Text(payload.value)!);
  return texts.sort().join(" ");
}

/** Lets everything run that waits for nothing but its turn. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 10; turn++) await new Promise<void>((next) => setImmediate(next));
}

type Answer = (node: NodeId, message: MergeMessage) => Promise<PeerReply>;

/** The other nodes. */
export class OtherNodes implements Peers {
  readonly send: Peers["send"] = (node, request, timeoutMs, priority, waiter) =>
    settle(waiter, (this as Peers).call(node, request, timeoutMs, priority));
  readonly calls: { readonly node: NodeId; readonly message: MergeMessage }[] = [];
  inFlight = 0;
  inFlightMax = 0;
  /** What they do instead of storing. */
  answer: Answer | undefined;
  private readonly states = new Map<string, Record>();

  async call(node: NodeId, request: PeerRequest): Promise<PeerReply> {
    if (request.kind !== "merge") throw new Error("only merges are expected");
    this.calls.push({ node, message: request });
    this.inFlight++;
    this.inFlightMax = Math.max(this.inFlightMax, this.inFlight);
    try {
      return await (this.answer ?? this.store)(node, request);
    } finally {
      this.inFlight--;
    }
  }

  readonly store: Answer = async (node, { internalKey, record }) => {
    const place = `${node}/${hex(internalKey)}`;
    this.states.set(place, merge(this.states.get(place) ?? [], decodeRecord(record)));
    return STORED;
  };

  valuesAt(node: NodeId, name: string): string {
    return textOf(this.states.get(`${node}/${hex(keyOf(name))}`));
  }

  isReachable(): boolean {
    return true;
  }

  isConnectionRefused(): boolean {
    return false;
  }

  versionsOf(): undefined {
    return undefined;
  }

  latencyP95Ms(): undefined {
    return undefined;
  }

  delayOf(): undefined {}

  latencyMeanMs(): number {
    return 1;
  }
}

export class HintWorld {
  readonly clock: ManualClock;
  readonly peers: OtherNodes;
  readonly local: LocalNode;
  readonly hints: HintStore;
  readonly handoff: HintedHandoff;
  readonly opened: OpenStore;
  disk: SimDisk;
  /** What others know: liveness and incarnation. */
  readonly liveness = new Map<NodeId, Liveness>();
  readonly incarnations = new Map<NodeId, number>();
  layoutNodes: readonly NodeId[] = NAMES;
  owners: readonly NodeId[] = [SELF, B, C];
  /** Partitions whose trees were pushed to another node, and how that ends. */
  readonly pushed: number[] = [];
  isPushComplete = true;
  private readonly changes: Partial<HintOptions>;

  private constructor(
    opened: OpenStore,
    disk: SimDisk,
    clock: ManualClock,
    peers: OtherNodes,
    changes: Partial<HintOptions>,
  ) {
    this.opened = opened;
    this.disk = disk;
    this.clock = clock;
    this.peers = peers;
    this.changes = changes;
    const views = Object.defineProperty({} as ViewHolder, "view", { get: () => this.view() });
    // The states of the tests have dots of an earlier life of this node.
    const identity = { nodeId: Uint8Array.fromHex(SELF), incarnation: 2 };
    const config = { ...OPTIONS, hintReplayDelayMs: DELAY_MS, ...changes };
    const random = new Prng("handoff");
    const parts = { store: opened.store, clock, peers, random, views };
    this.local = makeLocalNode({ ...parts, name: SELF, identity, config });
    const bucket = this.local.buckets.get("demo");
    // Whatever their hashes say, all keys of the tests are in one partition, in the order of their names.
    this.local.buckets.locate = (internalKey) => ({
      bucket,
      ...{ partition: 7, internalKey, fingerprint: 7, hashLow: 7, hashHigh: 7 },
    });
    this.hints = this.local.data.hints;
    this.handoff = new HintedHandoff(this.local, { push: (partition) => this.push(partition) });
    this.handoff.start();
  }

  /** Everybody but this node is down. */
  static async start(changes: Partial<HintOptions> = {}): Promise<HintWorld> {
    return HintWorld.on(new SimDisk({ seed: 5 }), new ManualClock(), new OtherNodes(), changes);
  }

  private static async on(
    disk: SimDisk,
    clock: ManualClock,
    peers: OtherNodes,
    changes: Partial<HintOptions>,
  ): Promise<HintWorld> {
    const world = { disk, clock: new StillClock(), random: new Prng("node") };
    const opened = await openStore(world, { ...SMALL_OPTIONS, memtableBytes: 65_536 });
    const made = new HintWorld(opened, disk, clock, peers, changes);
    for (const node of NAMES.slice(1)) made.liveness.set(node, "down");
    return made;
  }

  /** A clean restart, or one after the power went. */
  async restart(how: "clean" | "power-loss" = "clean"): Promise<HintWorld> {
    this.handoff.stop();
    if (how === "clean") await this.opened.close();
    const disk = how === "clean" ? this.disk : this.disk.powerLoss("strict");
    return HintWorld.on(disk, this.clock, this.peers, this.changes);
  }

  private async push(partition: number) {
    this.pushed.push(partition);
    return { isComplete: this.isPushComplete, bytesSent: 0 };
  }

  view(): ClusterView {
    const layout: Layout = {
      version: 1,
      q: 16,
      n: 3,
      members: this.layoutNodes.map((id) => ({
        id,
        name: id,
        zone: { dc: "", rack: "", host: id },
        weight: 1,
        peerAddress: "",
      })),
      owners: new Uint16Array(48).map((_, i) => this.layoutNodes.indexOf(this.owners[i % 3]!)),
    };
    const members = new Map(NAMES.map((id) => [id, this.memberOf(id)]));
    return new ClusterView(LayoutState.first(layout), SELF, members);
  }

  private memberOf(id: NodeId): Member {
    const record = {
      id,
      name: id,
      peerAddress: "",
      clientAddress: "",
      zone: { dc: "", rack: "", host: id },
      weight: 1,
      incarnation: this.incarnations.get(id) ?? GENERATION,
      version: 1,
      phase: "serving",
      layoutVersion: 1,
      layoutHash: 0,
      bucketsHash: 0,
    } as const;
    return { record, liveness: this.liveness.get(id) ?? "alive" };
  }

  set(node: NodeId, liveness: Liveness): void {
    this.liveness.set(node, liveness);
    this.handoff.viewChanged();
  }

  add(name: string, value: string, counter = 1, target: NodeId = B): Promise<void> {
    return this.hints.add(target, keyOf(name), stateOf(value, counter), undefined);
  }

  /** This node's own copy of a key. */
  async writeOwn(name: string, value: string, counter = 1): Promise<void> {
    await this.opened.store.apply(new WriteBatch().put(keyOf(name), stateOf(value, counter)));
  }

  /** Of this node's own copy, or of what another one was given. */
  valuesAt(node: NodeId, name: string): string {
    if (node !== SELF) return this.peers.valuesAt(node, name);
    const stored = this.opened.store.get(keyOf(name));
    return textOf(stored && decodeRecord(stored.value));
  }

  held(target: NodeId = B): number {
    return this.hints.heldFor(target).count;
  }

  /** Lets time pass in small steps. */
  async pass(durationMs: number, stepMs = 100): Promise<void> {
    await settled();
    for (let passedMs = 0; passedMs < durationMs; passedMs += stepMs) {
      this.clock.advance(Math.min(stepMs, durationMs - passedMs));
      await settled();
    }
  }
}
