/**
 * Suggests each node's weight from its machine's capacity: a node with twice the disk space and twice the memory takes
 * twice the data. The scarcer of the two counts.
 *
 * Weights are only relative. They are as small as possible, so on equal machines all are 1, like that of a joining
 * node.
 */

/** A node's resources. */
export interface Capacity {
  readonly diskBytes: number;
  readonly memoryBytes: number;
}

const WEIGHT_MAX = 1000;
/** The weight of the median node. Finer steps would rebalance for a few gigabytes. */
const MEDIAN = 10;

/** In the order of `nodes`. */
export function weightsFor(nodes: readonly Capacity[]): number[] {
  const disk = medianOf(nodes.map(({ diskBytes }) => diskBytes));
  const memory = medianOf(nodes.map(({ memoryBytes }) => memoryBytes));
  const weights = nodes.map(({ diskBytes, memoryBytes }) => {
    const share = Math.min(diskBytes / disk, memoryBytes / memory);
    return Math.min(WEIGHT_MAX, Math.max(1, Math.round(MEDIAN * share)));
  });
  const divisor = weights.reduce(greatestDivisor, 0);
  return weights.map((weight) => weight / divisor);
}

/** At least 1. */
function medianOf(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return Math.max(1, sorted[Math.floor((sorted.length - 1) / 2)] ?? 1);
}

function greatestDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestDivisor(b, a % b);
}
