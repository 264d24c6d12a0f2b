/**
 * Finds out what is at the addresses of this node's seeds, and of the members that are down or cannot be called, so
 * that a finding can tell a misconfigured node from a dead one. The knocks are anonymous, and change nothing.
 *
 * The survey has no timer. It knocks only when it is asked, and not at the address of a working member, so a healthy
 * cluster pays nothing. All callers share the knocks, and a result is reused for a while, because dashboards poll.
 */
import type { KnockOutcome, KnockResult } from "../../administration/knocks.ts";
import { equalBytes } from "../../base/bytes.ts";
import { messageOf } from "../../base/errors.ts";
import { LinkMismatchError, LinkRefusedError, type PeerAddress } from "../../ports/transport.ts";
import type { NodeWith } from "../local/node/local-node.ts";
import type { PeerClient } from "../peers/peer-client.ts";
import { ANONYMOUS, knockAnonymously } from "../peers/peer-knock.ts";
import type { Hello } from "../peers/peer-protocol.ts";
import { hasCluster } from "../peers/peer-refusal.ts";

type NodeParts = NodeWith<"id" | "identity" | "config" | "clock" | "logger" | "ports" | "view">;

/** The survey covers this many seeds, and this many members. The others show once these are fixed. */
export const ADDRESSES_MAX = 8;
const KNOCK_TIMEOUT_MS = 2000;
/** Half of the time that a node has for its facts. A later response serves the next caller. */
const WAIT_MS_MAX = 500;
/** A result is reused for longer in a larger cluster, so that one address gets at most 20 knocks a second. */
export const REUSE_MS_MIN = 1000;
const REUSE_MS_PER_MEMBER = 50;

/** The statuses of `peer-refusal.ts`. A node without a key cannot read a greeting that was made with one. */
const OUTCOME_BY_STATUS: Readonly<Record<number, KnockOutcome>> = {
  400: "other-key",
  401: "other-key",
  412: "other-clock",
  421: "other-name",
  426: "other-version",
  503: "starting",
};

type Target = Pick<KnockResult, "address" | "member">;

interface Knock {
  /** The last response, or why there was none. */
  heard: Hello | KnockOutcome;
  ended: Promise<void>;
  /** Infinite while the knock runs. */
  staleMs: number;
}

export class AddressSurvey {
  readonly #node: NodeParts;
  readonly #peers: PeerClient;
  /** Only the addresses of the last targets. */
  #knocks = new Map<PeerAddress, Knock>();
  /** The marks of the running knocks that have not arrived at this process. */
  readonly #marks = new Set<number>();

  constructor(node: NodeParts, peers: PeerClient) {
    this.#node = node;
    this.#peers = peers;
  }

  /** Knocks where the result is stale. Resolves when all knocks have ended, or after `waitMs`. */
  async refresh(waitMs = WAIT_MS_MAX): Promise<void> {
    const addresses = new Set(this.#targets().map(({ address }) => address));
    this.#knocks = new Map(addresses.values().map((address) => [address, this.#current(address)]));
    const running = [...this.#knocks.values()].filter(({ staleMs }) => staleMs === Infinity);
    if (running.length === 0 || waitMs === 0) return;
    const late = Promise.withResolvers<void>();
    const timer = this.#node.clock.after(waitMs, late.resolve);
    await Promise.race([Promise.all(running.map(({ ended }) => ended)), late.promise]);
    timer.cancel();
  }

  /** The results as of the last `refresh`. */
  results(): KnockResult[] {
    return this.#targets().map((target) => {
      const heard = this.#knocks.get(target.address)?.heard ?? "silent";
      return { ...target, ...this.#judge(heard, target) };
    });
  }

  noteKnock({ nodeId, incarnation }: Hello): void {
    if (nodeId === ANONYMOUS) this.#marks.delete(incarnation);
  }

  #targets(): Target[] {
    const { view, config } = this.#node;
    const missing: Target[] = [];
    // A node that has copied `advertise` from its seed takes that seed for itself, and founds a cluster of one.
    const working = new Set(view.others.length === 0 ? [] : [config.self.peerAddress]);
    for (const id of view.others) {
      const address = view.addressOf(id);
      if (address === undefined) continue;
      if (view.isUp(id) && view.incarnationOf(id) > 0 && !this.#peers.cannotCall(id))
        working.add(address);
      else missing.push({ address, member: { id, name: view.nameOf(id) } });
    }
    const seeds = [...new Set(config.seeds)].filter((seed) => !working.has(seed));
    return [
      ...seeds.slice(0, ADDRESSES_MAX).map((address) => ({ address })),
      ...missing.slice(0, ADDRESSES_MAX),
    ];
  }

  #current(address: PeerAddress): Knock {
    const { clock, view } = this.#node;
    const last = this.#knocks.get(address);
    if (last !== undefined && clock.monoMs() < last.staleMs) return last;
    const knock: Knock = {
      heard: last?.heard ?? "silent",
      staleMs: Infinity,
      ended: this.#listenAt(address).then((heard) => {
        knock.heard = heard;
        knock.staleMs =
          clock.monoMs() + Math.max(REUSE_MS_MIN, REUSE_MS_PER_MEMBER * view.members.size);
      }),
    };
    return knock;
  }

  async #listenAt(address: PeerAddress): Promise<Knock["heard"]> {
    const { id, ports } = this.#node;
    const mark = ports.random.u32();
    this.#marks.add(mark);
    try {
      const { hello } = await knockAnonymously(this.#peers.options, address, KNOCK_TIMEOUT_MS, {
        mark,
      });
      // A copy of a single node's directory, as in a machine image, has its ids, but is a cluster of its own.
      return hello.nodeId === id && this.#marks.has(mark) ? "other-cluster" : hello;
    } catch (thrown) {
      this.#node.logger.debug("knock_failed", { address, reason: messageOf(thrown) });
      if (thrown instanceof LinkMismatchError) return thrown.mismatch;
      const status = thrown instanceof LinkRefusedError ? thrown.status : 0;
      return OUTCOME_BY_STATUS[status] ?? "silent";
    } finally {
      this.#marks.delete(mark);
    }
  }

  #judge(heard: Knock["heard"], { member }: Target): Pick<KnockResult, "outcome" | "responderId"> {
    if (typeof heard === "string") return { outcome: heard };
    const { id, identity } = this.#node;
    if (!hasCluster(heard)) return { outcome: "starting" };
    if (!equalBytes(heard.clusterId, identity.clusterId)) return { outcome: "other-cluster" };
    const { nodeId: responderId } = heard;
    if (responderId === id) return { outcome: "this-node", responderId };
    const isExpected = member === undefined || member.id === responderId;
    return { outcome: isExpected ? "member" : "other-member", responderId };
  }
}
