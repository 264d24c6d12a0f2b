/** The reports of a made-up cluster of 1,000 nodes, of which two are down and one is slow. */
import type { ClusterSummary, NodeSummary, RingSummary } from "../../src/administration/reports.ts";

const COUNT = 1000;
const Q = 16_384;

export const nodes: readonly NodeSummary[] = Array.from({ length: COUNT }, (_, at) => {
  const isDown = at % 400 === 399;
  return {
    id: `n${at + 1}`,
    address: `127.0.0.1:${10_000 + at}`,
    peerAddress: `127.0.0.1:${20_000 + at}`,
    zone: { dc: "dc1", rack: `r${at % 20}`, host: `h${at + 1}` },
    weight: 1,
    state: isDown ? "down" : "up",
    phi: isDown ? 100 : 0.2,
    incarnation: 1,
    partitions: 49,
    keys: 1_000_000 + at,
    bytes: 1e11 + at * 1e7,
    hintsFor: isDown ? 1200 : 0,
    ...(at === 700 && { slow: true }),
  };
});

export const ring: RingSummary = {
  layoutVersion: 7,
  q: Q,
  partitions: Array.from({ length: Q }, (_, partition) => ({
    partition,
    owners: [0, 1, 2].map((replica) => nodes[(3 * partition + replica) % COUNT]!.id),
    state: "serving",
  })),
};

export const cluster: ClusterSummary = {
  name: "large",
  id: "00".repeat(16),
  layoutVersion: 7,
  q: Q,
  n: 3,
  nodes: { up: COUNT - 2, suspect: 0, down: 2 },
  partitions: { serving: Q - 98, syncing: 98 },
};
