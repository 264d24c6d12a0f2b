/**
 * A command of the user starts and stops nodes: any platform has one. It is run when there should be another number of
 * nodes, and not again for the same until something has changed.
 */
import { HutchError } from "../../base/errors.ts";
import type { ScaleSummary } from "../../administration/scaling.ts";
import { withReason } from "../console/with-reason.ts";
import type { Hand } from "./advice.ts";

/** The delay before a retry after a failure. */
const AGAIN_MS = 60_000;

export class CommandHand implements Hand {
  readonly #command: string;
  /** The last change that the command has completed, as `nodes>wanted`. */
  #done = "";
  #againAtMs = 0;

  constructor(command: string) {
    this.#command = command;
  }

  async follow({ nodes, wanted, hold }: ScaleSummary): Promise<void> {
    // A hold on the advice may be caused by the very change that the command has begun.
    if (wanted === nodes) return void (this.#done = hold === "" ? "" : this.#done);
    const change = `${nodes}>${wanted}`;
    if (change === this.#done || performance.now() < this.#againAtMs) return;
    this.#againAtMs = performance.now() + AGAIN_MS;
    await this.#run({ HUTCH_NODES: String(nodes), HUTCH_WANTED: String(wanted) });
    this.#againAtMs = 0;
    this.#done = change;
  }

  /** Runs without a shell, so the name is always taken as a file name. */
  async #run(variables: Readonly<Record<string, string>>): Promise<void> {
    const env = { ...process.env, ...variables };
    const child = withReason("usage", `Cannot run "${this.#command}"`, () =>
      Bun.spawn([this.#command], { stdio: ["ignore", "inherit", "inherit"], env }),
    );
    const exitCode = await child.exited;
    if (exitCode === 0) return;
    throw new HutchError(
      "unavailable",
      `Cannot resize the cluster: "${this.#command}" ended with ${exitCode}; it is run again in a minute`,
    );
  }
}
