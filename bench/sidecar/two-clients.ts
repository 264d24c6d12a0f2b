/** The client of this checkout beside that of another version, on the same nodes and in alternating rounds. */
import { join } from "node:path";
import { RUNTIMES, bundle, printedBy, start } from "../support/applications.ts";
import { directoryOf } from "../support/checkouts.ts";
import type { Cost } from "../support/client-calls.ts";
import { startClientCluster } from "../support/client-cluster.ts";
import { CHECKOUT } from "../support/clusters.ts";
import { asRatio, perSecond, printTable, rangeText } from "../support/figures.ts";
import { startHutch } from "../support/servers.ts";
import { orderIn } from "../support/timed-rounds.ts";

export interface Setting {
  readonly version: string;
  readonly rounds: number;
  readonly scale: number;
  readonly directory: string;
}

interface Row {
  readonly what: string;
  readonly on: keyof typeof RUNTIMES;
  readonly kind: "put" | "get" | "hot";
  readonly count: number;
  /** Default: all at once. */
  readonly atATime?: number;
  readonly figure: keyof Cost;
  readonly goal: string;
}

const BURST = {
  what: "a burst on three nodes, calls a second",
  count: 10_000,
  figure: "rate",
} as const;
const BUSY = {
  what: "64 in flight to one node, CPU µs",
  count: 5000,
  atATime: 64,
  figure: "cpuUs",
} as const;
const LONE = {
  what: "a lone call, calls a second",
  count: 1500,
  atATime: 1,
  figure: "rate",
} as const;
const HOT = {
  what: "a hot key, calls a second",
  count: 300_000,
  atATime: 1,
  figure: "rate",
} as const;

/** The puts come first, because the gets read their keys. */
const ON_THREE: readonly Row[] = [
  { ...BURST, on: "Bun", kind: "put", goal: "1.3x" },
  { ...BURST, on: "Bun", kind: "get", goal: "1.3x" },
  { ...BURST, on: "Node", kind: "put", goal: "5x" },
  { ...BURST, on: "Node", kind: "get", goal: "5x" },
];
const ON_ONE: readonly Row[] = [
  { ...BUSY, on: "Node", kind: "put", goal: "0.25x" },
  { ...BUSY, on: "Node", kind: "get", goal: "0.25x" },
  ...(["Bun", "Node"] as const).flatMap((on): Row[] => [
    { ...LONE, on, kind: "get", goal: "1x" },
    { ...HOT, on, kind: "hot", goal: "1x" },
  ]),
];

export async function compareClients({
  version,
  rounds,
  scale,
  directory,
}: Setting): Promise<void> {
  const program = await bundle(
    join(import.meta.dir, "..", "support", "client-calls.ts"),
    directory,
  );
  const entryIn = (checkout: string): string => join(checkout, "src", "client", "index.ts");
  const own = await bundle(entryIn(CHECKOUT), directory, "own-client");
  const other = await bundle(entryIn(await directoryOf(version)), directory, "other-client");

  async function measure(urls: readonly string[], row: Row): Promise<object> {
    const { what, on, kind, figure, goal } = row;
    const count = Math.ceil(row.count * scale);
    const figures = new Map([own, other].map((client) => [client, [] as number[]]));
    for (let round = 0; round < rounds; round++)
      for (const client of orderIn(round, [own, other])) {
        const application = start(
          RUNTIMES[on],
          program,
          client,
          urls,
          kind,
          count,
          row.atATime ?? count,
        );
        figures.get(client)!.push((await printedBy<Cost>(application))[figure]);
      }
    const [ours, theirs] = [figures.get(own)!, figures.get(other)!];
    const ratios = ours.map((each, round) => each / theirs[round]!);
    const cells = { now: rangeText(ours, perSecond), before: rangeText(theirs, perSecond) };
    return { what, on, kind, ...cells, ratio: rangeText(ratios, asRatio), goal };
  }

  const rows: object[] = [];
  const cluster = await startClientCluster("http");
  // This burst warms up the nodes.
  await printedBy(start(RUNTIMES.Bun, program, own, cluster.urls, "put", 10_000, 10_000));
  for (const row of ON_THREE) rows.push(await measure(cluster.urls, row));
  await cluster.processes.stop();
  const node = await startHutch();
  for (const row of ON_ONE) rows.push(await measure([node.url], row));
  await node.stop();
  printTable(`values of 100 bytes, beside the client of ${version}`, rows);
}
