/** `hutch doctor`: what is wrong with a cluster and what to do, and with `--out` a report for a bug report. */
import { ask } from "../../administration/answers.ts";
import type { Finding, FindingsReport } from "../../administration/findings.ts";
import { Client } from "../../client/client.ts";
import { ANSWER_TIMEOUT_MS, urlsFrom } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import type { Options } from "../console/option-values.ts";
import { sendAs } from "../console/credentials.ts";
import { clustersAmong } from "../console/same-cluster.ts";
import { printAnswer } from "../console/screen.ts";
import { counted } from "../console/table.ts";
import { note, visible } from "../console/terminal.ts";
import { writeReport } from "./doctor-report.ts";
import { doctorLines } from "./finding-lines.ts";

export async function doctor(options: Options): Promise<void> {
  const report = await reportOf(options);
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

/** The report of the first node that responds, and a finding if the addresses are of different clusters. */
async function reportOf(options: Options): Promise<FindingsReport> {
  const send = sendAs(options, ANSWER_TIMEOUT_MS);
  const client = new Client({ urls: urlsFrom(options), send, checksAddresses: false });
  const clusters = await clustersAmong(urlsFrom(options), options);
  if (clusters === "") return ask(client, "/v1/cluster/findings");
  const finding = addressesDiffer(clusters);
  const report = await ask(client, "/v1/cluster/findings").catch((thrown: unknown) => {
    // The token may be that of the other cluster.
    note(`hutch: ${visible(finding.message)}`);
    throw thrown;
  });
  return { ...report, findings: [finding, ...report.findings] };
}

function addressesDiffer(clusters: string): Finding {
  return {
    // No node knows the addresses of a command, so this code is not among those of the REST API.
    code: "addresses-differ" as Finding["code"],
    severity: "problem",
    nodes: [],
    message:
      `The addresses are of different clusters: ${clusters}. A client with this list splits its keys between ` +
      "them. The rest of this report is about the cluster of the first address that responds.",
    remedy:
      "List the addresses of only one cluster in --url or HUTCH_URL, and in your clients. If the nodes are meant " +
      "to be one cluster, give them the same seeds, restart them, and run `hutch doctor` on each.",
  };
}
