/** A progress bar with rate and remaining time. It appears only on a terminal, and is cleared at the end. */
import { formatBytes, formatSpanMs } from "../../base/text/rounded.ts";
import { countText, cutTo } from "./table.ts";
import { clearPassingLine, drawPassingLine, note } from "./terminal.ts";

const BAR_PLACES = 40;
const DETAIL_PLACES = 60;
/** Faster updates would be unreadable. */
const DRAW_MS = 100;
/** A smaller transfer finishes before the bar can be read. */
const SHOWN_BYTES_MIN = 1024 * 1024;

export class Progress {
  readonly #startedAtMs = performance.now();
  #drawnAtMs = -Infinity;
  #first: { readonly share: number; readonly bytes: number } | undefined;
  readonly #clear = (): void => this.stop();

  /**
   * Shows progress in records, counted in a `unit` such as `keys`. @param share of the total; not
   * finite if unknown
   */
  counted(share: number, records: number, unit: string): void {
    const rate = Math.round(records / this.#seconds);
    this.#draw(share, `${countText(records)} ${unit} | ${countText(rate)}/s`);
  }

  /** Shows the progress of a transfer, as the client reports it. */
  readonly transferred = (doneBytes: number, totalBytes = 0): void => {
    if (totalBytes < SHOWN_BYTES_MIN) return;
    const rate = formatBytes(Math.round(doneBytes / this.#seconds));
    this.#draw(
      doneBytes / totalBytes,
      `${formatBytes(doneBytes)} of ${formatBytes(totalBytes)} | ${rate}/s`,
    );
  };

  /** Shows the progress that a node reports for a job. @param bytes the total, if the job moves data */
  reported(share: number, detail: string, bytes = 0): void {
    const first = (this.#first ??= { share, bytes });
    const seconds = this.#seconds;
    const rate = rateText((share - first.share) / seconds, (bytes - first.bytes) / seconds);
    this.#draw(share, `${cutTo(detail, DETAIL_PLACES)} | ${rate}`);
  }

  /** @param summary "" prints nothing */
  stop(summary = ""): void {
    clearPassingLine();
    process.off("exit", this.#clear);
    this.#drawnAtMs = -Infinity;
    if (summary !== "") note(summary);
  }

  get #seconds(): number {
    return Math.max(1, performance.now() - this.#startedAtMs) / 1000;
  }

  #draw(share: number, facts: string): void {
    const nowMs = performance.now();
    const isShown = process.stderr.isTTY === true && Number.isFinite(share);
    if (!isShown || nowMs - this.#drawnAtMs < DRAW_MS) return;
    // Ctrl-C may end the process in the middle of it.
    if (this.#drawnAtMs < 0) process.once("exit", this.#clear);
    this.#drawnAtMs = nowMs;
    const left = formatSpanMs((1000 * this.#seconds * (1 - share)) / share);
    const full = Math.round(Math.min(1, share) * BAR_PLACES);
    const bar = "█".repeat(full).padEnd(BAR_PLACES, "░");
    drawPassingLine(`${bar} ${Math.floor(share * 100)}% | ${facts} | ${left} left`);
  }
}

/** The rate in bytes if data moves, otherwise as a share of the total. */
export function rateText(sharePerSecond: number, bytesPerSecond: number): string {
  if (bytesPerSecond > 0) return `${formatBytes(Math.round(bytesPerSecond))}/s`;
  return `${(sharePerSecond * 60 * 100).toFixed(1)} %/min`;
}
