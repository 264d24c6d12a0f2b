/**
 * Balances a load by shortest augmenting paths (Ford and Fulkerson 1956, Edmonds and Karp 1972). While a node has too
 * much or too little load, it finds the shortest chain of moves a -> b -> c that carries one unit from a node that can
 * give to a node that can take.
 *
 * Intermediate nodes keep their load, so every step reduces the sum of surplus and deficit, and the algorithm
 * terminates. If the moves are all the residual edges of a flow, it meets the bounds whenever they can be met.
 */

/** A load that can be moved between nodes. A unit of load is identified by its partition. */
export interface MovableLoad {
  /** The units of each node. */
  readonly held: readonly (readonly number[])[];
  /** Calls `reach(to, unit)` at least for all `takers` that could take a unit from `from`, until it returns true. */
  offer(from: number, takers: readonly number[], reach: Reach): void;
  move(from: number, to: number, unit: number): void;
}

export type Reach = (to: number, unit: number) => boolean;
type Test = (node: number) => boolean;

/** Moves load until every node has between `low[node]` and `high[node]` units, or no further move helps. */
export function balance(load: MovableLoad, low: Int32Array, high: Int32Array): void {
  const { held } = load;
  const hasTooMuch: Test = (node) => held[node]!.length > high[node]!;
  const hasTooLittle: Test = (node) => held[node]!.length < low[node]!;
  const search = new PathSearch(load);
  // Moves that fix two nodes at once come first.
  search.drain(hasTooMuch, hasTooLittle);
  search.drain(hasTooMuch, (node) => held[node]!.length < high[node]!);
  search.drain((node) => held[node]!.length > low[node]!, hasTooLittle);
}

class PathSearch {
  private readonly load: MovableLoad;
  /** For each node, its predecessor on the path and the unit that it gets; -1 for a source, -2 if unvisited. */
  private readonly giver: Int32Array;
  private readonly unit: Int32Array;
  private readonly nodes: readonly number[];

  constructor(load: MovableLoad) {
    this.load = load;
    this.giver = new Int32Array(load.held.length);
    this.unit = new Int32Array(load.held.length);
    this.nodes = [...load.held.keys()];
  }

  /** Carries load from nodes that pass `isSource` to nodes that pass `isTarget` while there is a path. */
  drain(isSource: Test, isTarget: Test): void {
    for (;;) {
      const end = this.find(isSource, isTarget);
      if (end === undefined) return;
      this.carry(end);
    }
  }

  /** Finds the nearest target. `giver` and `unit` record the path back to the source. */
  private find(isSource: Test, isTarget: Test): number | undefined {
    const { giver, unit, nodes } = this;
    const queue = nodes.filter(isSource);
    giver.fill(NOT_MET);
    for (const source of queue) giver[source] = START;
    let found: number | undefined;
    const reachFrom =
      (from: number): Reach =>
      (to, movedUnit) => {
        if (giver[to] !== NOT_MET) return false;
        giver[to] = from;
        unit[to] = movedUnit;
        queue.push(to);
        if (isTarget(to)) found = to;
        return found !== undefined;
      };
    let takers = nodes.filter((node) => giver[node] === NOT_MET);
    if (!takers.some(isTarget)) return undefined;
    for (let at = 0; at < queue.length && found === undefined; at++) {
      const metBefore = queue.length;
      this.load.offer(queue[at]!, takers, reachFrom(queue[at]!));
      if (queue.length > metBefore) takers = takers.filter((node) => giver[node] === NOT_MET);
    }
    return found;
  }

  /** Moves from the end of the path to its start, so that each node gives before it takes. */
  private carry(end: number): void {
    const { giver, unit, load } = this;
    for (let to = end; giver[to] !== START; to = giver[to]!) load.move(giver[to]!, to, unit[to]!);
  }
}
const START = -1;
const NOT_MET = -2;
