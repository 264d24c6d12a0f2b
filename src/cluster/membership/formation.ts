/**
 * Cluster bootstrap: how nodes that know only seed addresses form a cluster.
 *
 *   fresh node     asks the seeds (`peer-knock.ts`) until one reports an existing cluster, adopts the cluster's id,
 *                  secret and layouts, and asks to join (`layout-join.ts`)
 *   first seed     asks too. When every seed has responded and all are fresh, it founds the cluster, with a layout of
 *                  the seeds and the other nodes that have asked by then
 *
 * Invariant: a node enters the first layout, as any later one, only after it has responded at the address that it
 * advertises. The others find a cluster when they ask again, and their joins wait (`layout/join-admission.ts`).
 *
 * Only the first seed founds a cluster, and only after every seed has responded, so any start order gives one cluster.
 * Where several nodes are their own first seed, `founding-claim.ts` lets one of them found.
 * A node recognises itself as a seed by the id in the response, and founds only if that address also leads all other
 * nodes to it (`first-seed.ts`). The founder's layout is durable before it is announced. A founder that has lost its
 * disk rejoins its old cluster, because the other seeds report it.
 */
import { equalBytes } from "../../base/bytes.ts";
import { HutchError, messageOf } from "../../base/errors.ts";
import { LinkRefusedError, type PeerAddress } from "../../ports/transport.ts";
import { assignLayout } from "../../ring/assignment.ts";
import { LayoutState } from "../../ring/layout-state.ts";
import { LAYOUT_MEMBERS_MAX, type LayoutMember } from "../../ring/layout.ts";
import { JOIN, nameTaken } from "./layout/layout-join.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import type { NodeConfig, NodeDirectory } from "../local/node/node-config.ts";
import { callEach } from "../peers/pacing/call-each.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import { EMPTY_KNOCK } from "../peers/peer-knock.ts";
import type { KnockMessage, KnockReply, PeerRequest } from "../peers/peer-messages.ts";
import type { VersionRange } from "../peers/peer-protocol.ts";
import { hasCluster, readRefusal, refuseOtherVersion, uncertified } from "../peers/peer-refusal.ts";
import { addressObjection } from "./first-seed.ts";
import { FoundingClaim, type Rival } from "./founding-claim.ts";
import {
  CLAIM_ANSWER,
  type ClaimAnswer,
  type FormedCluster,
  type JoinRequest,
  NO_CLAIM,
  askToJoin,
  readRequest,
} from "./join-messages.ts";

type NodeParts = NodeWith<"identity" | "view">;
interface Heard extends ClaimAnswer {
  readonly id: string;
  /** A member responds as a fresh node while it opens its store, and only its hello shows that it has a cluster. */
  readonly hasOtherCluster: boolean;
  readonly versions: VersionRange;
}

export type FoundCluster = FormedCluster & {
  /** The cluster version, with which this node begins. */
  readonly version: number;
};

interface Founders {
  readonly callable: readonly LayoutMember[];
  /** The highest version that all of them support. */
  readonly version: number;
}

const ASK_EVERY_MS = 200;
/**
 * Each question opens a connection, and many waiting nodes could keep the seeds from founding. So all but the first
 * seed pause for a multiple of the time that their last round has taken, up to a limit.
 */
const PAUSE_PER_ROUND = 4;
const PAUSE_MS_MAX = 2000;
const ASK_TIMEOUT_MS = 1000;
/**
 * Many nodes that join a few cost those far more than a first layout of all. A slow founder therefore waits until no
 * further node has asked for a multiple of its slowest round. Both that silence and the whole wait have a limit.
 */
const SILENCE_PER_ROUND = 20;
const SILENCE_MS_MAX = 5000;
const GATHER_MS_MAX = 60_000;
/** How often a waiting node logs that it waits: with the same reason, and with another one. */
const LOG_EVERY_ROUNDS = 50;
const LOG_CHANGE_ROUNDS = 5;
/** A first seed that can found has done so within this many rounds. */
const FOUNDING_ROUNDS = 10;
/** A node other than the first seed asks at most this many seeds in a round: the first, and the others in turn. */
export const SEEDS_ASKED_MAX = 8;
/** After a removal, `hutch init` makes no machine its own seed. */
const FOUND_AGAIN =
  ". If these are machines of `hutch init` and all have lost their disks, run `hutch init DIR --found-again`, and " +
  "then `DIR/apply.sh`. That begins an empty cluster, so use it only for that loss";

