/** What idling, a request, a join and a restart cost in simulated clusters of several sizes. */
import { printTable } from "../support/figures.ts";
import { type Cost, MeasuredCluster } from "../../test/harness/scale/measured-cluster.ts";

export const COST_PARTS = ["join", "idle", "requests", "restart"] as const;

export interface CostOptions {
  readonly sizes: readonly number[];
  readonly parts: ReadonlySet<string>;
  /** By default the number grows with the cluster. */
  readonly partitions: number | undefined;
  /** Also prints the requests of each step by kind. */
  readonly showsKinds: boolean;
}

/** Gossip has spread the last change after this time. */
export const SETTLE_MS = 30_000;
const IDLE_MS = 120_000;
const REQUESTS = 200;
/** The request with which anti-entropy compares Merkle roots, whatever clients do. */
const BACKGROUND_KIND = "roots";

const IDLE_MESSAGES = "idle: messages a second, per node";
const JOIN_BYTES = "join: kB in all";
const GOALS = [
  { row: IDLE_MESSAGES, against: 10, ratioMax: 1.5 },
  { row: "PUT: requests to other nodes", against: 30, ratioMax: 1 },
  { row: "GET: requests to other nodes", against: 30, ratioMax: 1 },
  { row: JOIN_BYTES, against: 10, ratioMax: 15 },
];
const GOAL_NODES = 100;

type Figures = Record<string, number>;

export function printCosts(options: CostOptions): void {
  const bySize = new Map(options.sizes.map((nodes) => [nodes, measureSize(nodes, options)]));
  const rows = Object.keys(bySize.get(options.sizes[0]!)!).map((row) => ({
    figure: row,
    ...Object.fromEntries([...bySize].map(([nodes, own]) => [`${nodes} nodes`, textOf(own[row]!)])),
  }));
  printTable("Whole simulated nodes", rows);
  for (const { row, against, ratioMax } of GOALS) {
    const [large, small] = [bySize.get(GOAL_NODES)?.[row], bySize.get(against)?.[row]];
    if (large === undefined || small === undefined) continue;
    const ratio = (large / small).toFixed(2);
    const verdict = Number(ratio) <= ratioMax ? "met" : "MISSED";
    console.log(
      `${row}, ${GOAL_NODES} nodes against ${against}: ${ratio}x (goal ${ratioMax}x at most, ${verdict})`,
    );
  }
}

const textOf = (figure: number): string =>
  figure.toLocaleString("en", { maximumFractionDigits: figure < 100 ? 2 : 0 });

function measureSize(nodes: number, { parts, partitions, showsKinds }: CostOptions): Figures {
  const measured = new MeasuredCluster(nodes, partitions);
  const told = (step: string, cost: Cost): Cost => {
    const kinds = showsKinds ? ` ${JSON.stringify(Object.fromEntries(cost.kinds))}` : "";
    console.log(`${nodes} nodes, ${step}: ${textOf(cost.cpuMs / 1000)} s of CPU time${kinds}`);
    return cost;
  };
  const figures = changeFigures("formation", told("formation", measured.form()), nodes);
  figures["partitions"] = measured.cluster.clusterOf(0).view.layout.q;
  told("settling", measured.idle(SETTLE_MS));
  if (parts.has("idle")) {
    Object.assign(figures, idleFigures(told("idle", measured.idle(IDLE_MS)), nodes));
    figures["idle: open links, per node"] = measured.traffic.openLinks / nodes;
  }
  // The join comes before the requests, so that it has no data to move.
  if (parts.has("join")) {
    Object.assign(figures, changeFigures("join", told("join", measured.join()), nodes));
    measured.idle(SETTLE_MS);
  }
  if (parts.has("requests"))
    for (const method of ["PUT", "GET"] as const)
      Object.assign(figures, requestFigures(method, told(method, warmRequests(measured, method))));
  if (parts.has("restart"))
    Object.assign(figures, changeFigures("restart", told("restart", measured.restart(1)), nodes));
  return figures;
}

/** The first round opens the links and creates the bucket, which gossip then spreads. */
function warmRequests(measured: MeasuredCluster, method: "PUT" | "GET"): Cost {
  measured.requests(method, REQUESTS);
  measured.idle(SETTLE_MS);
  return measured.requests(method, REQUESTS);
}

function idleFigures(cost: Cost, nodes: number): Figures {
  const nodeSeconds = (nodes * cost.virtualMs) / 1000;
  return {
    [IDLE_MESSAGES]: (cost.messages + cost.datagrams) / nodeSeconds,
    "idle: bytes a second, per node": (cost.bytes + cost.datagramBytes) / nodeSeconds,
  };
}

/** Each request has one response. A handshake opens a link for either kind of traffic, so it has its own row. */
function requestFigures(method: string, { kinds, bytes }: Cost): Figures {
  const total = kinds.values().reduce((sum, count) => sum + count, 0);
  const [background, handshakes] = [kinds.get(BACKGROUND_KIND) ?? 0, kinds.get("handshake") ?? 0];
  return {
    [`${method}: requests to other nodes`]: (total - background - handshakes) / REQUESTS,
    [`${method}: anti-entropy requests during all ${REQUESTS}`]: background,
    [`${method}: handshakes during all ${REQUESTS}`]: handshakes,
    [`${method}: bytes, with those of both`]: bytes / REQUESTS,
  };
}

/** Gossip's datagrams are left out, because they are sent anyway. */
function changeFigures(step: string, { messages, bytes, virtualMs }: Cost, nodes: number): Figures {
  return {
    [`${step}: messages, per node`]: messages / nodes,
    [`${step}: kB, per node`]: bytes / 1000 / nodes,
    [`${step}: kB in all`]: bytes / 1000,
    [`${step}: virtual seconds`]: virtualMs / 1000,
  };
}
