/** The running links of this node, as the bucket properties define them. */
import type { LinkSummary } from "../../administration/reports.ts";
import { isLinked } from "../local/buckets/bucket-entry.ts";
import type { ClientRequests } from "../interface/clients/client-requests.ts";
import type { LocalNode } from "../local/node/local-node.ts";
import { forgetLinks } from "./link-cursors.ts";
import { unpairedWith } from "./link-group.ts";
import { Link } from "./link.ts";
import type { Restored } from "./restored.ts";

export class LinkTable {
  readonly #node: LocalNode;
  readonly #clients: ClientRequests;
  readonly #restored: Restored;
  /** By bucket, in the order of its property. */
  #links = new Map<string, readonly Link[]>();
  #isRunning = false;

  constructor(node: LocalNode, clients: ClientRequests, restored: Restored) {
    this.#node = node;
    this.#clients = clients;
    this.#restored = restored;
    restored.onVouched = () => this.#follow();
    node.events.bucketsChanged.on(() => this.#follow());
  }

  /** Settles when the cursors of removed links are deleted from the disk. */
  async start(): Promise<void> {
    this.#isRunning = true;
    this.#follow();
    await forgetLinks(this.#node, (bucket, address) =>
      this.#node.buckets.get(bucket).properties.links.includes(address),
    );
  }

  stop(): void {
    this.#isRunning = false;
    for (const link of this.all) link.stop();
  }

  get all(): readonly Link[] {
    return [...this.#links.values()].flat();
  }

  of(bucket: string): readonly Link[] {
    return this.#links.get(bucket) ?? [];
  }

  /** This runs for every new bucket, so buckets without links must cost little. */
  #follow(): void {
    const { buckets } = this.#node;
    const { outbound } = this.#node.ports;
    if (!this.#isRunning || outbound === undefined) return;
    const before = this.#links;
    this.#links = new Map();
    const kept = new Set<Link>();
    for (const { name, explicit } of buckets.table.where(isLinked).values()) {
      const { links = [] } = explicit;
      const stamp = buckets.stampOf(name);
      if (this.#restored.holdsBack(stamp)) continue;
      const own = links.map((address) => {
        const known = before.get(name)?.find(({ far }) => far.link === address);
        // If the properties were set again, a new link checks everything from the beginning.
        if (known?.stamp === stamp) return known;
        return new Link(this.#node, this.#clients, outbound, name, address);
      });
      for (const link of own) kept.add(link);
      this.#links.set(name, own);
    }
    for (const link of [...before.values()].flat()) if (!kept.has(link)) link.stop();
  }

  summaries(): readonly LinkSummary[] {
    return [...this.all.map((link) => this.#summaryOf(link)), ...this.#heldBack()];
  }

  #summaryOf({ far, summary }: Link): LinkSummary {
    const linked = this.of(far.bucket).map((link) => link.far);
    const unpaired = unpairedWith(far, linked, this.#node.identity.clusterId);
    return unpaired.length === 0 ? summary : { ...summary, unpaired };
  }

  #heldBack(): readonly LinkSummary[] {
    const { buckets, identity } = this.#node;
    const why = identity.fork === undefined ? WHY_RESTORED : WHY_FORKED;
    return [...buckets.table.where(isLinked).keys()]
      .sort()
      .flatMap((bucket) =>
        this.#restored.holdsBack(buckets.stampOf(bucket))
          ? buckets.get(bucket).properties.links.map((link) => heldBack(bucket, link, why))
          : [],
      );
  }
}

const WHY_RESTORED =
  "this cluster was rolled back to an earlier time, and may hold keys that were deleted since; to merge the " +
  "clusters, which can bring those keys back, set the links again in each of them, as `hutch link` does";
export const WHY_FORKED =
  "this cluster is a fork (--fork-cluster), and the links of a fork are off";

function heldBack(bucket: string, link: string, why: string): LinkSummary {
  return {
    bucket,
    cluster: link,
    addresses: link.split(","),
    state: "restored",
    why,
    lagSeconds: 0,
    checkedSeconds: null,
    refused: 0,
  };
}
