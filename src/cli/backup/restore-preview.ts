/** Names the keys that a dry run would change: the first few as notes, or with `--list` all on standard output. */

import type { RestoreOutcome } from "../../administration/restore.ts";
import type { OutcomeSink } from "../../backup/restore/restore-bucket.ts";
import { countText } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";

const KEYS_SHOWN_MAX = 10;

const ACTIONS: Partial<Record<RestoreOutcome, string>> = {
  restored: "restore",
  siblings: "sibling",
  overwritten: "overwrite",
  removed: "delete",
};

export class Preview implements OutcomeSink {
  readonly #isWhole: boolean;
  #count = 0;
  #written: Promise<unknown> = Promise.resolve();

  constructor(isWhole: boolean) {
    this.#isWhole = isWhole;
  }

  add(address: string, outcome: RestoreOutcome): void {
    const action = ACTIONS[outcome];
    if (action === undefined) return;
    if (this.#isWhole)
      this.#written = new Promise((resolve) =>
        process.stdout.write(`${action}\t${visible(address)}\n`, resolve),
      );
    else if (++this.#count <= KEYS_SHOWN_MAX) note(`  ${action.padEnd(9)} ${visible(address)}`);
  }

  /** A slow reader of the list sets the pace, so that the list does not pile up in memory. */
  drained(): Promise<unknown> {
    return this.#written;
  }

  end(): void {
    const more = this.#count - KEYS_SHOWN_MAX;
    if (more > 0) note(`  and ${countText(more)} more; --list prints all`);
  }
}
