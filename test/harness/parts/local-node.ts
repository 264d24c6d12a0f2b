/** A real `LocalNode` in the simulated world, for a mechanism that a test makes by itself: everything is as for a node alone, unless the test says otherwise. */
import { rejectLater } from "../../../src/base/concurrency/waiter.ts";
import { hex } from "../../../src/base/bytes.ts";
import { Prng } from "../../../src/base/prng.ts";
import type { Store } from "../../../src/storage/store.ts";
import { LocalNode, type LocalNodeInputs } from "../../../src/cluster/local/node/local-node.ts";
import type {
  NodeConfig,
  NodeDirectory,
  NodeIdentity,
} from "../../../src/cluster/local/node/node-config.ts";
import type { ClusterView } from "../../../src/cluster/local/view/cluster-view.ts";
import { firstView } from "../../../src/cluster/local/view/first-view.ts";
import { ViewHolder } from "../../../src/cluster/local/view/view-holder.ts";
import { PeerError, type PeerReply, type Peers } from "../../../src/cluster/peers/peer-messages.ts";
import { VERSIONS } from "../../../src/cluster/peers/peer-protocol.ts";
import { LayoutState } from "../../../src/ring/layout-state.ts";
import type { LayoutMember } from "../../../src/ring/layout.ts";
import { silentLogger } from "../../../src/ports/logger.ts";
import { ManualClock } from "../fakes/manual-clock.ts";
import { strictJobs } from "./open-store.ts";

const HOUR_MS = 3_600_000;

export interface LocalNodeChanges extends Partial<Omit<LocalNodeInputs, "config" | "directory">> {
  readonly name?: string;
  readonly config?: Partial<NodeConfig>;
  readonly identity?: Partial<NodeIdentity>;
  readonly directory?: NodeDirectory;
}

export function makeLocalNode(changes: LocalNodeChanges): LocalNode {
  const { name = "n1", config, identity, ...parts } = changes;
  const directory = changes.directory ?? new TestDirectory(identity);
  const { nodeId, q } = directory.identity;
  const self = {
    id: hex(nodeId),
    name,
    zone: { dc: "dc1", rack: "r1", host: "h1" },
    weight: 1,
    peerAddress: `${name}:1`,
    ...config?.self,
  };
  const clientAddress = config?.clientAddress ?? "";
  return new LocalNode({
    store: emptyStore(),
    clock: new ManualClock(),
    random: new Prng(`node ${name}`),
    logger: silentLogger,
    views: new ViewHolder(viewOfOne(self, clientAddress, q)),
    peers: NO_PEERS,
    ...parts,
    directory,
    config: {
      self,
      clientAddress,
      cluster: "hutch",
      seeds: [],
      replaces: "",
      areJoinsApplied: true,
      trustsDatagrams: true,
      isDurable: true,
      n: 3,
      redisDatabases: [],
      requestTimeoutMs: 2000,
      replicaTimeoutMs: 500,
      requestTimeoutMaxMs: 30_000,
      driftMaxMs: 10_000,
      linkCheckMs: 60_000,
      linkTimeoutMs: 30_000,
      gcDelayMs: Infinity,
      cacheBytes: 256 * 1024 * 1024,
      gossipIntervalMs: 200,
      hintWindowMs: HOUR_MS,
      hintTtlMs: 3 * HOUR_MS,
      hintBytesMax: 2 ** 26,
      hintReplayDelayMs: 1000,
      passOverAfterMs: 0,
      removeDeadAfterMs: 0,
      transferBytesPerSecond: 0,
      repairIntervalMs: 10 * 60_000,
      ...config,
    },
  });
}

/** The view of a node that serves all partitions alone. */
export function viewOfOne(self: LayoutMember, clientAddress: string, q: number): ClusterView {
  const layout = { version: 1, q, n: 1, members: [self], owners: new Uint16Array(q) };
  return firstView(LayoutState.first(layout), self, clientAddress, 0, "serving");
}

export const NO_PEERS: Peers = {
  send: (node, _request, _timeoutMs, _priority, waiter) =>
    rejectLater(waiter, new PeerError("not-sent", "unreachable", node)),
  call: (node): Promise<PeerReply> =>
    Promise.reject(new PeerError("not-sent", "unreachable", node)),
  isReachable: () => false,
  isConnectionRefused: () => true,
  versionsOf: () => undefined,
  latencyP95Ms: () => undefined,
  latencyMeanMs: () => 0,
  delayOf: () => undefined,
};

/** For mechanisms that store nothing. */
function emptyStore(): Store {
  const iterator = { isValid: false, seek: () => undefined };
  const close = (): void => undefined;
  const snapshot = {
    lostRanges: [],
    iterator: () => iterator,
    scan: () => iterator,
    close,
    [Symbol.dispose]: close,
  };
  const store = {
    refusal: "",
    readingJobs: strictJobs(new ManualClock()),
    onRollback: () => undefined,
    commitAfter: () => undefined,
    get: () => undefined,
    snapshot: () => snapshot,
    apply: () => Promise.resolve(),
    admit: () => undefined,
    hasRoomFor: () => true,
    expectRoomFor: () => undefined,
    whenCached: () => undefined,
    whenAllCached: () => undefined,
    whenPageCached: () => undefined,
    whenDurable: () => undefined,
    ingestion: { whenVisible: () => undefined, isPending: () => false },
    ranges: { bytesIn: () => 0 },
  };
  return store as unknown as Store;
}

/** Remembers for as long as the test has it. */
export class TestDirectory implements NodeDirectory {
  readonly isCopied = false;
  readonly wasClean = true;
  identity: NodeIdentity;
  previousGeneration = 0;

  constructor(changes: Partial<NodeIdentity> = {}) {
    this.identity = {
      nodeId: new Uint8Array([1, 2, 3, 4, 5, 6, 7, 8]),
      generation: 1,
      incarnation: 1,
      peerVersionMin: VERSIONS.min,
      clusterId: new Uint8Array(16).fill(7),
      clusterSecret: new Uint8Array(16).fill(9),
      q: 16,
      ...changes,
    };
  }

  savedClaims(): undefined {}

  renewIncarnation(): void {
    this.identity = { ...this.identity, incarnation: this.identity.incarnation + 1 };
  }

  skipGeneration(): void {}

  forget(): void {}

  settle(): void {}

  refusePeersBefore(peerVersionMin: number): void {
    this.identity = { ...this.identity, peerVersionMin };
  }

  identityOfSnapshot(): Uint8Array {
    return this.identity.nodeId;
  }
}
