/**
 * Cluster bootstrap: how nodes that know only seed addresses form a cluster.
 *
 *   fresh node     asks the seeds (`peer-knock.ts`) until one reports an existing cluster, adopts the cluster's id,
 *                  secret and layouts, and asks to join (`layout-join.ts`)
 *   first seed     asks too. When every seed has responded and all are fresh, it founds the cluster, with a layout of
 *                  all seeds and all other nodes that have asked by then
 *
 * Only the first seed founds a cluster, and only after every seed has responded, so any start order gives one cluster.
 * A node recognises itself as a seed by the id in the response, and founds only if that address also leads all other
 * nodes to it (`isOnlyMine`). The founder's layout is durable before it is announced. A founder that has lost its disk
 * rejoins its old cluster, because the other seeds report it.
 */
import { readSent } from "../../base/encoding/byte-reader.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { hostOfAddress, isLoopback } from "../../base/machine/this-machine.ts";
import { LinkRefusedError, type PeerAddress } from "../../ports/transport.ts";
import { assignLayout } from "../../ring/assignment.ts";
import { LayoutState } from "../../ring/layout-state.ts";
import { LAYOUT_MEMBERS_MAX, type LayoutMember } from "../../ring/layout.ts";
import type { ClusterIds } from "../../storage/store.ts";
import { JOIN, nameTaken, newcomer } from "./layout/layout-join.ts";
import { layouts } from "./layout/layout-store.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import type { NodeConfig, NodeDirectory } from "../local/node/node-config.ts";
import {
  type Field,
  type Message,
  type ValueOf,
  message,
  raw,
  struct,
  text,
  variants,
  varint,
} from "../../base/encoding/message-table.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import type { KnockMessage, KnockReply, PeerRequest } from "../peers/peer-messages.ts";
import { readRefusal, uncertified } from "../peers/peer-refusal.ts";

type NodeParts = NodeWith<"identity" | "view">;

const ASK_EVERY_MS = 200;
const ASK_TIMEOUT_MS = 1000;
/** How often a waiting node logs that it waits. */
const LOG_EVERY_ROUNDS = 50;
/** A node other than the first seed asks at most this many seeds in a round: the first, and the others in turn. */
export const SEEDS_ASKED_MAX = 8;
const VERSION = 1;
const ID_BYTES = 16;
const FORK_NAME_BYTES_MAX = 63;

const REQUEST = struct(newcomer);
export const JOIN_REQUEST: Message<ValueOf<typeof REQUEST>> = message(REQUEST, VERSION);

/**
 * A node's uptime: when its previous process was last alive (0 for never) and when the current one started. Unix ms by
 * its own clock. Only the releases up to 27fe801 read it, to decide whether they were down for too long.
 */
const LIFE = struct({ beforeMs: varint, startedMs: varint, nowMs: varint });

/** Copied, because it outlives its message. */
const secret: Field<Uint8Array> = {
  ...raw(ID_BYTES),
  read: (reader) => reader.raw(ID_BYTES).slice(),
};
const FORMED = struct({ clusterId: secret, clusterSecret: secret, layouts });
/** A version without forks cannot read this response, so it never joins a fork. */
const FORKED = struct({
  fork: struct({ name: text(FORK_NAME_BYTES_MAX), originId: secret }),
  clusterId: secret,
  clusterSecret: secret,
  layouts,
});
export type FormedCluster = ValueOf<typeof FORMED> & ClusterIds;

const ANSWER = struct({
  life: LIFE,
  of: variants(
    { fresh: [0, struct({ member: newcomer.member })], formed: [1, FORMED], forked: [2, FORKED] },
    "answer",
  ),
});
export type JoinAnswer = ValueOf<typeof ANSWER>;
export const JOIN_ANSWER: Message<JoinAnswer> = message(ANSWER, VERSION);

export class Formation {
  private readonly config: NodeConfig;
  private readonly directory: NodeDirectory;
  private readonly peers: PeerClient;
  private readonly beforeMs: number;
  private readonly startedMs: number;
  /** This node, once it belongs to a cluster. */
  private local: NodeParts | undefined;
  /** Fresh nodes that have asked, by id. */
  private readonly waiting = new Map<string, LayoutMember>();

