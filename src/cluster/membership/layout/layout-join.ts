/**
 * How a node joins a running cluster.
 *
 *   the node     asks members in turn to stage its join, until a layout includes it
 *   the member   checks that the name is free, stages the join and, if configured, applies it after a short delay, so
 *                that nodes which join together share one layout version. It waits for a running layout change to end,
 *                unless the join replaces a lost node. The replacement of the only node that is down has no delay.
 *                A join waits while its node is down or lacks the disk space (`join-admission.ts`)
 *
 * Of two nodes that ask with one name, a layout takes only one (`ring/next-layout.ts`), and the other is refused then.
 *
 * In a large cluster, nodes ask the aggregator (`layout-spread.ts`) first, and other members leave the vote to it for a
 * while, so that many joins do not compete in votes.
 */
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { Timer } from "../../../ports/clock.ts";
import { type LayoutMember, MEMBER, MEMBER_TEXT_BYTES_MAX } from "../../../ring/layout.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { ask } from "../../peers/topics.ts";
import { type Join, JoinAdmission } from "./join-admission.ts";
import type { LayoutManager } from "./layout-manager.ts";
import { aggregatorOf } from "./layout-spread.ts";
import { expectNoNamesakes, membersCalled, selectorOf } from "./namesakes.ts";
import { PARTITION_WARNING, initAdvice, isMajorityUp } from "./replacement-advice.ts";
import {
  type Message,
  type ValueOf,
  flag,
  message,
  struct,
  text,
} from "../../../base/encoding/message-table.ts";

const FORMAT = 1;
/** The delay from staging a join to applying it, in gossip intervals. Nodes that join within it share one version. */
const SETTLE_INTERVALS = 5;
/** A member lets this many of its delays pass before it applies joins in place of the aggregator. */
const DEFERRALS_MAX = 3;
/** An estimate asks every node. While it refuses the same joins, the pause before the next one doubles up to this. */
const REFUSAL_PAUSE_MS_MAX = 60_000;
const ASK_EVERY_MS = 1000;
/** Many nodes may be asking a few, so each pauses for a multiple of the time that its request has taken. */
const PAUSE_PER_REQUEST = 4;
const PAUSE_MS_MAX = 8000;
const ASK_TIMEOUT_MS = 3000;
/** A node whose join waits logs the reason this often. */
const WARN_EVERY_MS = 30_000;
const TAKEN = new Uint8Array([1]);

/** A joining node's description of itself. */
export const newcomer = {
  member: MEMBER,
  /** The name or the id of the member that it replaces, or "". */
  replaces: text(MEMBER_TEXT_BYTES_MAX),
};
/** `isApplied`: the join is to be applied, not only staged. */
const QUESTION = struct({ isApplied: flag, ...newcomer });
export const JOIN: Message<ValueOf<typeof QUESTION>> = message(QUESTION, FORMAT);

/** The last verdict, if no join fitted. */
interface Refusal {
  /** The layout state and the joins that were judged. */
  readonly subject: string;
  readonly pauseMs: number;
  readonly untilMs: number;
}

export class LayoutJoin {
  readonly admission: JoinAdmission;
  private readonly node: LocalNode;
  private readonly layouts: LayoutManager;
  private asking: Timer | undefined;
  private applying: Timer | undefined;
  /** The members when this node started. */
  private readonly firstMembers: ReadonlySet<NodeId>;
  /** When this node last logged that its join waits; `undefined` unless that was the last response. */
  private warnedMs: number | undefined;
  private refusal: Refusal | undefined;
  private isApplying = false;
  private deferrals = 0;
  private isStopped = false;

  constructor(node: LocalNode, layouts: LayoutManager) {
    this.node = node;
    this.layouts = layouts;
    this.admission = new JoinAdmission(node);
    this.firstMembers = new Set(node.view.planned.keys());
  }

