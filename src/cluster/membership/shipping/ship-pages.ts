/**
 * The durable records of one tree in key order, as pages for shipping. A worker packs several pages at a time
 * (`pack-pages.ts`), and the next ones while those are sent.
 */
import { EMPTY_BYTES, equalBytes } from "../../../base/bytes.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../../quorum/operation.ts";
import { boundsIn } from "../../local/keyspace/partition-scan.ts";
import type { TreeId } from "../../repair/anti-entropy/exchange-codec.ts";
import type { ExchangeSide } from "../../repair/anti-entropy/exchange-side.ts";
import { LeafVerdicts } from "./leaf-verdicts.ts";
import type { Packed, PackTask } from "./pack-pages.ts";
import type { ShipPage } from "./ship-messages.ts";

/** A page fills at most this part of a table, unless it has a single record. */
const PAGE_SHARE = 1 / 8;
/** The event loops copy and check a page in one turn, and the requests on its link wait behind it. */
const PAGE_BYTES_MAX = 512 * 1024;
/** One job packs this part of a table. */
const JOB_SHARE = 1 / 4;
/** An older page is packed again, long before one of its values can be deleted and collected. */
const GC_DELAY_SHARE = 1 / 8;

export interface VouchedPage extends ShipPage {
  /** See `ShipRequest`. */
  readonly ownedSince: number;
  /** Unix ms. */
  readonly readMs: number;
}

export class ShipPages {
  readonly #side: ExchangeSide;
  readonly #tree: TreeId;
  #ready: VouchedPage[] = [];
  #ahead: Promise<VouchedPage[]> | undefined;

  constructor(side: ExchangeSide, tree: TreeId) {
    this.#side = side;
    this.#tree = tree;
  }

  /** The page that begins at `lower`; one at a time. Throws `CorruptionError`. */
  async read(lower: Uint8Array): Promise<VouchedPage> {
    if (!this.#isNext(lower)) {
      this.#ready = (await this.#ahead) ?? [];
      if (!this.#isNext(lower)) this.#ready = await this.#pack(lower);
      const { upper } = this.#ready.at(-1)!; // a job packs at least one page
      this.#ahead = upper.length === 0 ? undefined : this.#pack(upper);
      // The read that needs these pages reports the failure.
      this.#ahead?.catch(() => undefined);
    }
    return this.#ready.shift()!;
  }

  #isNext(lower: Uint8Array): boolean {
    const { clock, config } = this.#side.node;
    const [page] = this.#ready;
    const isFresh =
      page !== undefined && clock.wallMs() - page.readMs < config.gcDelayMs * GC_DELAY_SHARE;
    return isFresh && equalBytes(page.lower, lower);
  }

  async #pack(lower: Uint8Array): Promise<VouchedPage[]> {
    const { store, clock, work } = this.#side.node;
    const bounds = boundsIn(this.#tree.partition, lower);
    const verdicts = new LeafVerdicts(this.#side, this.#tree);
    await work.transfers.rest();
    const task = this.#task(verdicts.confirmed(await verdicts.askWitnesses()));
    const readMs = clock.wallMs();
    const { pages } = await work.transfers.timed(
      store.ranges.read<PackTask, Packed>("pack", bounds, task),
    );
    return pages.map((page, at) => ({
      ...page,
      readMs,
      lower: pages[at - 1]?.upper ?? lower,
      upper: equalBytes(page.upper, bounds.upper) ? EMPTY_BYTES : page.upper,
    }));
  }

  #task(confirmed: Uint8Array | undefined): PackTask {
    const { node, facts } = this.#side;
    const { tableBytes } = node.store.ingestion;
    const tree = this.#tree;
    return {
      tree,
      usualCopies: DEFAULT_BUCKET_PROPERTIES.n,
      unusualCopies: node.cluster.copies.unusual(),
      pageBytes: Math.min(PAGE_BYTES_MAX, Math.ceil(tableBytes * PAGE_SHARE)),
      bytesMax: tableBytes * JOB_SHARE,
      confirmed,
      gcFloor: facts.gcFloorOf(tree.partition),
      ownedSince: facts.vouchedSinceOf(tree.partition),
      nowMs: node.nowMs(),
    };
  }
}