  /**
   * @param directory has generated the id, secret and number of partitions for a cluster that this node founds
   * @param beforeMs when this node was last alive before this start; 0 for never
   */
  constructor(config: NodeConfig, directory: NodeDirectory, peers: PeerClient, beforeMs: number) {
    this.config = config;
    this.directory = directory;
    this.peers = peers;
    this.beforeMs = beforeMs;
    this.startedMs = this.nowMs();
  }

  private nowMs(): number {
    return Math.max(0, this.peers.options.clock.wallMs());
  }

  /** From now on, joining nodes are sent the current state of the cluster. Call this once that is durable. */
  formed(local: NodeParts): void {
    this.local = local;
    this.waiting.clear();
  }

  /**
   * Responds to a joining node. Throws `duplicate-node-id` if the name is taken, and `bad-request` for a malformed
   * request.
   */
  answer({ body }: KnockMessage): KnockReply {
    const { member, replaces } = readRequest(body);
    const { self } = this.config;
    const { beforeMs, startedMs, local, waiting } = this;
    const layouts = local?.view.state;
    // Only a layout decides between two nodes with one name. Fresh nodes that refused each other would both exit.
    const known =
      layouts === undefined || layouts.members.has(member.id) ? [] : layouts.members.values();
    const namesake = [...known].find(({ name }) => name === member.name && name !== replaces);
    if (namesake !== undefined) throw nameTaken({ member, replaces }, namesake.id, local?.view);
    const life = { beforeMs, startedMs, nowMs: this.nowMs() };
    if (local !== undefined && layouts !== undefined) {
      const { clusterId, clusterSecret, fork } = local.identity;
      const cluster = { clusterId, clusterSecret, layouts };
      const of: JoinAnswer["of"] =
        fork === undefined ? { kind: "formed", ...cluster } : { kind: "forked", fork, ...cluster };
      return { kind: "knock", body: JOIN_ANSWER.encode({ life, of }) };
    }
    if (waiting.size < LAYOUT_MEMBERS_MAX) waiting.set(member.id, member);
    const of = { kind: "fresh", member: self } as const;
    return { kind: "knock", body: JOIN_ANSWER.encode({ life, of }) };
  }

  /**
   * Resolves when this node has discovered or founded a cluster. Rejects with `duplicate-node-id`.
   * @param onSeedsMissing called after each round in which a seed did not respond
   */
  async find(onSeedsMissing?: () => void): Promise<FormedCluster> {
    const { clock, logger } = this.peers.options;
    const { seeds, self } = this.config;
    let isFirstSeed = seeds[0] === self.peerAddress;
    for (let round = 0; ; round++) {
      const asked = isFirstSeed ? seeds : seedsInRound(seeds, self.id, round);
      const answers = await Promise.all(asked.map((seed) => this.ask(seed)));
      const heard = answers.filter((answer) => typeof answer !== "string");
      const formed = heard.find((answer) => answer.kind !== "fresh");
      if (formed !== undefined) return formed;
      const fresh = heard.flatMap((answer) => (answer.kind === "fresh" ? [answer.member] : []));
      let reason = answers.find((answer) => typeof answer === "string");
      if (reason !== undefined) onSeedsMissing?.();
      const [first] = answers;
      if (typeof first === "object")
        isFirstSeed = first.kind === "fresh" && first.member.id === self.id;
      if (reason === undefined && isFirstSeed && asked.length === seeds.length) {
        if (await this.isOnlyMine(seeds[0]!)) return this.found(fresh);
        reason =
          `${seeds[0]}: this address reaches this node here, and may reach another one elsewhere; give the first ` +
          `seed as others reach it, such as ${self.peerAddress} (advertise)`;
      }
      if (round % LOG_EVERY_ROUNDS === 0) {
        const answered = fresh.filter(({ id }) => id !== self.id).length;
        logger.info("waiting_for_cluster", { seeds: seeds.length, answered, reason });
      }
      await clock.sleep(ASK_EVERY_MS);
    }
  }

  /**
   * Does `seed`, at which this node has reached itself, lead all other nodes here too? If not, each would found its own
   * cluster: `localhost` is a different node on every machine, and a service name may resolve to several.
   */
  private async isOnlyMine(seed: PeerAddress): Promise<boolean> {
    const { transport, logger } = this.peers.options;
    const { peerAddress } = this.config.self;
    if (seed === peerAddress) return true;
    const locate = async (address: PeerAddress): Promise<readonly PeerAddress[]> =>
      (await transport.locate?.(address, ASK_TIMEOUT_MS)) ?? [address];
    try {
      const [numbers, own] = await Promise.all([locate(seed), locate(peerAddress)]);
      // A machine may know its own name as a loopback address, and the others do not.
      const isHere = (number: PeerAddress): boolean =>
        own.includes(number) ||
        (isLoopback(hostOfAddress(number)) && !isLoopback(hostOfAddress(seed)));
      return numbers.every(isHere);
    } catch (thrown) {
      logger.debug("seed_not_located", { reason: messageOf(thrown) });
      return false;
    }
  }

