/** The latest refusals with `CROSSSLOT`, for the findings. Many applications swallow them. They hold no key. */
import type { CrossSlot } from "../../redis/reply.ts";

/** A further kind replaces the one that was refused longest ago. */
const KINDS_MAX = 16;
const RECENT_MS = 3_600_000;

export interface RefusedCommands {
  readonly bucket: string;
  /** Their names, with spaces between. */
  readonly commands: string;
}

export class CrossSlotRefusals {
  readonly #kinds = new Map<string, RefusedCommands & { readonly atMs: number }>();

  note({ bucket, commands: names }: CrossSlot, nowMs: number): void {
    const commands = names.join(" ");
    const kind = `${bucket} ${commands}`;
    this.#kinds.delete(kind);
    this.#kinds.set(kind, { bucket, commands, atMs: nowMs });
    if (this.#kinds.size > KINDS_MAX) this.#kinds.delete(this.#kinds.keys().next().value!);
  }

  /** The latest first. */
  recent(nowMs: number): RefusedCommands[] {
    return [...this.#kinds.values()]
      .filter(({ atMs }) => nowMs - atMs < RECENT_MS)
      .map(({ bucket, commands }) => ({ bucket, commands }))
      .reverse();
  }
}