export class Formation {
  private readonly config: NodeConfig;
  private readonly directory: NodeDirectory;
  private readonly peers: PeerClient;
  /** This node, once it belongs to a cluster. */
  private local: NodeParts | undefined;
  /** Fresh nodes that have asked, by id. */
  private readonly waiting = new Map<string, LayoutMember>();
  private readonly claim: FoundingClaim;
  private isFirstSeed: boolean;
  /** When the last of `waiting` first asked. */
  #arrivedMs = -Infinity;
  #gathersUntilMs: number | undefined;
  #slowestRoundMs = 0;

  /** @param directory has generated the id, secret and number of partitions for a cluster that this node founds */
  constructor(config: NodeConfig, directory: NodeDirectory, peers: PeerClient) {
    this.config = config;
    this.directory = directory;
    this.peers = peers;
    this.claim = new FoundingClaim(config.self.id);
    this.isFirstSeed = config.seeds[0] === config.self.peerAddress;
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
    const request = readRequest(body);
    const of = this.local === undefined ? this.asFresh(request) : asMember(this.local, request);
    if (request.isClaiming === undefined)
      return { kind: "knock", body: CLAIM_ANSWER.encode({ ...NO_CLAIM, of }) };
    const { isClaiming, rivals } = of.kind === "fresh" ? this.claim : NO_CLAIM;
    const view = this.local?.view;
    const namesake = view?.layout.members.find(({ name }) => name === request.member.name);
    const namesakeAddress = (namesake && view?.addressOf(namesake.id)) ?? "";
    const answer = { of, isClaiming, rivals, namesakeAddress };
    return { kind: "knock", body: CLAIM_ANSWER.encode(answer) };
  }

  /** Only a layout decides between two nodes with one name. Fresh nodes that refused each other would both exit. */
  private asFresh({ member, isClaiming }: JoinRequest): ClaimAnswer["of"] {
    if (!this.waiting.has(member.id)) this.#arrivedMs = this.peers.options.clock.monoMs();
    if (this.waiting.size < LAYOUT_MEMBERS_MAX) this.waiting.set(member.id, member);
    if (isClaiming !== undefined) this.claim.noteRival(member);
    return { kind: "fresh", member: this.config.self };
  }

  /**
   * Resolves when this node has discovered or founded a cluster. Rejects with `duplicate-node-id`, and with
   * `data-refused` beside a seed without a common version.
   * @param onSeedsMissing called after each round in which a seed did not respond, or the first one is overdue
   */
  async find(onSeedsMissing?: () => void): Promise<FoundCluster> {
    const { clock, logger } = this.peers.options;
    const { seeds } = this.config;
    let logged = { round: -Infinity, reason: "" };
    for (let round = 0; ; round++) {
      const startMs = clock.monoMs();
      const outcome = await this.round(round, onSeedsMissing);
      if ("layouts" in outcome) return outcome;
      const { answered, reason } = outcome;
      if (
        round - logged.round >=
        (reason === logged.reason ? LOG_EVERY_ROUNDS : LOG_CHANGE_ROUNDS)
      ) {
        logger.info("waiting_for_cluster", { seeds: seeds.length, answered, reason });
        logged = { round, reason };
      }
      const pauseMs = this.isFirstSeed ? 0 : PAUSE_PER_ROUND * (clock.monoMs() - startMs);
      await clock.sleep(Math.max(ASK_EVERY_MS, Math.min(PAUSE_MS_MAX, pauseMs)));
    }
  }

