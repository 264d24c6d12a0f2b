/** What this node knows about incomplete replicas without asking others. `http/admin/transfer-routes.ts` sums it up. */
import type { NodeTransfer } from "../../../administration/transfers.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { replacementAdvice } from "../../membership/layout/replacement-advice.ts";
import { spaceAdvice } from "../../membership/layout/space-advice.ts";
import type { TransferMeter } from "../../membership/layout/transfer-meter.ts";
import { type ClusterReport, byName, isCompleteReplica, nameInLayouts } from "./cluster-report.ts";
import { StopCheck } from "./stop-check.ts";

export class Transfers {
  readonly #node: LocalNode;
  readonly #report: ClusterReport;
  readonly #meter: TransferMeter | undefined;

  /** @param meter undefined on a single node */
  constructor(node: LocalNode, report: ClusterReport, meter: TransferMeter | undefined) {
    this.#node = node;
    this.#report = report;
    this.#meter = meter;
  }

  get isLayoutChanging(): boolean {
    return this.#node.view.isChanging;
  }

  own(): NodeTransfer {
    const { data, store, time, work } = this.#node;
    const isSound =
      store.failure === undefined && store.refusal === "" && store.stats().lostRanges === 0;
    const isInService = !this.#report.isDraining && !time.trusted.isOutvoted;
    return {
      serves: data.state.phase === "serving" && isSound && isInService,
      votes: !data.terms.isSilent,
      limitBytesPerSecond: work.transfers.bytesPerSecond,
      handover: this.#meter?.handover,
      catchUp: this.#meter?.catchUp,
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

  replacementAdvice(name: string): string | undefined {
    const { view } = this.#node;
    const lost = view.layout.members.find((member) => member.name === name);
    return lost && replacementAdvice(view, lost.id);
  }

  spaceAdvice(full: readonly string[]): string {
    const { view, config } = this.#node;
    return this.#meter === undefined ? "" : spaceAdvice(view, full, config.n);
  }

  stopCheck(names: readonly string[]): StopCheck {
    return new StopCheck(this.#node, names);
  }
}
