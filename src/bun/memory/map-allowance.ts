/**
 * Decides how many bytes of files the process may map, so that their page tables fit into its memory.
 *
 * The kernel needs a page table of 4 KiB for each 2 MiB of a map that was ever read, or 2 GB for a TB. It keeps the
 * table when it evicts the pages, and counts it against a control group.
 *
 *   at first    no limit, because a map that nobody reads costs nothing
 *   lower       when page tables take the process above its mark: to as much as fits if all of it is read
 *   raise       after `RAISE_CHECKS` without that: to as much as would have fitted all that time
 */

const MAPPED_BYTES_PER_PAGE_TABLE_BYTE = 512;
/** The page tables of a lowered limit leave this share of the memory free below the mark, for garbage. */
const MARGIN_SHARE = 1 / 16;
/** Page tables below this share of the memory are not the reason for a shortage. A lowered limit leaves them half. */
const NEGLIGIBLE_SHARE = 1 / 64;
/** Each lowering costs a full garbage collection, and a scan may still hold a map for a while. */
export const LOWER_CHECKS = 10;
export const RAISE_CHECKS = 600;

export class MapAllowance {
  mappedBytesMax = Infinity;
  readonly #limitBytes: number;
  readonly #markBytes: number;
  #checksSinceChange = Infinity;
  /** The least that would have fitted since the last change. */
  #fittingBytes = Infinity;

  /** @param markBytes the memory that the process should stay below, including its page tables */
  constructor(limitBytes: number, markBytes: number) {
    this.#limitBytes = limitBytes;
    this.#markBytes = markBytes;
  }

  /**
   * Returns true if it has lowered the limit.
   *
   * @param heldBytes the memory without mapped files and page tables
   */
  check(heldBytes: number, pageTableBytes: number): boolean {
    const negligibleBytes = this.#limitBytes * NEGLIGIBLE_SHARE;
    const freeBytes = this.#markBytes - heldBytes;
    const roomBytes = Math.max(negligibleBytes / 2, freeBytes - this.#limitBytes * MARGIN_SHARE);
    const fittingBytes = roomBytes * MAPPED_BYTES_PER_PAGE_TABLE_BYTE;
    this.#fittingBytes = Math.min(this.#fittingBytes, fittingBytes);
    this.#checksSinceChange++;
    const isShort = pageTableBytes > Math.max(negligibleBytes, freeBytes);
    if (isShort && this.#checksSinceChange >= LOWER_CHECKS) {
      // Halving ends a shortage that the arithmetic misses, such as the partly used page tables of small files.
      this.#change(Math.min(fittingBytes, this.mappedBytesMax / 2));
      return true;
    }
    if (this.mappedBytesMax < Infinity && this.#checksSinceChange >= RAISE_CHECKS)
      this.#change(Math.max(this.#fittingBytes, this.mappedBytesMax));
    return false;
  }

  #change(mappedBytesMax: number): void {
    this.mappedBytesMax = Math.floor(mappedBytesMax);
    this.#checksSinceChange = 0;
    this.#fittingBytes = Infinity;
  }
}
