/** The options that a real node has logged as ignored. */
import type { NodeProcess } from "../harness/node-process.ts";

/** A request with an option of its own marks the end of the log, and shows that such lines arrive. */
export async function ignoredOptions(node: NodeProcess): Promise<string[]> {
  await (await fetch(`${node.url}/v1/export/none?end-of-log=1`)).text();
  const lines = (await node.log("end-of-log")).split("\n");
  return lines.filter((line) => line.includes("option_ignored") && !line.includes("end-of-log"));
}
