/**
 * The durable records of one tree in key order, as pages for shipping. A worker packs several pages at a time
 * (`pack-pages.ts`), and the next ones while those are sent. Their memory is reused, because as garbage it would
 * cost the event loop a full collection every second.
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
/** The requests on a link wait behind a page, and the link keeps its buffer only up to 256 KiB. */
const PAGE_BYTES_MAX = 240 * 1024;
/** One job packs this part of a table. */
const JOB_SHARE = 1 / 8;
/** Its memory also has room for an ordinary last record. */
const MEMORY_SHARE = 1 / 6;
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
  /** The jobs use these two in turns. */
  readonly #memories: SharedArrayBuffer[];
  readonly #spares: SharedArrayBuffer[];
  #ready: VouchedPage[] = [];
  #ahead: Promise<VouchedPage[]> | undefined;

  /** @param spares the memory that earlier shipments have used */
  constructor(side: ExchangeSide, tree: TreeId, spares: SharedArrayBuffer[]) {
    const bytes = Math.ceil(side.node.store.ingestion.tableBytes * MEMORY_SHARE);
    this.#memories = [0, 1].map(() => spares.pop() ?? new SharedArrayBuffer(bytes));
    this.#spares = spares;
    this.#side = side;
    this.#tree = tree;
  }

  /** The page that begins at `lower`, which is valid until the next call. Throws `CorruptionError`. */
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

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled([this.#ahead]);
    this.#spares.push(...this.#memories);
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
    const { pages, grown } = await work.transfers.timed(
      store.ranges.read<PackTask, Packed>("pack", bounds, task),
    );
    const bytes = grown ?? new Uint8Array(task.memory);
    return pages.map((page, at) => ({
      records: bytes.subarray(page.start, page.end),
      ownedSince: page.ownedSince,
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
      memory: this.#memories.reverse()[0]!,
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