  /** Asks to join, if no layout includes this node. */
  start(): void {
    if (!this.node.view.isMember) void this.ask();
    // A change that was staged when the node stopped is still wanted.
    this.applyLater();
  }

  stop(): void {
    this.isStopped = true;
    this.asking?.cancel();
    this.applying?.cancel();
  }

  private async ask(attempt = 0): Promise<void> {
    const { clock, view, events, id } = this.node;
    // A removed node does not ask to join again.
    if (this.isStopped || view.isMember || this.layouts.isRemoved(id)) return;
    const node = this.memberToAsk(attempt);
    const startMs = clock.monoMs();
    try {
      this.expectNoNewNamesake();
      if (node !== undefined) await this.askOne(node);
    } catch (thrown) {
      if (thrown instanceof HutchError && REFUSALS.has(thrown.code)) {
        events.failed.tell(thrown);
        return;
      }
      this.logWait(node, thrown);
    }
    if (this.isStopped) return;
    const pauseMs = Math.min(PAUSE_MS_MAX, PAUSE_PER_REQUEST * (clock.monoMs() - startMs));
    this.asking = clock.after(Math.max(ASK_EVERY_MS, pauseMs), () => void this.ask(attempt + 1));
  }

  private memberToAsk(attempt: number): NodeId | undefined {
    const { config, view, ports } = this.node;
    const remaining = view.others.filter((other) => view.nameOf(other) !== config.replaces);
    const up = remaining.filter((other) => view.isUp(other));
    const candidates = [up, remaining].find(({ length }) => length > 0) ?? view.others;
    // All waiting nodes ask one member, which can then tell whether they fit together.
    if (this.warnedMs !== undefined) return aggregatorOf(view) ?? candidates.toSorted()[0];
    const any = candidates[ports.random.u32() % Math.max(1, candidates.length)];
    // This node may be unable to reach the aggregator.
    return attempt % 2 === 0 ? (aggregatorOf(view) ?? any) : any;
  }

  /** A member would take a node that replaces its own name for the successor of one that has just done so. */
  private expectNoNewNamesake(): void {
    const { config, view } = this.node;
    const { self: member, replaces } = config;
    const namesake = view.layout.members.find(
      ({ id, name }) =>
        name === member.name &&
        !this.firstMembers.has(id) &&
        view.members.get(id)?.liveness === "alive",
    );
    if (namesake !== undefined && replaces === member.name)
      throw nameTaken({ member, replaces: "" }, namesake.id, view);
  }

  private logWait(node: NodeId | undefined, thrown: unknown): void {
    const { clock, logger } = this.node;
    const fields = { node, reason: messageOf(thrown) };
    if (!(thrown instanceof HutchError) || thrown.data["isPostponed"] !== true) {
      this.warnedMs = undefined;
      return logger.info("join_waits", fields);
    }
    if (clock.monoMs() - (this.warnedMs ?? -Infinity) < WARN_EVERY_MS) return;
    this.warnedMs = clock.monoMs();
    logger.warn("join_waits", fields);
  }

  private async askOne(node: NodeId): Promise<void> {
    const { peers, config } = this.node;
    const { self: member, areJoinsApplied: isApplied, replaces } = config;
    const body = JOIN.encode({ member, isApplied, replaces });
    await ask(peers, node, { topic: "join", body }, ASK_TIMEOUT_MS, "client");
  }

