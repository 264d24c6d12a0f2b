/**
 * Mock members for one real node. Each has its own port on loopback, for datagrams and for links.
 *
 *   a join request   gets a cluster whose first layout has the real node and all mocks
 *   gossip           Each ping is acknowledged. The mocks together ping the node once a second, as real members would.
 *   links            The mocks hold no hints, and agree with the node on members, layout, buckets and Merkle roots.
 *                    They refuse all other requests, and count them.
 *
 * Mocks that are down keep their ports, so that the node never reaches another program. They ignore datagrams and
 * refuse links.
 */
import { zstdCompression } from "../../src/bun/compression.ts";
import { HutchError } from "../../src/base/errors.ts";
import { Stages } from "../../src/base/concurrency/stages.ts";
import { BunClock } from "../../src/bun/clock/clock.ts";
import { type BoundPeerPorts, bindPeerPorts } from "../../src/bun/transport/transport.ts";
import { ROOTS, rootVerdicts } from "../../src/cluster/repair/anti-entropy/exchange-codec.ts";
import { CLAIM_ANSWER, NO_CLAIM, readRequest } from "../../src/cluster/membership/join-messages.ts";
import type { PeerReply, PeerRequest } from "../../src/cluster/peers/peer-messages.ts";
import { VERSIONS } from "../../src/cluster/peers/peer-protocol.ts";
import { PeerServer } from "../../src/cluster/peers/peer-server.ts";
import { type Member, type MemberRecord, REFUTATIONS } from "../../src/gossip/member.ts";
import { HEARTBEATS_MAX, MessageWriter, decodeMessage } from "../../src/gossip/message.ts";
import { MEMBERS } from "../../src/gossip/update.ts";
import { silentLogger as logger } from "../../src/ports/logger.ts";
import { assignLayout } from "../../src/ring/assignment.ts";
import { LayoutState } from "../../src/ring/layout-state.ts";
import type { LayoutMember } from "../../src/ring/layout.ts";
import { CLUSTER, HOST } from "./real-process.ts";

const RACKS = 5;
const GENERATION = 1;
const INCARNATION = GENERATION * REFUTATIONS;
const INTERVAL_MS = 1000;

interface Mock {
  readonly member: LayoutMember;
  readonly ports: BoundPeerPorts;
  readonly server: PeerServer;
}

export class MockMembers {
  isDown = false;
  /** The number of refused requests, by kind or topic. */
  readonly refused = new Map<string, number>();
  readonly #partitions: number;
  readonly #mocks: Mock[] = [];
  readonly #clusterId = crypto.getRandomValues(new Uint8Array(16));
  readonly #clusterSecret = crypto.getRandomValues(new Uint8Array(16));
  readonly #writer = new MessageWriter(this.#clusterId);
  readonly #clock = new BunClock();
  readonly #timer = setInterval(() => this.#ping(), INTERVAL_MS);
  #layouts: LayoutState | undefined;
  #real: MemberRecord | undefined;
  /** The digest of the real node's member table, which the mocks repeat. */
  #digest = 0;
  #heartbeat = 0;
  #nextMentioned = 0;

  private constructor(partitions: number) {
    this.#partitions = partitions;
  }

  static async start(count: number, partitions: number): Promise<MockMembers> {
    const mocks = new MockMembers(partitions);
    for (let index = 1; index <= count; index++)
      mocks.#add(index, await bindPeerPorts({ hostname: HOST, port: 0, logger }));
    return mocks;
  }

  get seed(): string {
    return this.#mocks[0]!.ports.address;
  }

