/** `hutch doctor`: what is wrong with a cluster and what to do, and with `--out` a report for a bug report. */
import { connect, ANSWER_TIMEOUT_MS } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import type { Options } from "../console/option-values.ts";
import { printAnswer } from "../console/screen.ts";
import { counted } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { writeReport } from "./doctor-report.ts";
import { askFindings, doctorLines } from "./finding-lines.ts";

export async function doctor(options: Options): Promise<void> {
  const report = await askFindings(connect(options, ANSWER_TIMEOUT_MS));
  printAnswer(report, options, doctorLines);
  // Advice on the data model is no fault of the cluster, and must not fail a health check.
  if (report.findings.some(({ code }) => code !== "listings-want-group"))
    process.exitCode = EXIT.findings;
  const { out } = options;
  if (typeof out !== "string") return;
  const { nodeCount, incompleteCount } = await writeReport(out, report, options);
  note(`Wrote the report of ${counted(nodeCount, "node")} to ${visible(out)}.`);
  if (incompleteCount === 0) return;
  note(`It is incomplete for ${counted(incompleteCount, "node")}; "missing" in the file says why.`);
  process.exitCode = EXIT.findings;
}
