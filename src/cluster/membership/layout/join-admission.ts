/**
 * Decides which joins a member applies by itself: those whose nodes are up and have room (`space-estimate.ts`). The
 * joins are judged together, because each takes a part of the data that the others would get.
 *
 * A join that does not fit *waits*. It is not staged, so that it holds up no other change, and only the members that
 * its node keeps asking remember it. Gossip knows no node outside the layouts, so an operator who forces the join
 * through another member gets the node's description from them.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { type Message, list, message } from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { WaitingJoin } from "../../../administration/findings.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import { type LayoutMember, MEMBER } from "../../../ring/layout.ts";
import { type LayoutChange, STAGED_MAX } from "../../../ring/staged-changes.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { hear, survey } from "../../peers/topics.ts";
import { EarlyReplacements } from "./early-replacements.ts";
import type { Proposal } from "./layout-vote.ts";
import { type Shortage, reachAdvice, shortageText, shortagesOf } from "./space-estimate.ts";

export type Join = Extract<LayoutChange, { readonly kind: "join" }>;

/** A member forgets a node that has not asked for this long. */
const FORGET_AFTER_MS = 15_000;
const ANSWER_TIMEOUT_MS = 1000;

/** The nodes whose joins wait at a member. The question has no body. */
export const NEWCOMERS: Message<readonly LayoutMember[]> = message(list(MEMBER, STAGED_MAX));

interface Request {
  readonly join: Join;
  readonly askedMs: number;
  /** `undefined` while the join is staged. */
  readonly obstacle: WaitingJoin | undefined;
}

export interface Verdict {
  /** `undefined` if no join fits. */
  readonly proposal: Proposal | undefined;
  /** The nodes whose staged joins this member has to withdraw. */
  readonly withdrawn: readonly NodeId[];
}

export class JoinAdmission {
  readonly early: EarlyReplacements;
  readonly #node: LocalNode;
  /** Later than the stamps of this member's earlier runs. */
  readonly #startedHlc: number;
  /** The joins that this member has staged at their nodes' request, or that wait here. */
  readonly #requests = new Map<NodeId, Request>();
  /** The result of the last `survey`. */
  #surveyed: readonly LayoutMember[] = [];

  constructor(node: LocalNode) {
    this.#node = node;
    this.early = new EarlyReplacements(node);
    this.#startedHlc = node.tick();
  }

  /** Notes the request of a node whose join is not staged. Returns why it waits, or "" if it is to be staged. */
  asked(join: Join): string {
    const { id } = join.member;
    this.#forgetOld();
    const obstacle = this.#requests.get(id)?.obstacle;
    this.#remember({ join, obstacle, askedMs: this.#node.clock.monoMs() });
    return obstacle === undefined ? "" : `${obstacle.reason}; ${obstacle.remedy}`;
  }

  waiting(): WaitingJoin[] {
    return this.#waiting().flatMap(({ obstacle }) => obstacle ?? []);
  }

