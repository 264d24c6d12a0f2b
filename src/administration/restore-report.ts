/** The response of `POST /v1/restore/{bucket}`. Its optional members come with `details=1`. */
import { z } from "zod";
import { BOOLEAN, INTEGER, type ReportOf, TEXT, countsLike } from "./report-parts.ts";
import { type RestoreOutcome, noCounts } from "./restore.ts";

export const RESTORE_COUNTS = countsLike(noCounts());
const OUTCOME = z.enum(Object.keys(noCounts()) as RestoreOutcome[]);
export const LINE_ERROR = z.object({ line: INTEGER, code: TEXT, detail: TEXT });

export const RESTORE_REPORT = z.object({
  counts: RESTORE_COUNTS,
  /** Only the first 10,000 lines have one. */
  outcomes: z
    .array(OUTCOME.nullable())
    .exactOptional()
    .describe("For each line; null if it failed."),
  deletesKnownFromMs: INTEGER.exactOptional().describe(
    "Later deletes still have their tombstones.",
  ),
  takesProperties: BOOLEAN.exactOptional().describe("The bucket would get the saved properties."),
  /** The lines that were not restored because of an error. */
  errors: z.array(LINE_ERROR),
});
export type RestoreAnswer = ReportOf<typeof RESTORE_REPORT>;
