/** The screen that `hutch cluster` shows once its nodes are up: their addresses, and commands to try. */
import { dirname } from "node:path";
import type { NodePlan } from "./cluster-plan.ts";
import type { ChildNode } from "./crew.ts";
import { asCalled, nodeStyle, print, styled } from "../console/terminal.ts";
import { terminalWidth } from "../console/screen.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { type Column, tableLines } from "../console/table.ts";

export function showScreen(nodes: readonly ChildNode[]): void {
  const count = nodes.length;
  print(
    styled("bold", `hutch: a cluster of ${count === 1 ? "one node" : `${count} nodes`} is running`),
  );
  print();
  const columns = count === 1 ? COLUMNS_OF_ONE : COLUMNS;
  const [, ...lines] = tableLines(columns, nodes, terminalWidth() - INDENT.length);
  for (const line of lines) print(`${INDENT}${line}`);
  print();
  const plans = nodes.map(({ plan }) => plan);
  const { credentials, redis } = plans[0]!; // there is at least one node
  const [how, ...toTry] = linesToTry(plans);
  print(how);
  for (const line of toTry) print(styled("cyan", `${INDENT}${asCalled(line)}`));
  print();
  print(
    `dashboard: ${styled("cyan", `${plans[0]!.url}/ui`)}${credentials ? signIn(credentials) : ""}`,
  );
  if (redis !== undefined)
    print(
      `clients of Redis: ${redis}${count > 1 ? ", and the next ports for the other nodes" : ""}`,
    );
  print(`a conflict, to try: ${styled("cyan", `${plans[0]!.url}/ui#/conflicts`)}`);
  const [, second] = plans;
  if (second !== undefined)
    print(
      `to try a node failure: ${styled("cyan", clusterCommand(`--kill ${second.id}`, second))}`,
    );
  print();
  print(styled("dim", "Ctrl-C stops it; your data is kept"));
}

const INDENT = "  ";

/** Columns that do not fit a narrow terminal are also in `hutch nodes`. */
const COLUMNS: readonly Column<ChildNode>[] = [
  { title: "", cell: () => ({ text: "up", style: "green" }) },
  { title: "", cell: ({ plan }, at) => ({ text: plan.id.padEnd(3), style: nodeStyle(at) }) },
  { title: "", cell: ({ plan }) => plan.url },
  { title: "", dropRank: 3, cell: ({ plan }) => `peers ${plan.peer}` },
  { title: "", dropRank: 2, cell: ({ plan }) => plan.rack },
  { title: "", cell: ({ plan }) => `data ${plan.dataDir}` },
  { title: "", dropRank: 1, cell: ({ pid }) => `pid ${pid}` },
];
/** A node alone has neither peers nor a rack that matters. */
const COLUMNS_OF_ONE = COLUMNS.filter(({ dropRank = 0 }) => dropRank < 2);

/** The command that controls this node's cluster from another terminal in the same folder. */
export function clusterCommand(order: string, { dataDir }: Pick<NodePlan, "dataDir">): string {
  const whole = dirname(dataDir);
  const where = whole === ".hutch" ? "" : ` --data-dir ${shellWord(whole)}`;
  return asCalled(`hutch cluster ${order}${where}`);
}

/**
 * Returns introductory notes, then the commands. Any node serves any request, so each command uses
 * another node.
 */
function linesToTry(plans: readonly NodePlan[]): readonly string[] {
  const urls = [0, 1, 2].map((index) => plans[index % plans.length]!.url);
  const [first, second, third] = urls.map((url) => url.replace("127.0.0.1", "localhost"));
  const { credentials, wantsToken } = plans[0]!;
  if (credentials !== undefined) {
    const { tokenFile, appTokenFile, ca } = credentials;
    return [
      "clients need a token; try, in this directory:",
      `export HUTCH_URL=${first} HUTCH_CA=${ca} HUTCH_TOKEN="$(cat ${tokenFile})"`,
      "hutch put demo/hello world",
      // On the command line of curl every process of the machine could read the token.
      `sed 's/^/Authorization: Bearer /' ${appTokenFile} | curl --cacert ${ca} -H @- ` +
        `${second}/v1/kv/demo/hello`,
    ];
  }
  if (wantsToken) {
    // The user has the tokens, and with TLS the certificate; their paths are unknown here.
    const who = `--token-file TOKEN-FILE${first!.startsWith("https:") ? " --ca CERTIFICATE" : ""}`;
    return [
      "clients need a token (`hutch token create` makes one); try:",
      `hutch put demo/hello world --url ${first} ${who}`,
      `hutch get demo/hello --url ${second} ${who}`,
      `hutch status --url ${third} ${who}`,
    ];
  }
  const lines = [
    "try:",
    `curl -X PUT ${first}/v1/kv/demo/hello -d 'world'`,
    `curl ${second}/v1/kv/demo/hello`,
    plans.length === 1
      ? `curl '${first}/v1/kv/demo?prefix=h'`
      : `curl -i ${third}/v1/kv/demo/hello -H 'X-Consistency: ALL'`,
  ];
  return lines.map((line) => line.replace("http://", ""));
}

/** A browser knows neither the CA nor the token. */
function signIn({ tokenFile, ca }: NonNullable<NodePlan["credentials"]>): string {
  return `  (sign in with what is in ${tokenFile}; the browser warns until it knows ${ca})`;
}
