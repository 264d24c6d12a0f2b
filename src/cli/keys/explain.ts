/** `hutch explain BUCKET/KEY`: shows each replica's state of a key, and whether they agree. */

import { formatLatencyMs } from "../../base/text/rounded.ts";
import { keyPath } from "../../client/client.ts";
import type { ExplainAnswer, ExplainedReplica } from "../../administration/reports.ts";
import { splitAddress } from "../console/connect.ts";
import { type Cell, type Column, tableLines } from "../console/table.ts";
import { styled, visible } from "../console/terminal.ts";
import { showView } from "../console/view.ts";
import type { Options } from "../console/option-values.ts";

export async function explain(address: string, options: Options): Promise<void> {
  const { bucket, key } = splitAddress(address);
  const path = `${keyPath(bucket, key)}?explain=1`;
  await showView(
    options,
    async (client) => (await client.json(path)) as ExplainAnswer,
    (answer, width) => explainLines(address, answer, width),
  );
}

/** Enough to tell two states apart by eye; `--json` has all of it. */
const HASH_SHOWN = 12;

const COLUMNS: readonly Column<ExplainedReplica>[] = [
  { title: "role", cell: ({ role }) => role },
  { title: "node", widthMin: 8, cell: ({ node }) => node },
  { title: "state", cell: stateCell },
  { title: "latency", align: "right", dropRank: 2, cell: timeText },
  { title: "dots", widthMin: 10, cell: dotsCell },
  { title: "newest write (hlc)", widthMin: 8, dropRank: 1, cell: ({ hlc }) => hlc },
  { title: "hash of state", widthMin: 6, cell: ({ stateHash }) => stateHash.slice(0, HASH_SHOWN) },
];

function stateCell({ state, reachable }: ExplainedReplica): Cell {
  return reachable ? state : { text: state, style: "red" };
}

function timeText({ latencyMs, reachable }: ExplainedReplica): string {
  return reachable ? formatLatencyMs(latencyMs) : "-";
}

function dotsCell({ dots, reachable }: ExplainedReplica): Cell {
  if (dots.length > 0) return dots.join(" ");
  return { text: reachable ? "nothing" : "no response", style: "dim" };
}

/** The state of a replica that does not respond is unknown. */
function differenceOf(owners: readonly ExplainedReplica[]): string {
  const [first, ...others] = owners.filter(({ reachable }) => reachable);
  const silent = owners.filter(({ reachable }) => !reachable).map(({ node }) => node);
  if (silent.length === 0 || others.some(({ stateHash }) => stateHash !== first!.stateHash))
    return "the replicas differ";
  const noAnswer = `no response from ${silent.join(", ")}`;
  return others.length === 0 ? noAnswer : `the replicas that respond agree; ${noAnswer}`;
}

export function explainLines(
  address: string,
  { partition, owners, fallbacks, equal, lead }: ExplainAnswer,
  width: number,
): readonly string[] {
  const verdict = equal
    ? styled("green", "all replicas agree")
    : styled("yellow", differenceOf(owners));
  return [
    `${visible(address)} is in partition ${partition}: ${verdict}`,
    ...(lead === undefined ? [] : [`${lead.node} is its leader, since term ${lead.term}`]),
    "",
    ...tableLines(COLUMNS, [...owners, ...fallbacks], width),
  ];
}