  /** Returns the cluster, or why this node waits and how many other seeds have responded. */
  private async round(
    round: number,
    onSeedsMissing?: () => void,
  ): Promise<FoundCluster | { readonly answered: number; readonly reason: string }> {
    const { claim, config } = this;
    const { seeds, self } = config;
    const startMs = this.peers.options.clock.monoMs();
    const asked = this.isFirstSeed ? seeds : seedsInRound(seeds, self.id, round);
    const rivals = this.isFirstSeed ? claim.rivals : [];
    const [answers, ofRivals] = await Promise.all([
      this.askAll(asked),
      this.askRivals(rivals.filter(({ peerAddress }) => !asked.includes(peerAddress))),
    ]);
    const ofSeeds = answers.filter((answer) => typeof answer !== "string");
    const heard = [...ofSeeds, ...ofRivals];
    for (const { of, versions } of heard)
      if (of.kind !== "fresh") return { ...of, version: versions.min };
    for (const rival of heard.flatMap((answer) => answer.rivals)) claim.noteRival(rival);
    const fresh = ofSeeds.flatMap(({ of }) => (of.kind === "fresh" ? [of.member] : []));
    const answered = fresh.filter(({ id }) => id !== self.id).length;
    const missing = answers.find((answer) => typeof answer === "string");
    if (missing !== undefined || round >= FOUNDING_ROUNDS) onSeedsMissing?.();
    const [first] = answers;
    if (typeof first === "object") this.isFirstSeed = first.id === self.id;
    const obstacle =
      missing ??
      startingMemberIn(heard) ??
      (await this.obstacleBeside(fresh, round)) ??
      this.#gathering(startMs);
    if (obstacle !== undefined) {
      claim.isClaiming = false;
      return { answered, reason: obstacle };
    }
    const founders = await this.#callable(fresh, (seed) => answers[asked.indexOf(seed)]);
    const claimants = heard.filter(({ isClaiming }) => isClaiming).map(({ id }) => id);
    const askedIds = new Set([...rivals, ...heard].map(({ id }) => id));
    if (claim.mayFound(askedIds, claimants)) return this.found(founders);
    return {
      answered,
      reason: "this node, or another that is its own first seed, is about to found",
    };
  }

  /** @param roundMs when the round began, in which all seeds have responded */
  #gathering(roundMs: number): string | undefined {
    const nowMs = this.peers.options.clock.monoMs();
    this.#gathersUntilMs ??= nowMs + GATHER_MS_MAX;
    this.#slowestRoundMs = Math.max(this.#slowestRoundMs, nowMs - roundMs);
    const silenceMs = Math.min(SILENCE_MS_MAX, SILENCE_PER_ROUND * this.#slowestRoundMs);
    const untilMs = Math.min(this.#gathersUntilMs, this.#arrivedMs + silenceMs);
    return nowMs < untilMs ? "further nodes are still arriving" : undefined;
  }

  /** Why this node cannot found a cluster with these seeds, which have all responded. */
  private async obstacleBeside(
    fresh: readonly LayoutMember[],
    round: number,
  ): Promise<string | undefined> {
    const { seeds, self, replaces } = this.config;
    const [first] = seeds;
    if (first === undefined)
      return (
        "this data directory has waited for seeds before, and now there are none; give them again, or move the " +
        "directory away to start a cluster of one"
      );
    if (this.isFirstSeed && replaces !== "" && !hasCluster(this.peers.options.hello()))
      return (
        `no seed has a cluster in which to replace "${replaces}"; add a member of that cluster to seeds, or ` +
        "remove replace to found an empty one"
      );
    if (this.isFirstSeed) return addressObjection(this.peers.options, self, first, fresh);
    const reason = `${first}: the first seed has no cluster yet`;
    if (round < FOUNDING_ROUNDS) return reason;
    const mayBeOfInit = fresh.every(({ id }) => id !== self.id);
    return (
      `${reason}. It founds one only if it is the first of its own seeds too, and all of those respond; ` +
      `give all nodes one list of seeds, in the same order${mayBeOfInit ? FOUND_AGAIN : ""}`
    );
  }

  /**
   * The nodes that respond at their advertised addresses, of the seeds and of those that have asked.
   * @param answerAt the response at an address in this round, which spares a call
   */
  async #callable(
    seeds: readonly LayoutMember[],
    answerAt: (address: PeerAddress) => Heard | string | undefined,
  ): Promise<Founders> {
    const known = [...this.waiting.values(), ...seeds];
    const responding = new Map([[this.config.self.id, this.peers.options.hello().versions]]);
    for (const { id, peerAddress } of known) {
      const answer = answerAt(peerAddress);
      if (typeof answer === "object" && answer.id === id) responding.set(id, answer.versions);
    }
    const unchecked = new Map(known.map((one) => [one.id, one]));
    for (const id of responding.keys()) unchecked.delete(id);
    await callEach(this.peers.options.clock, [...unchecked.values()], async (member) => {
      const versions = await this.#versionsAt(member);
      if (versions !== undefined) responding.set(member.id, versions);
    });
    const callable = known.filter(({ id }) => responding.has(id));
    return { callable, version: Math.min(...responding.values().map(({ max }) => max)) };
  }

