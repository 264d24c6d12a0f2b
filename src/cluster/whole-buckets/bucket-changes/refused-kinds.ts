/** The buckets whose change of kind this node has refused because a member was down, for `hutch doctor`. */
import type { BucketEntry } from "../../local/buckets/bucket-entry.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"clock" | "buckets" | "view">;

/** A further bucket displaces the one that was refused longest ago. */
const REFUSALS_MAX = 16;
const REPORTED_MS = 3_600_000;

export class RefusedKinds {
  readonly #node: NodeParts;
  readonly #refusals = new Map<string, { entry: BucketEntry | undefined; untilMonoMs: number }>();

  constructor(node: NodeParts) {
    this.#node = node;
  }

  /** Follows a change that has failed as `unavailable`. */
  note(name: string): void {
    const { clock, buckets, view } = this.#node;
    if (view.down.length === 0) return;
    this.#refusals.delete(name);
    const [oldest = ""] = this.#refusals.keys();
    if (this.#refusals.size >= REFUSALS_MAX) this.#refusals.delete(oldest);
    const untilMonoMs = clock.monoMs() + REPORTED_MS;
    this.#refusals.set(name, { entry: buckets.entryOf(name), untilMonoMs });
  }

  /** Those of the last hour that have not changed since, and would be refused again. */
  names(): readonly string[] {
    const { clock, buckets, view } = this.#node;
    if (view.down.length === 0) return [];
    return [...this.#refusals]
      .filter(([name, { entry }]) => entry === buckets.entryOf(name))
      .filter(([, { untilMonoMs }]) => clock.monoMs() < untilMonoMs)
      .map(([name]) => name);
  }
}
