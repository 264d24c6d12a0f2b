/**
 * The delay of this node's network: that of its best link to its *neighbours*, the other replicas of its keys. Nodes of
 * one host or zone usually share no keys, so a far zone is far as a whole. One broken link makes neither end worse.
 */
import type { NodeId } from "../../gossip/member.ts";
import type { Layout } from "../../ring/layout.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { ECHO_WAIT_MS_MAX, WORSE_RATIO } from "../peers/health/aside-verdict.ts";
import {
  type Delay,
  FAILING_TAIL_MS,
  IN_USE_MS,
  NO_DELAY,
  bestOf,
  worseOf,
} from "../peers/health/link-delay.ts";
import type { OwnDelay } from "../peers/health/own-delay.ts";
import type { DatagramCalls } from "./datagram-calls.ts";
import { OwnLoss, SURVEYED_MAX } from "./own-loss.ts";

/** A sample of this many links in use stands for all of them. */
const LINKS_MAX = 32;
const ECHO_TIMEOUT_MS = 200;

export class OwnNetwork {
  readonly #node: LocalNode;
  readonly #calls: DatagramCalls;
  readonly #loss: OwnLoss;
  /** What each neighbour has last reported of its link to this node. */
  #reports = new Map<NodeId, { readonly delay: Delay; readonly atMs: number } | undefined>();
  #layout: Layout | undefined;
  #echoCount = 0;
  /** When this node was last judged during its join, whose transfers fill all of its links. */
  #joiningMs = -Infinity;

  constructor(node: LocalNode, calls: DatagramCalls, delay: OwnDelay) {
    this.#node = node;
    this.#calls = calls;
    this.#loss = new OwnLoss(node, calls, delay);
  }

  get lossPercent(): number | undefined {
    return this.#loss.percent;
  }

  /** As in `OwnLoss.survey`. */
  surveyLoss(extent: "any" | "whole"): void {
    this.#loss.survey(extent, () => this.#nextEchoed(SURVEYED_MAX));
  }

  noteReport(from: NodeId, delay: Delay): void {
    this.#followLayout();
    if (this.#reports.has(from))
      this.#reports.set(from, { delay, atMs: this.#node.clock.monoMs() });
  }

  /** The network is at least this bad; `undefined` while this node joins. */
  get proven(): Delay | undefined {
    const { clock, peers, view } = this.#node;
    if (view.isChanging && !view.readLayout.members.some(({ id }) => id === view.self))
      this.#joiningMs = clock.monoMs();
    if (clock.monoMs() - this.#joiningMs < IN_USE_MS) return undefined;
    const best = this.#best((node) => {
      const own = peers.delayOf(node)?.proven;
      const report = this.#reports.get(node);
      if (report === undefined || clock.monoMs() - report.atMs > IN_USE_MS) return own;
      return worseOf(own ?? report.delay, report.delay);
    });
    return best ?? NO_DELAY;
  }

  /** The network is at most this bad without `peer`; `undefined` if no other neighbour responds. */
  async possibleWithout(peer: NodeId): Promise<Delay | undefined> {
    const { peers } = this.#node;
    const known = this.#best((node) => (node === peer ? undefined : peers.delayOf(node)?.possible));
    return known ?? this.#echoWithout(peer);
  }

  /** A node whose few keys all have one coordinator uses no other link. One echo shows a distance, but no rare loss. */
  async #echoWithout(peer: NodeId): Promise<Delay | undefined> {
    const { clock } = this.#node;
    const [other] = this.#nextEchoed(1, peer);
    if (other === undefined) return undefined;
    const sentMs = clock.monoMs();
    const echo = await this.#calls.echo(other, ECHO_TIMEOUT_MS);
    return echo && { distanceMs: clock.monoMs() - sentMs, tailMs: FAILING_TAIL_MS / WORSE_RATIO };
  }

  /**
   * The neighbours take turns, and very slow ones are spared. Lossy ones come last: if one has healed, it may be the
   * only proof that a new loss is not this node's.
   */
  #nextEchoed(count: number, except?: NodeId): NodeId[] {
    const { aside } = this.#node.cluster;
    const able = this.#neighbours()
      .filter((node) => node !== except)
      .toArray();
    const fit = able.filter((node) => (aside.leaseOf(node)?.delayMs ?? 0) < ECHO_WAIT_MS_MAX);
    const next = fit.slice(0, count).map(() => fit[this.#echoCount++ % fit.length]!);
    const lossy = able.filter((node) => aside.isLossy(node) && !next.includes(node));
    return [...next, ...lossy].slice(0, count);
  }

  #best(delayOf: (node: NodeId) => Delay | undefined): Delay | undefined {
    const inUse = this.#neighbours()
      .map(delayOf)
      .filter((delay) => delay !== undefined);
    return bestOf(inUse.take(LINKS_MAX).toArray());
  }

  #neighbours(): IteratorObject<NodeId> {
    this.#followLayout();
    return this.#reports.keys().filter((node) => this.#node.view.isUp(node));
  }

  #followLayout(): void {
    const { view } = this.#node;
    const layout = view.readLayout;
    if (layout === this.#layout) return;
    const owners = view.held(layout.n).flatMap((partition) => view.owners(partition, layout.n));
    const others = owners.filter((node) => node !== view.self);
    this.#reports = new Map(others.map((node) => [node, this.#reports.get(node)]));
    this.#layout = layout;
  }
}