  /** `undefined` unless the node responds at its address. */
  async #versionsAt({ id, name, peerAddress }: LayoutMember): Promise<VersionRange | undefined> {
    const answer = await this.peers
      .knock(peerAddress, EMPTY_KNOCK, ASK_TIMEOUT_MS)
      .then(
        ({ hello }) => (hello.nodeId === id ? hello.versions : "another node responds there"),
        reasonOf,
      );
    if (typeof answer !== "string") return answer;
    this.peers.options.logger.warn("join_postponed", {
      node: name,
      reason: `${peerAddress}: ${answer}`,
    });
    return undefined;
  }

  private found({ callable, version }: Founders): FoundCluster {
    const { config, directory, peers } = this;
    const { q, clusterId, clusterSecret } = directory.identity;
    // Of the nodes with one name, the last of this list is in the layout. The others are refused when they ask again.
    const all = [...callable, config.self];
    const byName = new Map(all.map((one) => [one.name, one]));
    const members = [...new Map(byName.values().map((one) => [one.id, one])).values()];
    const layout = assignLayout({ version: 1, q, n: config.n, members });
    peers.options.logger.info("cluster_founded", { nodes: members.length, partitions: q });
    return { clusterId, clusterSecret, layouts: LayoutState.first(layout), version };
  }

  /** The responses are in the order of the seeds. */
  private async askAll(seeds: readonly PeerAddress[]): Promise<(Heard | string)[]> {
    const answers: (Heard | string)[] = [];
    await callEach(this.peers.options.clock, [...seeds.entries()], async ([at, seed]) => {
      answers[at] = await this.ask(seed);
    });
    return answers;
  }

  /** The responses of those that are still at their addresses. */
  private async askRivals(rivals: readonly Rival[]): Promise<Heard[]> {
    const answers = await Promise.all(rivals.map(({ peerAddress }) => this.ask(peerAddress)));
    return answers.filter(
      (answer, at): answer is Heard => typeof answer !== "string" && answer.id === rivals[at]?.id,
    );
  }

  /** The node's response, or the reason why there is none. */
  private async ask(address: PeerAddress): Promise<Heard | string> {
    const { peers } = this;
    const { self: member, replaces } = this.config;
    if (address === member.peerAddress)
      return {
        ...NO_CLAIM,
        of: { kind: "fresh", member },
        id: member.id,
        hasOtherCluster: false,
        versions: peers.options.hello().versions,
      };
    const claim = this.isFirstSeed && { isClaiming: this.claim.isClaiming };
    try {
      const { hello, ...answer } = await askToJoin(
        (message) => peers.knock(address, message, ASK_TIMEOUT_MS),
        { member, replaces, ...claim },
      );
      const hasOtherCluster =
        hasCluster(hello) && !equalBytes(hello.clusterId, peers.options.hello().clusterId);
      return { ...answer, id: hello.nodeId, hasOtherCluster, versions: hello.versions };
    } catch (thrown) {
      if (thrown instanceof HutchError) throw thrown;
      refuseOtherVersion(thrown, address);
      // The seed is not up yet, or of another cluster. The log says which, and the next round retries.
      const reason = `${address}: ${reasonOf(thrown)}`;
      peers.options.logger.debug("knock_failed", { reason });
      return reason;
    }
  }
}

function startingMemberIn(heard: readonly Heard[]): string | undefined {
  const { of } = heard.find(({ hasOtherCluster }) => hasOtherCluster) ?? {};
  return of?.kind === "fresh" ? `${of.member.name} has a cluster, and is starting` : undefined;
}

/** Throws `duplicate-node-id`. */
function asMember({ identity, view }: NodeParts, request: JoinRequest): ClaimAnswer["of"] {
  const { member, replaces } = request;
  const layouts = view.state;
  const known = layouts.members.has(member.id) ? [] : [...layouts.members.values()];
  const namesake = known.find(
    ({ id, name }) => name === member.name && ![id, name].includes(replaces),
  );
  if (namesake !== undefined) throw nameTaken(request, namesake.id, view);
  const { clusterId, clusterSecret, fork } = identity;
  const cluster = { clusterId, clusterSecret, layouts };
  return fork === undefined ? { kind: "formed", ...cluster } : { kind: "forked", fork, ...cluster };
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
