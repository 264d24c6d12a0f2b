/**
 * The ring as few shapes: partitions lie clockwise from the top, and the outermost band shows the
 * first replica. A band is drawn as one path per node, whatever the number of partitions, so the
 * page stays small.
 *
 * More partitions than `SEGMENTS_MAX` are finer than a pixel: neighbours share a segment, and it
 * has the colour of the node that most of them have.
 */

import type { RingPartition } from "../../administration/reports.ts";

/** 1.4 pixels each on a ring of 460 pixels. */
export const SEGMENTS_MAX = 1024;

/** Marks a partition that has no replica in a band. */
const NO_NODE = "";

/** The state of a partition in words. A replica that still receives its data does not serve. */
export function stateOf({ state, receiving }: RingPartition): string {
  return receiving === undefined ? state : `moving to ${receiving.join(", ")}`;
}

/** How many partitions share a segment: a power of two, as their number is. */
export const partitionsPerSegment = (q: number): number => Math.ceil(q / SEGMENTS_MAX);

/** The node of each segment of a band. On a tie, the first one wins. */
export function segmentsOf(owners: readonly string[]): readonly string[] {
  const shared = partitionsPerSegment(owners.length);
  return Array.from({ length: Math.ceil(owners.length / shared) }, (_, segment) =>
    commonest(owners.slice(segment * shared, (segment + 1) * shared)),
  );
}

/** On a tie, the first one wins. Returns "" for an empty list. */
export function commonest(names: readonly string[]): string {
  const groups = [...Map.groupBy(names, (name) => name).values()];
  return groups.reduce((best, one) => (one.length > best.length ? one : best), [])[0] ?? "";
}

export interface Run {
  readonly owner: string;
  /** Segments from `start` up to, not including, `end`. */
  readonly start: number;
  readonly end: number;
}

/** Neighbours with the same node become one run. The first and the last are not joined across the top. */
export function runsOf(segments: readonly string[]): readonly Run[] {
  const runs: Run[] = [];
  let start = 0;
  for (let end = 1; end <= segments.length; end++) {
    if (end < segments.length && segments[end] === segments[start]) continue;
    runs.push({ owner: segments[start]!, start, end });
    start = end;
  }
  return runs;
}

export interface Band {
  readonly innerRadius: number;
  readonly outerRadius: number;
}

/**
 * For each node the outline of all its runs in a band, as path data around 0, 0.
 *
 * @param copy the replica index that the band shows; 0 for the first replicas
 */
export function bandPaths(
  partitions: readonly Pick<RingPartition, "owners">[],
  copy: number,
  band: Band,
): ReadonlyMap<string, string> {
  const segments = segmentsOf(partitions.map(({ owners }) => owners[copy] ?? NO_NODE));
  const paths = new Map<string, string>();
  for (const { owner, start, end } of runsOf(segments)) {
    if (owner === NO_NODE) continue;
    const outline = arcPath(start / segments.length, end / segments.length, band);
    paths.set(owner, (paths.get(owner) ?? "") + outline);
  }
  return paths;
}

/**
 * A piece of a band between two parts of a turn, 0 at the top, clockwise. An arc cannot end where it begins, so a whole
 * turn is two halves.
 */
export function arcPath(from: number, to: number, band: Band): string {
  if (to - from > 0.999) return arcPath(from, from + 0.5, band) + arcPath(from + 0.5, to, band);
  const { innerRadius, outerRadius } = band;
  const isLarge = to - from > 0.5 ? 1 : 0;
  return [
    `M${point(from, outerRadius)}`,
    `A${outerRadius} ${outerRadius} 0 ${isLarge} 1 ${point(to, outerRadius)}`,
    `L${point(to, innerRadius)}`,
    `A${innerRadius} ${innerRadius} 0 ${isLarge} 0 ${point(from, innerRadius)}Z`,
  ].join("");
}

function point(turn: number, radius: number): string {
  const { x, y } = pointAt(turn, radius);
  return `${x} ${y}`;
}

/** `turn` is 0 at the top and 1 after a whole turn, clockwise. */
export function pointAt(turn: number, radius: number): { readonly x: number; readonly y: number } {
  const angle = 2 * Math.PI * turn;
  return { x: round(radius * Math.sin(angle)), y: round(-radius * Math.cos(angle)) };
}

const round = (value: number): number => Math.round(100 * value) / 100 + 0; // no -0

/** The partition at a place around the centre, y downwards. */
export function partitionAt(x: number, y: number, q: number): number {
  const turn = Math.atan2(x, -y) / (2 * Math.PI);
  return Math.min(q - 1, Math.floor((turn < 0 ? turn + 1 : turn) * q));
}
