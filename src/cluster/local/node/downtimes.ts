/** How long the members have been down, as far as this process has seen on its monotonic clock. */
import type { NodeId } from "../../../gossip/member.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { NodeConfig } from "./node-config.ts";
import type { NodeEvents } from "./node-events.ts";
import type { ViewHolder } from "../view/view-holder.ts";

interface Parts {
  readonly clock: Clock;
  readonly events: NodeEvents;
  readonly config: Pick<NodeConfig, "passOverAfterMs">;
}

export class Downtimes {
  readonly #parts: Parts;
  readonly #views: ViewHolder;
  readonly #sinceMs = new Map<NodeId, number>();

  constructor(parts: Parts, views: ViewHolder) {
    this.#parts = parts;
    this.#views = views;
    parts.events.viewChanged.on((changes) => {
      for (const { id, after } of changes)
        if (after === undefined || views.view.isUp(id)) this.#sinceMs.delete(id);
        else this.#sinceMs.getOrInsert(id, parts.clock.monoMs());
    });
  }

  /** When a member that is down will have been so for `pass-over-after`; `Infinity` if that is turned off. */
  passOverMs(member: NodeId): number {
    const { clock, config } = this.#parts;
    return this.#sinceMs.getOrInsert(member, clock.monoMs()) + (config.passOverAfterMs || Infinity);
  }

  /** The members that are down, and for which a layout change would not wait any longer. */
  get overdue(): readonly NodeId[] {
    const nowMs = this.#parts.clock.monoMs();
    return this.#views.view.down.filter((id) => this.passOverMs(id) <= nowMs);
  }
}
