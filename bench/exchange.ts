/**
 * Anti-entropy between two nodes, each with a store on this disk, in one process: what finding d different keys among
 * n costs in bytes and in time, and how fast a node that has nothing is filled.
 *
 *   bun bench/exchange.ts [keys ...]
 *
 * All keys lie in one partition of 256, whose tree has 4096 leaves; values have 100 bytes. Bytes are the bodies of
 * all messages, both ways; "records" is the part of them that are the differing records themselves. CPU is that of
 * both nodes, without the pause between the two looks. The goals: equal partitions under 1 KiB and 10 ms; 10
 * different keys among a million under 64 KiB.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ByteWriter } from "../src/base/encoding/byte-writer.ts";
import { hex, utf8 } from "../src/base/bytes.ts";
import { Prng } from "../src/base/prng.ts";
import { settle } from "../src/base/concurrency/waiter.ts";
import { BunClock } from "../src/bun/clock/clock.ts";
import { BunDisk } from "../src/bun/disk/disk.ts";
import "../src/bun/native-kernels.ts";
import { BunRandom } from "../src/bun/random.ts";
import { makeActor } from "../src/causality/actor.ts";
import { NO_METADATA } from "../src/causality/payload.ts";
import { encodeRecord } from "../src/causality/record.ts";
import { AntiEntropy } from "../src/cluster/repair/anti-entropy/anti-entropy.ts";
import { ClientRequests } from "../src/cluster/interface/clients/client-requests.ts";
import type { MerkleIndex } from "../src/cluster/repair/anti-entropy/merkle-index.ts";
import { failedReplyOf } from "../src/cluster/peers/peer-failure.ts";
import type { PeerReply, PeerRequest, Peers } from "../src/cluster/peers/peer-messages.ts";
import { BucketExchange } from "../src/cluster/local/node/bucket-exchange.ts";
import type { LocalNode } from "../src/cluster/local/node/local-node.ts";
import { BackgroundPace } from "../src/cluster/peers/pacing/background-pace.ts";
import { Tombstones } from "../src/cluster/repair/tombstones/tombstones.ts";
import type {
  ExchangeOptions,
  ExchangeResult,
} from "../src/cluster/repair/anti-entropy/exchange-calls.ts";
import { ViewHolder } from "../src/cluster/local/view/view-holder.ts";
import type { WriteRequest } from "../src/quorum/operation.ts";
import { assignLayout } from "../src/ring/assignment.ts";
import { addressOf, bucketPrefix } from "../src/ring/partition.ts";
import { WriteBatch } from "../src/storage/store.ts";
import { makeLocalNode } from "../test/harness/parts/local-node.ts";
import { PUT } from "../test/harness/parts/one-node.ts";
import {
  DEFAULT_STORE_OPTIONS,
  type OpenStore,
  openStore,
} from "../test/harness/parts/open-store.ts";
import { ZONE, viewOf } from "../test/harness/parts/scan-cluster.ts";

const Q = 256;
const BITS = 8;
const PARTITION = 77;
const BUCKET = "bench";
const PREFIX = bucketPrefix(BUCKET);
const VALUE_BYTES = 100;
/** Both nodes own everything. */
const LAYOUT = assignLayout({
  version: 1,
  q: Q,
  n: 3,
  members: [1, 2].map((index) => ({
    id: hex(idOf(index)),
    name: `n${index}`,
    zone: ZONE,
    weight: 1,
    peerAddress: "",
  })),
});
const BATCH_RECORDS = 1000;
const COUNTS = process.argv
  .slice(2)
  .filter((word) => /^\d+$/.test(word))
  .map(Number);
const KEY_COUNTS = COUNTS.length > 0 ? COUNTS : [1000, 10_000, 100_000, 1_000_000];
const DIFFERENCES = [0, 1, 10, 100];

const prng = new Prng("bench/exchange");
const noise = prng.bytes(1 << 20);

