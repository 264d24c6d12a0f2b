import { HutchError } from "../base/errors.ts";

/** A store does not open until `hutch repair` has run on its directory, whose path only the caller knows. */
export class RepairableError extends HutchError {
  /** Whether the repair needs `--accept-loss`. */
  readonly losesWrites: boolean;

  constructor(file: string, reason: string, losesWrites: boolean) {
    super("data-refused", `Cannot open the store: ${reason}`, { data: { file } });
    this.losesWrites = losesWrites;
  }
}