  private found(fresh: readonly LayoutMember[]): FormedCluster {
    const { config, directory, peers } = this;
    const { q, clusterId, clusterSecret } = directory.identity;
    // Of the nodes with one name, the last of this list is in the layout. The others are refused when they ask again.
    const all = [...this.waiting.values(), ...fresh, config.self];
    const byName = new Map(all.map((one) => [one.name, one]));
    const members = [...new Map(byName.values().map((one) => [one.id, one])).values()];
    const layout = assignLayout({ version: 1, q, n: config.n, members });
    peers.options.logger.info("cluster_founded", { nodes: members.length, partitions: q });
    return { clusterId, clusterSecret, layouts: LayoutState.first(layout) };
  }

  /** The seed's response, or the reason why there is none. */
  private async ask(address: PeerAddress): Promise<JoinAnswer["of"] | string> {
    const { config, peers } = this;
    const { self: member } = config;
    if (address === member.peerAddress) return { kind: "fresh", member };
    try {
      const { reply } = await peers.knock(address, this.request(), ASK_TIMEOUT_MS);
      if (reply.kind === "knock") return JOIN_ANSWER.decode(reply.body).of;
      if (reply.code === "duplicate-node-id") throw new HutchError(reply.code, reply.message);
      return `${address}: ${reply.message}`;
    } catch (thrown) {
      if (thrown instanceof HutchError) throw thrown;
      // The seed is not up yet, or of another cluster or version. The log says which, and the next round retries.
      const reason = `${address}: ${reasonOf(thrown)}`;
      peers.options.logger.debug("knock_failed", { reason });
      return reason;
    }
  }

  private request(): KnockMessage {
    const { self: member, replaces } = this.config;
    return { kind: "knock", body: JOIN_REQUEST.encode({ member, replaces }) };
  }
}

/** Each seed responds with the whole layout, so a node asks only some of many. Its id decides where it begins. */
function seedsInRound(
  seeds: readonly PeerAddress[],
  id: string,
  round: number,
): readonly PeerAddress[] {
  if (seeds.length <= SEEDS_ASKED_MAX) return seeds;
  const [first, ...rest] = seeds;
  const count = SEEDS_ASKED_MAX - 1;
  const start = Number.parseInt(id.slice(0, 4), 16) + round * count;
  return [first!, ...Array.from({ length: count }, (_, i) => rest[(start + i) % rest.length]!)];
}

function reasonOf(thrown: unknown): string {
  if (!(thrown instanceof LinkRefusedError)) return messageOf(thrown);
  return `${thrown.message}: ${readRefusal(thrown.status, thrown.body).message}`;
}

/** Throws `bad-request`. */
export function readRequest(body: Uint8Array): ValueOf<typeof REQUEST> {
  return readSent(() => JOIN_REQUEST.decode(body), "Cannot read the join request: ");
}

/**
 * Checks that a joining node's name is that of its certificate. No layout includes the node yet, so nothing else
 * verifies its name, and members would refuse its connections as soon as a layout had a wrong one.
 *
 * @param certified names that the caller's certificate vouches for; undefined without TLS
 * @throws HutchError `forbidden` if the certificate is for another node
 */
export function checkNewcomer(
  request: PeerRequest,
  certified: readonly string[] | undefined,
): void {
  if (certified === undefined) return;
  const name = nameOfNewcomer(request);
  const refusal = uncertified(certified, name);
  if (refusal === undefined) return;
  throw new HutchError(
    "forbidden",
    `Cannot let node "${name}" in: ${refusal.message}; give the node its own peer-cert`,
  );
}

/** `undefined` for a request that is not a join. */
function nameOfNewcomer(request: PeerRequest): string | undefined {
  if (request.kind === "knock") return readRequest(request.body).member.name;
  const isJoin = request.kind === "exchange" && request.topic === "join";
  return isJoin ? JOIN.decode(request.body).member.name : undefined;
}