  async close(): Promise<void> {
    clearInterval(this.#timer);
    for (const { ports, server } of this.#mocks) {
      server.close();
      ports.datagrams.close();
    }
    await Promise.all(this.#mocks.map(({ ports }) => ports.transport.close()));
  }

  #add(index: number, ports: BoundPeerPorts): void {
    const [id, name] = [index.toString(16).padStart(16, "0"), `mock${index}`];
    const zone = { dc: "dc1", rack: `rack${index % RACKS}`, host: name };
    const server = new PeerServer({
      compression: zstdCompression,
      transport: ports.transport,
      clock: this.#clock,
      logger,
      handler: {
        handle: (request, { node }, _budgetMs, waiter) =>
          waiter.resolve(this.#handle(request, node)),
      },
      stages: new Stages(this.#clock, setImmediate),
      isHidden: () => this.isDown,
      hello: () => ({
        versions: VERSIONS,
        purpose: "member",
        clusterId: this.#clusterId,
        clusterName: CLUSTER,
        nodeId: id,
        incarnation: INCARNATION,
      }),
    });
    const mock = {
      member: { id, name, zone, weight: 1, peerAddress: ports.address },
      ports,
      server,
    };
    ports.datagrams.onReceive((bytes) => this.#receive(mock, bytes));
    this.#mocks.push(mock);
  }

  #handle(request: PeerRequest, from: string): PeerReply {
    if (request.kind === "knock") return { kind: "knock", body: this.#welcome(request.body) };
    if (request.kind === "hints-held")
      return { kind: "hints-held", count: 0, isIncomplete: false, lastGeneration: 0 };
    const name = "topic" in request ? request.topic : request.kind;
    if (request.kind === "exchange") {
      const { kind, body } = request;
      if (name === "members") return { kind, body: this.#members(body, from) };
      if (name === "layout" || name === "buckets") return { kind, body: body.slice() };
    }
    if (request.kind === "repair" && name === "roots") {
      const verdicts = ROOTS.decode(request.body).map(
        () => ({ reply: "equal", gcFloor: 0 }) as const,
      );
      return { kind: "repair", body: rootVerdicts(verdicts.length).encode(verdicts) };
    }
    this.refused.set(name, (this.refused.get(name) ?? 0) + 1);
    throw new HutchError("not-implemented", `Cannot respond to ${name}: this member is a mock`);
  }

  #welcome(body: Uint8Array): Uint8Array {
    const members = [readRequest(body).member, ...this.#mocks.map(({ member }) => member)];
    this.#layouts ??= settledLayouts(members, this.#partitions);
    const cluster = { clusterId: this.#clusterId, clusterSecret: this.#clusterSecret };
    return CLAIM_ANSWER.encode({
      ...NO_CLAIM,
      of: { kind: "formed", ...cluster, layouts: this.#layouts },
    });
  }

  #members(body: Uint8Array, from: string): Uint8Array {
    const real = MEMBERS.decode(body).find(({ record }) => record.id === from)!.record;
    this.#real = real;
    const shared = { ...real, incarnation: INCARNATION, version: 1, phase: "serving" } as const;
    const recordOf = ({ member }: Mock): Member => ({
      liveness: "alive",
      record: { ...shared, ...member, clientAddress: member.peerAddress },
    });
    return MEMBERS.encode(this.#mocks.map(recordOf));
  }

  #receive(mock: Mock, bytes: Uint8Array): void {
    const message = decodeMessage(bytes, this.#clusterId);
    if (typeof message === "string") return;
    this.#digest = message.digest;
    if (message.kind === "ping") this.#send(mock, "ack", message.sequence);
  }

  #ping(): void {
    this.#heartbeat++;
    if (this.#real !== undefined)
      this.#send(this.#mocks[this.#heartbeat % this.#mocks.length]!, "ping", 0);
  }

  #send({ member, ports }: Mock, kind: "ping" | "ack", sequence: number): void {
    const [real, heartbeat] = [this.#real, this.#heartbeat];
    if (real === undefined || this.isDown) return;
    const head = { kind, sequence, sender: member.id, target: real.id, digest: this.#digest };
    const flags = { wantsRecord: false, isReached: false };
    this.#writer.begin({ ...head, ...flags, incarnation: INCARNATION, version: 1, heartbeat });
    const heartbeats = Array.from({ length: HEARTBEATS_MAX }, () => {
      const { id } = this.#mocks[this.#nextMentioned++ % this.#mocks.length]!.member;
      return { id, generation: GENERATION, heartbeat };
    });
    ports.datagrams.send(real.peerAddress, this.#writer.finish(heartbeats));
  }
}

/** A first layout that all members have already reported on, so that the state does not change during the bench. */
function settledLayouts(members: readonly LayoutMember[], q: number): LayoutState {
  let state = LayoutState.first(assignLayout({ version: 1, q, n: 3, members }));
  for (const { id } of members) state = state.report(id, { ack: 1, sync: 1, syncAck: 1 });
  return state;
}