  /** Handles a join request. Throws `duplicate-node-id`, `node-alive`, `layout-conflict`, `DecodeError`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const { member, isApplied, replaces } = JOIN.decode(body);
    const { layouts } = this;
    const { newest, staged } = layouts.current;
    if (newest.members.some(({ id }) => id === member.id)) return TAKEN;
    const replaced = this.placeOf(member, replaces);
    const isStaged = staged.get(member.id)?.kind === "join";
    const join = { kind: "join", member, replaces: replaced } as const;
    // An operator decides on a join that is only to be staged.
    const isAutomatic = isApplied && this.node.config.areJoinsApplied;
    if (!isStaged) await (isAutomatic ? this.stage(join) : layouts.stage([join]));
    if (!isApplied) return TAKEN;
    if (!isStaged && replaced !== undefined && this.node.view.down.length === 1)
      void this.applyStaged();
    else this.applyLater();
    if (replaced !== undefined) this.expectMajority(member, replaced);
    return TAKEN;
  }

  /** The join stays staged. The error only tells the waiting node what to log. */
  private expectMajority({ name }: LayoutMember, replaced: NodeId): void {
    const { view } = this.node;
    if (isMajorityUp(view)) return;
    const selector = selectorOf(view, replaced);
    throw new HutchError(
      "layout-conflict",
      `Cannot replace node "${selector}" yet: no majority of the members is up to agree; start the others, or ` +
        `${PARTITION_WARNING}; only then run \`hutch replace ${selector} --with ${name} --force\``,
      { retry: "safe", data: { isPostponed: true } },
    );
  }

  /** Throws `layout-conflict` for a join that waits. */
  private async stage(join: Join): Promise<void> {
    const obstacle = this.admission.asked(join);
    if (obstacle === "") return this.layouts.stage([join]);
    this.applyLater();
    throw new HutchError("layout-conflict", obstacle, {
      retry: "safe",
      data: { isPostponed: true },
    });
  }

  /** The id of the member that it replaces. */
  private placeOf(member: LayoutMember, replaces: string): NodeId | undefined {
    const { view } = this.node;
    const { newest } = view.state;
    expectNoNamesakes(view, replaces, "bad-request");
    // A member that has changed its name is known by the new one, and in the layout by the old one.
    const [selected = replaces] = membersCalled(view, replaces);
    const old =
      newest.members.find(({ id }) => id === selected) ??
      newest.members.find(({ name }) => name === replaces);
    const namesake = newest.members.find(({ name }) => name === member.name);
    if (namesake !== undefined && namesake.id !== old?.id)
      throw nameTaken({ member, replaces }, namesake.id, view);
    if (replaces === "") return undefined;
    if (old === undefined)
      throw new HutchError(
        "bad-request",
        `Cannot replace node "${replaces}": no member is called that; if it was removed, start without --replace`,
      );
    if (view.isUp(old.id)) throw this.admission.early.refuse(member, old.id);
    return old.id;
  }

  private applyLater(): void {
    const { clock, config } = this.node;
    const { random } = this.node.ports;
    if (this.applying !== undefined || this.isStopped) return;
    const settleMs = SETTLE_INTERVALS * config.gossipIntervalMs;
    const delayMs = settleMs * (1 + (random.u32() % 1000) / 2000);
    this.applying = clock.after(delayMs, () => {
      this.applying = undefined;
      void this.applyStaged();
    });
  }

  /** Applies only joins. Operators apply other staged changes themselves. */
  private async applyStaged(): Promise<void> {
    const { layouts } = this;
    const { logger, config, view } = this.node;
    const { nextVersion } = layouts.current;
    // A new node learns of its own staged join, but only another node can find out whether it can be called.
    const joins = view.isMember ? this.admission.candidates() : [];
    if (joins.length === 0 || !config.areJoinsApplied) {
      this.deferrals = 0;
      return;
    }
    // The running layout change may be waiting for the very node that is being replaced.
    const isUrgent = joins.some(({ replaces }) => replaces !== undefined);
    try {
      const isDue = isUrgent || layouts.progress() === undefined;
      if (isDue && !this.isApplying && !this.defers()) await this.apply(joins);
    } catch (thrown) {
      logger.info("join_not_applied", { version: nextVersion, reason: messageOf(thrown) });
    }
    this.applyLater();
  }

