/**
 * Many watchers on three nodes, beside etcd's watch over gRPC:
 *
 *   bun run bench watch [--on hutch,etcd --rows delay,resume --watchers 9000 --rate 200 --seconds 4 --rounds 1]
 *
 *   memory   the growth of the nodes' resident memory when the watchers open, and their idle CPU time
 *   delay    from sending a PUT until its watcher has read the event, at a steady rate
 *   resume   all watchers are away during three seconds of writes, and return together, each to another node
 *   others   the PUT rate of 64 connections to unwatched keys of the bucket, with and without the watchers
 *   one-key  all watchers have the same prefix: from a PUT until the last one has read the event
 *   copy     the nodes' CPU time for a watch of 5,000 existing keys, against that of `entries()`
 *   hot      the PUT rate while 100 watchers receive every key
 *
 * Each watcher has its own connection and receives values. In the first four rows it also has its own prefix. Each
 * round starts new clusters, one at a time. The bench fails if a watch ends or any call fails, and, except in `hot`,
 * if a watcher misses a change.
 *
 * After a write, its event needs a poll and a quorum read. The nodes also send each watcher a marker every second,
 * which delays events and causes the idle load. The memory includes the garbage from opening the watches. A node serves
 * little else while it accepts a burst of connections, so reads can time out then if another program takes a core.
 */
import { parseArgs } from "node:util";
import { HAS_ETCD, startEtcdCluster, startHutchCluster } from "./support/clusters.ts";
import { inMs, perSecond, printTable, rangeText } from "./support/figures.ts";
import { positive, refuse, selected } from "./support/options.ts";
import { discard } from "./support/stores.ts";
import { FIGURES, type Figures, type Plan, ROWS, Trial } from "./watch/trial.ts";

const NODES = 3;
const STARTS = { hutch: startHutchCluster, etcd: startEtcdCluster } as const;

const { values: options } = parseArgs({
  options: {
    on: { type: "string", default: HAS_ETCD ? "hutch,etcd" : "hutch" },
    rows: { type: "string" },
    watchers: { type: "string", default: "9000" },
    rate: { type: "string", default: "200" },
    seconds: { type: "string", default: "4" },
    rounds: { type: "string", default: "1" },
  },
});
const systems = selected("on", options.on, ["hutch", "etcd"]);
const roundCount = positive("rounds", options.rounds);
const plan: Plan = {
  rows: selected("rows", options.rows, ROWS),
  watcherCount: Math.ceil(positive("watchers", options.watchers)),
  seconds: positive("seconds", options.seconds),
  writesPerSecond: positive("rate", options.rate),
};
if (!HAS_ETCD && systems.includes("etcd")) refuse("Cannot measure etcd: it is not installed");
if (!HAS_ETCD) console.log("etcd is not installed: hutch alone");

const rounds: Record<keyof typeof STARTS, Figures[]> = { hutch: [], etcd: [] };
for (let round = 0; round < roundCount; round++)
  for (const system of round % 2 === 0 ? systems : systems.toReversed()) {
    const cluster = await STARTS[system](NODES);
    rounds[system].push(await new Trial(cluster, plan).run());
    await discard(cluster);
  }

const textOf = (figure: number): string => (figure < 100 ? inMs(figure) : perSecond(figure));

const table = Object.entries(FIGURES).flatMap(([name, [what, goal]]) => {
  const cells = systems.map((system) => {
    const figures = rounds[system].flatMap((round) => round[name as keyof Figures] ?? []);
    return [
      system,
      figures.length > 1 ? rangeText(figures, textOf) : figures.map(textOf).join(),
    ] as const;
  });
  return cells.some(([, text]) => text !== "")
    ? [{ what, ...Object.fromEntries(cells), goal }]
    : [];
});
printTable(`${perSecond(plan.watcherCount)} watchers on ${NODES} nodes`, table);
process.exit();