  answer(): Uint8Array {
    return NEWCOMERS.encode(this.#waiting().map(({ join }) => join.member));
  }

  /** The nodes whose joins are staged, or wait at any member. */
  async survey(): Promise<readonly LayoutMember[]> {
    const { view, cluster } = this.#node;
    const question = { topic: "joins", body: EMPTY_BYTES } as const;
    const answers = await survey(
      view.others.filter((id) => view.isUp(id)),
      (id) => hear(cluster.relay, id, question, NEWCOMERS, ANSWER_TIMEOUT_MS, "client"),
    );
    const joins = [...this.#staged(), ...this.#waiting().map(({ join }) => join)];
    this.#surveyed = [...joins.map(({ member }) => member), ...[...answers.values()].flat()];
    return this.#surveyed;
  }

  /** A node that has asked to join, so that it can be called. */
  newcomerOf(node: NodeId): LayoutMember | undefined {
    if (this.#node.view.state.removed.has(node)) return undefined;
    const join =
      this.#staged().find(({ member }) => member.id === node) ?? this.#requests.get(node)?.join;
    return join?.member ?? this.#surveyed.find(({ id }) => id === node);
  }

  /** The staged joins and the waiting ones. There are none while an operator's change is staged. */
  candidates(): Join[] {
    const { view } = this.#node;
    const { staged } = view.state;
    const joins = this.#staged();
    if (joins.length < staged.size) return [];
    const isDue = ({ member, replaces }: Join): boolean =>
      !staged.has(member.id) &&
      (replaces === undefined || (view.isStaying(replaces) && !view.isUp(replaces)));
    return [
      ...joins,
      ...this.#waiting()
        .map(({ join }) => join)
        .filter(isDue),
    ];
  }

  /** Leaves out joins until the rest fits. The verdict holds for the layouts at the time of the call. */
  async judge(candidates: readonly Join[]): Promise<Verdict> {
    const { config } = this.#node;
    const { state: before } = this.#node.view;
    const withdrawn: NodeId[] = [];
    for (let joins = candidates; joins.length > 0;) {
      const state = this.#withOnly(joins, before);
      const layout = state.next(config.n);
      const shortages = await shortagesOf(this.#node, layout);
      if (shortages.length === 0) return { proposal: { layout, lost: state.lost }, withdrawn };
      const culprits = culpritsOf(shortages, joins);
      for (const [join, shortage] of culprits)
        if (this.#refuse(join, shortage)) withdrawn.push(join.member.id);
      joins = joins.filter((join) => !culprits.has(join));
    }
    return { proposal: undefined, withdrawn };
  }

  #withOnly(joins: readonly Join[], state: LayoutState): LayoutState {
    const wanted = new Set(joins.map(({ member }) => member.id));
    const others = [...state.staged.keys()].filter((node) => !wanted.has(node));
    const changes = [...others.map((node) => ({ kind: "none", node }) as const), ...joins];
    return state.stage(changes, { hlc: Number.MAX_SAFE_INTEGER, node: this.#node.id });
  }

  /** Returns true if the join is to be withdrawn. An operator's join stays staged, unless it is an orphan. */
  #refuse(join: Join, shortage: Shortage): boolean {
    const { view, logger, clock } = this.#node;
    const { id, name } = join.member;
    const request = this.#requests.get(id);
    const isOrphan = this.#isOrphan(id);
    if (request === undefined && !isOrphan) return false;
    const force =
      join.replaces === undefined
        ? `\`hutch layout stage --node ${name} --action join\` and \`hutch layout apply --force\``
        : `\`hutch replace ${view.nameOf(join.replaces)} --with ${name} --force\``;
    // A forced change would wait for a new node that cannot be called.
    const remedy =
      shortage.kind === "silent"
        ? reachAdvice(shortage.name)
        : `give ${shortage.name} more disk space, or force the join with ${force}`;
    const obstacle = { name, reason: shortageText(shortage), remedy };
    const wasStaged = isOrphan || request?.obstacle === undefined;
    this.#remember({
      join,
      obstacle,
      askedMs: wasStaged ? clock.monoMs() : request.askedMs,
    });
    if (wasStaged) logger.warn("join_postponed", { node: name, reason: obstacle.reason });
    return wasStaged;
  }

  /**
   * Only the member that has staged a join knows whether an operator asked for it. If that member is down or has
   * restarted, the join counts as automatic, because it would otherwise stay staged for ever.
   */
  #isOrphan(node: NodeId): boolean {
    const { view, id } = this.#node;
    const stamp = view.state.stampOf(node);
    if (stamp === undefined || !view.state.staged.has(node)) return false;
    return stamp.node === id ? stamp.hlc < this.#startedHlc : !view.isUp(stamp.node);
  }

  #remember(request: Request): void {
    const { id } = request.join.member;
    if (this.#requests.size < STAGED_MAX || this.#requests.has(id)) this.#requests.set(id, request);
  }

  #staged(): Join[] {
    return [...this.#node.view.state.staged.values()].filter((change) => change.kind === "join");
  }

  #waiting(): Request[] {
    this.#forgetOld();
    return [...this.#requests.values()].filter(({ obstacle }) => obstacle !== undefined);
  }

  #forgetOld(): void {
    const { view, clock } = this.#node;
    const { staged, removed } = view.state;
    for (const [id, { askedMs, obstacle }] of this.#requests) {
      const isStagedHere = obstacle === undefined && staged.has(id);
      const isOld = !isStagedHere && clock.monoMs() - askedMs > FORGET_AFTER_MS;
      if (isOld || view.planned.has(id) || removed.has(id)) this.#requests.delete(id);
    }
  }
}

/** A joining node answers for its own disk. If only a member is short, one join is left out, and a replacement last. */
function culpritsOf(shortages: readonly Shortage[], joins: readonly Join[]): Map<Join, Shortage> {
  const culprits = new Map<Join, Shortage>();
  for (const shortage of shortages) {
    const join = joins.find(({ member }) => member.id === shortage.node);
    if (join !== undefined) culprits.set(join, shortage);
  }
  if (culprits.size > 0) return culprits;
  const last = joins.findLast(({ replaces }) => replaces === undefined) ?? joins.at(-1)!;
  return culprits.set(last, shortages[0]!);
}