  private async apply(joins: readonly Join[]): Promise<void> {
    const { layouts, admission } = this;
    const { nextVersion, hash } = layouts.current;
    const subject = [hash, ...joins.map(({ member }) => member.id)].join();
    const last = this.refusal?.subject === subject ? this.refusal : undefined;
    if (last !== undefined && this.node.clock.monoMs() < last.untilMs) return;
    this.isApplying = true;
    try {
      const { proposal, withdrawn } = await admission.judge(joins);
      const isSettled = proposal === undefined && withdrawn.length === 0;
      this.refusal = isSettled ? this.refusalAfter(last, subject) : undefined;
      if (this.isStopped || layouts.current.nextVersion !== nextVersion) return;
      if (withdrawn.length > 0)
        await layouts.stage(withdrawn.map((node) => ({ kind: "none", node })));
      // A new layout would discard a change that an operator has staged meanwhile.
      const isWanted =
        layouts.current.nextVersion === nextVersion && admission.candidates().length > 0;
      if (proposal === undefined || !isWanted) return;
      if (proposal.lost.length > 0 || layouts.progress() === undefined)
        await layouts.propose(proposal);
    } finally {
      this.isApplying = false;
    }
  }

  private refusalAfter(last: Refusal | undefined, subject: string): Refusal {
    const { clock, config } = this.node;
    const firstMs = SETTLE_INTERVALS * config.gossipIntervalMs;
    const pauseMs = Math.min(last === undefined ? firstMs : 2 * last.pauseMs, REFUSAL_PAUSE_MS_MAX);
    return { subject, pauseMs, untilMs: clock.monoMs() + pauseMs };
  }

  private defers(): boolean {
    const { view, id } = this.node;
    const isDeferred = (aggregatorOf(view) ?? id) !== id && this.deferrals < DEFERRALS_MAX;
    this.deferrals = isDeferred ? this.deferrals + 1 : 0;
    return isDeferred;
  }
}

/** A member that is up at another address is healthy, so the error must not advise its removal. */
export function nameTaken(
  {
    member: { name, peerAddress },
    replaces,
  }: { readonly member: LayoutMember; readonly replaces: string },
  namesake: NodeId,
  view: LocalNode["view"] | undefined,
): HutchError {
  // A member that was not heard yet counts as up, at the address that it had when it joined.
  const isElsewhere =
    view?.isUp(namesake) === true &&
    view.incarnationOf(namesake) > 0 &&
    view.addressOf(namesake) !== peerAddress;
  if (isElsewhere || replaces !== "")
    return new HutchError(
      "duplicate-node-id",
      `Cannot let the node in: another one is called "${name}"${isElsewhere ? ", and is up" : ""}; ` +
        namesakeAdvice(name, replaces, view),
    );
  const warning =
    view === undefined || isMajorityUp(view) ? "" : `${PARTITION_WARNING}; only then `;
  return new HutchError(
    "duplicate-node-id",
    `Cannot let the node in: another one is called "${name}". If this node is that member, start it with its ` +
      `own data directory; is its volume mounted? If that is lost for good, start it with \`--replace ${name}\`; ` +
      `${initAdvice(name)}; ` +
      `where one node cannot be given a flag, as in a StatefulSet, ${warning}run \`hutch remove ${name} --force\` ` +
      "and start this node again. If this is a new node, give it a name of its own with --node-id NAME",
  );
}

/** A `--replace` that names no member may be left from the node's first start, before it lost its data. */
function namesakeAdvice(
  name: string,
  replaces: string,
  view: LocalNode["view"] | undefined,
): string {
  const isStale =
    replaces !== "" &&
    view?.layout.members.every(
      (member) => ![member.id, member.name, view.nameOf(member.id)].includes(replaces),
    );
  return isStale
    ? `no member is called "${replaces}"; if this node is "${name}" and has lost its data, start it with ` +
        `\`--replace ${name}\` (${initAdvice(name)}); ` +
        `otherwise give it a name of its own with --node-id NAME, and correct --replace`
    : `give this one a name of its own with --node-id ${replaces || "NAME"}`;
}

/** Errors that a retry cannot fix. */
const REFUSALS: ReadonlySet<string> = new Set(["duplicate-node-id", "bad-request"]);
