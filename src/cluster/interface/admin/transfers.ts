/** What this node knows about incomplete replicas without asking others. `http/admin/transfer-routes.ts` sums it up. */
import type { MemberAddress, Namesakes } from "../../../administration/findings.ts";
import type { NodeTransfer } from "../../../administration/node-reports.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { ownersIn } from "../../local/view/cluster-view.ts";
import { namesakesIn } from "../../membership/layout/namesakes.ts";
import { lossAdvice } from "../../membership/layout/replacement-advice.ts";
import { spaceAdvice } from "../../membership/layout/space-advice.ts";
import type { TransferMeter } from "../../membership/layout/transfer-meter.ts";
import { type ClusterReport, byName, isCompleteReplica, nameInLayouts } from "./cluster-report.ts";
import { StopCheck } from "./stop-check.ts";

export class Transfers {
  readonly #node: LocalNode;
  readonly #report: ClusterReport;
  readonly #meter: TransferMeter;

  constructor(node: LocalNode, report: ClusterReport, meter: TransferMeter) {
    this.#node = node;
    this.#report = report;
    this.#meter = meter;
  }

  get isLayoutChanging(): boolean {
    return this.#node.view.isChanging;
  }

  own(): NodeTransfer {
    const { config, data, store, time, work } = this.#node;
    const isSound =
      store.failure === undefined && store.refusal === "" && store.stats().lostRanges === 0;
    const isInService = !this.#report.isDraining && !time.trusted.isOutvoted;
    return {
      serves: data.state.phase === "serving" && isSound && isInService,
      votes: config.isDurable && !data.terms.isSilent,
      ...(!config.isDurable && { neverVotes: true }),
      limitBytesPerSecond: work.transfers.bytesPerSecond,
      handover: this.#meter.handover,
      catchUp: this.#meter.catchUp,
    };
  }

  limit(bytesPerSecond: number): void {
    this.#node.work.transfers.bytesPerSecond = bytesPerSecond;
  }

  /** The members that are catching up, and the lost ones whose replicas are still being rebuilt. */
  recovering(): readonly string[] {
    const { view } = this.#node;
    return view.readLayout.members
      .filter(({ id }) => view.isUp(id) || view.state.removed.has(id))
      .filter(({ id }) => !isCompleteReplica(id, view))
      .map(({ id }) => nameInLayouts(id, view))
      .sort(byName);
  }

  lossAdvice(id: NodeId): string | undefined {
    const { view, config } = this.#node;
    return view.isStaying(id) ? lossAdvice(view, id, config.n) : undefined;
  }

  members(): readonly MemberAddress[] {
    const { view } = this.#node;
    return view.layout.members.map(({ id, peerAddress, zone }) => ({
      name: view.nameOf(id),
      dc: zone.dc,
      peerAddress: view.addressOf(id) ?? peerAddress,
      clientAddress: view.members.get(id)?.record.clientAddress ?? "",
    }));
  }

  stagedJoins(): readonly string[] {
    const changes = [...this.#node.view.state.staged.values()];
    return changes.flatMap((change) => (change.kind === "join" ? change.member.name : []));
  }

  namesakes(): readonly Namesakes[] {
    return namesakesIn(this.#node.view);
  }

  /** A partition counts only if one of these nodes is among its replicas. */
  partitionsShortOfVotes(neverVoting: readonly string[]): number {
    const { view, buckets } = this.#node;
    const names = new Set(neverVoting);
    const neverVotes = (id: NodeId): boolean => names.has(view.nameOf(id));
    const all = buckets.names().map((name) => buckets.get(name));
    const strong = all.filter(({ properties }) => properties.strong);
    const sizes = [...new Set(strong.map((bucket) => view.effectiveN(view.copiesOf(bucket))))];
    const isShort = (owners: readonly NodeId[]): boolean =>
      owners.some(neverVotes) &&
      owners.filter((id) => view.isUp(id) && !neverVotes(id)).length < quorumOf(owners.length);
    let count = 0;
    for (let partition = 0; partition < view.readLayout.q; partition++)
      if (sizes.some((size) => isShort(ownersIn(view.readLayout, partition, size)))) count++;
    return count;
  }

  spaceAdvice(full: readonly string[]): string {
    const { view, config } = this.#node;
    return spaceAdvice(view, full, config.n);
  }

  stopCheck(names: readonly string[]): StopCheck {
    return new StopCheck(this.#node, names);
  }
}