function idOf(index: number): Uint8Array {
  return new Uint8Array(8).fill(index);
}

class BenchNode {
  readonly id: string;
  readonly local: LocalNode;
  readonly clients: ClientRequests;
  readonly trees: MerkleIndex;
  readonly antiEntropy: AntiEntropy;
  peer!: BenchNode;
  messages = 0;
  private readonly opened: OpenStore;

  private constructor(opened: OpenStore, index: number) {
    this.opened = opened;
    this.id = hex(idOf(index));
    const { store } = opened;
    const clock = new BunClock();
    const random = new BunRandom();
    this.local = makeLocalNode({
      store,
      clock,
      random,
      name: `n${index}`,
      peers: this.peers(),
      identity: { nodeId: idOf(index), q: Q },
      views: new ViewHolder(viewOf(LAYOUT, this.id)),
    });
    const load = this.local.work.foreground;
    const pace = new BackgroundPace(clock, load, 1e12);
    Object.assign(this.local, { pace });
    this.clients = new ClientRequests(this.local, new BucketExchange(this.local));
    this.antiEntropy = new AntiEntropy(this.local, new Tombstones(this.local));
    this.antiEntropy.side.confirmPauseMs = 1;
    this.trees = this.antiEntropy.trees;
  }

  static async open(index: number): Promise<BenchNode> {
    const disk = new BunDisk(mkdtempSync(join(tmpdir(), "hutch-bench-")));
    directories.push(disk);
    const world = { disk, clock: new BunClock(), random: new BunRandom() };
    const node = new BenchNode(await openStore(world, DEFAULT_STORE_OPTIONS), index);
    node.trees.start([PARTITION]);
    return node;
  }

  /** The other node's answers, by way of a later turn. */
  private peers(): Peers {
    const call = async (_: string, request: PeerRequest, timeoutMs: number): Promise<PeerReply> => {
      this.messages++;
      await Promise.resolve();
      if (request.kind !== "repair") return failedReplyOf(undefined);
      const answer = this.peer.antiEntropy.topics[request.topic]!;
      return answer(request.body, this.id, timeoutMs).then(
        (body): PeerReply => ({ kind: "repair", body }),
        failedReplyOf,
      );
    };
    return {
      call,
      send: (node, request, timeoutMs, _priority, waiter) =>
        settle(waiter, call(node, request, timeoutMs)),
      isReachable: () => true,
      isConnectionRefused: () => false,
      versionsOf: () => undefined,
      latencyP95Ms: () => undefined,
      latencyMeanMs: () => 0,
      delayOf: () => undefined,
    };
  }

  async load(keys: readonly Uint8Array[], record: (index: number) => Uint8Array): Promise<void> {
    const { store } = this.opened;
    for (let i = 0; i < keys.length; i += BATCH_RECORDS) {
      for (let wait = store.admit("put"); wait !== undefined; wait = store.admit("put")) await wait;
      const batch = new WriteBatch();
      const end = Math.min(keys.length, i + BATCH_RECORDS);
      for (let j = i; j < end; j++) batch.put(keys[j]!, record(j));
      await store.apply(batch);
    }
    await this.trees.rebuild(PARTITION, "loaded");
  }

  /** A newer value that only this node has. */
  async overwrite(key: Uint8Array): Promise<void> {
    const request: WriteRequest = { ...PUT, value: noise.slice(0, VALUE_BYTES) };
    const place = this.local.buckets.locate(key);
    await this.local.data.replica.mint(place, request, this.local.nowMs()).durable;
  }

  exchange(options: ExchangeOptions): Promise<ExchangeResult> {
    return this.antiEntropy.exchange(this.peer.id, { partition: PARTITION, n: 3 }, options);
  }

  async close(): Promise<void> {
    await this.trees.close();
    await this.clients.stop();
    await this.opened.close();
  }
}

const directories: BunDisk[] = [];

