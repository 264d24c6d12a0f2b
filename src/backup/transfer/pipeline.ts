/**
 * The pipeline that moves keys into a cluster, for imports and for restores.
 *
 *   source -> selection -> pages -> a node plans and writes each key -> report, bookmark
 *
 * Several pages are in flight. Invariants:
 *
 * - Pages finish in the order of the source, so a bookmark never passes a line that is still in flight.
 * - Two pages that share a key are never in flight together, so the records of a key keep their order.
 * - A page with an increment is in flight alone, so an interruption leaves at most one such page unsettled.
 */
import { observer } from "../observer/observer.ts";
import type { Coordinators } from "./coordinators.ts";
import { type Line, Page, type Route } from "./page.ts";

/** A page is cheap to retry, fills group commits, and a node lists this many bad lines. */
const PAGE_LINES_MAX = 1000;
const PAGE_BYTES_MAX = 1024 * 1024;
/** Long lines make pages larger. The next page waits while this much is in flight. */
const FLYING_BYTES_MAX = 8 * 1024 * 1024;

export interface Sink<Item extends Line> extends Route<Item> {
  /** Called for every page that was sent, also after an error. */
  report(page: Page<Item>): void;
  /** All lines before `next` are done, and `done` has the last of them. */
  checkpoint(next: Item, done: Page<Item>): Promise<void> | void;
}

export class Pipeline<Item extends Line> {
  readonly #nodes: Coordinators;
  readonly #sink: Sink<Item>;
  readonly #flying: { readonly page: Page<Item>; readonly sent: Promise<void> }[] = [];
  #finishedCount = 0;

  constructor(nodes: Coordinators, sink: Sink<Item>) {
    this.#nodes = nodes;
    this.#sink = sink;
  }

  /** If the source fails, the lines before that place are still sent. No request outlives the call. */
  async run(source: AsyncIterable<readonly Item[]>): Promise<void> {
    try {
      for await (const page of pagesOf(source)) {
        while (this.#mustWait(page)) await this.#finishOldest(page);
        const isShared = page.lines.every(({ isForAnyNode }) => isForAnyNode);
        const node = await this.#nodes.next(isShared ? this.#finishedCount : 0);
        this.#flying.push({ page, sent: page.send(this.#sink, this.#nodes, node) });
      }
      while (this.#flying.length > 0) await this.#finishOldest();
    } finally {
      for (const { page, sent } of this.#flying) await sent.then(() => this.#sink.report(page));
    }
  }

  /** The window starts small, because the first pages meet any refusal of the whole bucket. */
  #mustWait(next: Page<Item>): boolean {
    const pages = this.#flying.map(({ page }) => page);
    return (
      pages.length >= Math.min(2 + this.#finishedCount, this.#nodes.pagesMax) ||
      pages.reduce((sum, { bytes }) => sum + bytes, 0) >= FLYING_BYTES_MAX ||
      pages.some(
        (page) => page.hasIncrement || next.hasIncrement || !page.keys.isDisjointFrom(next.keys),
      )
    );
  }

  async #finishOldest(waiting?: Page<Item>): Promise<void> {
    const { page, sent } = this.#flying.shift()!; // the callers have looked
    await sent;
    this.#sink.report(page);
    if (page.error !== undefined) throw page.error;
    this.#finishedCount++;
    const next = this.#flying[0]?.page ?? waiting;
    if (next !== undefined) await this.#sink.checkpoint(next.lines[0]!, page);
    // Every failure is printed, so a slow reader of the report has to slow the transfer down.
    await observer.drained();
  }
}

async function* pagesOf<Item extends Line>(
  source: AsyncIterable<readonly Item[]>,
): AsyncGenerator<Page<Item>> {
  let lines: Item[] = [];
  let bytes = 0;
  function* flush(): Generator<Page<Item>> {
    if (lines.length > 0) yield new Page(lines, bytes);
    [lines, bytes] = [[], 0];
  }
  try {
    for await (const batch of source)
      for (const line of batch) {
        if (line.isAlone) yield* flush();
        bytes += line.bytes;
        if (lines.push(line) >= PAGE_LINES_MAX || bytes >= PAGE_BYTES_MAX || line.isAlone)
          yield* flush();
      }
  } catch (error) {
    yield* flush();
    throw error;
  }
  yield* flush();
}