function keysInPartition(count: number): Uint8Array[] {
  const keys: Uint8Array[] = [];
  for (let i = 0; keys.length < count; i++) {
    const address = addressOf({ prefix: PREFIX }, utf8(`user/${i}`), BITS);
    if (address.partition === PARTITION) keys.push(address.internalKey);
  }
  return keys;
}

function recordOf(index: number): Uint8Array {
  const at = (index * 61) % (noise.length - VALUE_BYTES);
  const payload = {
    isTombstone: false,
    hlc: index + 1,
    expiresAtMs: 0,
    contentType: "",
    contentEncoding: "",
    meta: NO_METADATA,
    value: noise.subarray(at, at + VALUE_BYTES),
  };
  const counter = index + 1;
  const writer = new ByteWriter(256);
  const actor = makeActor(new Uint8Array(8).fill(9), 1);
  encodeRecord(writer, [{ actor, counterMax: counter, values: [{ counter, payload }] }]);
  return writer.finish();
}

async function measured(
  node: BenchNode,
  options: ExchangeOptions,
): Promise<{ result: ExchangeResult; cpuMs: number; wallMs: number; messages: number }> {
  node.messages = 0;
  const cpu = process.cpuUsage();
  const startMs = performance.now();
  const result = await node.exchange(options);
  const wallMs = performance.now() - startMs;
  const { user, system } = process.cpuUsage(cpu);
  return { result, cpuMs: (user + system) / 1000, wallMs, messages: node.messages };
}

const cells = (...values: (string | number)[]): string =>
  values.map((value) => String(value).padStart(11)).join("");

async function differences(keyCount: number, keys: readonly Uint8Array[]): Promise<void> {
  const [a, b] = [await BenchNode.open(1), await BenchNode.open(2)];
  [a.peer, b.peer] = [b, a];
  await a.load(keys, recordOf);
  await b.load(keys, recordOf);
  for (const count of DIFFERENCES) {
    for (let i = 0; i < count; i++) await a.overwrite(keys[prng.below(keyCount)]!);
    const { result, cpuMs, wallMs, messages } = await measured(a, { direction: "both" });
    if (!result.isEqual) throw new Error(`not equal: ${result.failure ?? "still"}`);
    const bytes = result.bytesSent + result.bytesReceived;
    console.log(
      cells(keyCount, count, bytes, messages, result.keysSent, cpuMs.toFixed(1), wallMs.toFixed(0)),
    );
  }
  await a.close();
  await b.close();
}

async function filling(keyCount: number, keys: readonly Uint8Array[]): Promise<void> {
  for (const direction of ["streamed to", "fetched by"] as const) {
    const [a, b] = [await BenchNode.open(1), await BenchNode.open(2)];
    [a.peer, b.peer] = [b, a];
    await a.load(keys, recordOf);
    const driver = direction === "streamed to" ? a : b;
    const { result, cpuMs, wallMs, messages } = await measured(driver, {
      direction: "both",
      isBulk: true,
    });
    const bytes = result.bytesSent + result.bytesReceived;
    const rate = bytes / 2 ** 20 / (wallMs / 1000);
    console.log(
      `${keyCount} records ${direction} an empty node: ${rate.toFixed(1)} MiB/s, ${messages} messages, ` +
        `${Math.round(keyCount / (wallMs / 1000))} records/s, ${((cpuMs * 1000) / keyCount).toFixed(1)} us CPU a record${result.isEqual ? "" : ", NOT EQUAL"}`,
    );
    await a.close();
    await b.close();
  }
}

try {
  console.log(cells("keys", "different", "bytes", "messages", "records", "CPU ms", "wall ms"));
  for (const keyCount of KEY_COUNTS) await differences(keyCount, keysInPartition(keyCount));
  const most = Math.max(...KEY_COUNTS);
  await filling(most, keysInPartition(most));
} finally {
  for (const { root } of directories) rmSync(root, { recursive: true, force: true });
}
