/**
 * The ring, drawn: a band for each replica, a colour for each node. Pointer or arrow keys choose a
 * partition.
 */
import { useMemo } from "preact/hooks";
import type { RingPartition } from "../../administration/reports.ts";
import type { ColourOf } from "../parts/colours.ts";
import { counted } from "../parts/format.ts";
import { arcPath, bandPaths, partitionAt, stateOf } from "./arcs.ts";

const SIZE = 520;
const OUTER = 250;
const BAND = 34;
const GAP = 3;
/** A higher replication factor is rare, and would leave no space in the middle. */
const BANDS_MAX = 5;
/** Gives the replicas that a node still receives a path of their own. No name of a node starts with it. */
const RECEIVING = "\n";

export interface RingPictureProps {
  readonly partitions: readonly RingPartition[];
  /** -1 for none. */
  readonly chosen: number;
  readonly onChoose: (partition: number) => void;
  /** Maps a node to the group that determines its colour: the node itself, or its zone. */
  readonly groupOf: (node: string) => string;
  readonly colourOf: ColourOf;
  /** Groups that are shown faint: others than these, where there are any. */
  readonly focused: string;
  /** Whether a replica does not respond. */
  readonly isDown: (node: string) => boolean;
}

export function RingPicture(props: RingPictureProps) {
  const { partitions, chosen, onChoose, focused } = props;
  const q = partitions.length;
  const copies = Math.min(BANDS_MAX, Math.max(1, ...partitions.map(({ owners }) => owners.length)));
  const point = (event: PointerEvent): void => {
    const box = (event.currentTarget as SVGSVGElement).getBoundingClientRect();
    const x = event.clientX - box.left - box.width / 2;
    const y = event.clientY - box.top - box.height / 2;
    const isOnRing = Math.hypot(x, y) > ((OUTER - copies * BAND) / SIZE) * box.width;
    if (isOnRing) onChoose(partitionAt(x, y, q));
  };
  return (
    <svg
      class={`ring ${focused === "" ? "" : "has-focus"}`}
      viewBox={`${-SIZE / 2} ${-SIZE / 2} ${SIZE} ${SIZE}`}
      tabIndex={0}
      role="slider"
      aria-label="Partitions of the ring"
      aria-valuemin={0}
      aria-valuemax={q - 1}
      aria-valuenow={Math.max(0, chosen)}
      aria-valuetext={wordsOf(partitions[Math.max(0, chosen)])}
      onPointerMove={point}
      onPointerDown={point}
      onKeyDown={(event) => {
        const next = keyMove(event.key, Math.max(0, chosen), q);
        if (next === undefined) return;
        event.preventDefault();
        onChoose(next);
      }}
    >
      {Array.from({ length: copies }, (_, copy) => (
        <BandPaths key={copy} copy={copy} {...props} />
      ))}
      {chosen >= 0 && <Marker partition={chosen} q={q} copies={copies} />}
      <Middle {...props} copies={copies} />
    </svg>
  );
}

function wordsOf(partition: RingPartition | undefined): string {
  if (partition === undefined) return "";
  return `Partition ${partition.partition}: ${partition.owners.join(", ")}; ${stateOf(partition)}`;
}

function keyMove(key: string, from: number, q: number): number | undefined {
  const page = Math.max(1, Math.round(q / 16));
  const steps: Readonly<Record<string, number>> = {
    ArrowRight: 1,
    ArrowUp: 1,
    ArrowLeft: -1,
    ArrowDown: -1,
    PageUp: page,
    PageDown: -page,
    Home: -from,
    End: q - 1 - from,
  };
  const step = steps[key];
  return step === undefined ? undefined : (from + step + q) % q;
}

function BandPaths(props: RingPictureProps & { readonly copy: number }) {
  const { partitions, copy, groupOf, colourOf, focused, isDown } = props;
  const outerRadius = OUTER - copy * BAND;
  const band = { outerRadius, innerRadius: outerRadius - BAND + GAP };
  const paths = useMemo(() => {
    const marked = partitions.map(({ owners, receiving }) => ({
      owners:
        receiving === undefined
          ? owners
          : owners.map((id) => (receiving.includes(id) ? RECEIVING + id : id)),
    }));
    return Array.from(bandPaths(marked, copy, band), ([name, path]) => {
      const isReceiving = name.startsWith(RECEIVING);
      return [isReceiving ? name.slice(RECEIVING.length) : name, path, isReceiving] as const;
    });
  }, [partitions, copy]);
  // Outlines are not to be covered by neighbours.
  const inOrder = paths.toSorted(([a], [b]) => Number(isDown(a)) - Number(isDown(b)));
  return (
    <g>
      {inOrder.map(([owner, path, isReceiving]) => {
        const group = groupOf(owner);
        const focus = group === focused || owner === focused ? "is-focus" : "";
        const down = isDown(owner) ? "is-down-arc" : "";
        const colour = colourOf(group);
        // The outline closes the seams between neighbours.
        return (
          <path
            key={`${owner} ${isReceiving}`}
            class={`${focus} ${down} ${isReceiving ? "is-filling-arc" : ""}`}
            d={path}
            fill={colour}
            stroke={colour}
            stroke-width="0.5"
          />
        );
      })}
    </g>
  );
}

function Marker({ partition, q, copies }: { partition: number; q: number; copies: number }) {
  const band = { outerRadius: OUTER + 5, innerRadius: OUTER - copies * BAND - 2 };
  // At least a pixel and a half wide.
  const middle = (partition + 0.5) / q;
  const half = Math.max(0.5 / q, 0.001);
  return (
    <path
      class="is-focus"
      d={arcPath(middle - half, middle + half, band)}
      fill="none"
      stroke="var(--text)"
      stroke-width="2"
      pointer-events="none"
    />
  );
}

function Middle({ partitions, chosen, copies }: RingPictureProps & { readonly copies: number }) {
  const partition = partitions[chosen];
  if (partition === undefined)
    return (
      <>
        <text y="-0.2em">{counted(partitions.length, "partition")}</text>
        <text class="soft" y="1.5em">
          {copies === 1 ? "one replica" : `${copies} replicas, the first outermost`}
        </text>
      </>
    );
  return (
    <>
      <text y="-1em">Partition {partition.partition}</text>
      <text y="0.5em">{partition.owners.join(" · ")}</text>
      <text class="soft" y="2.5em">
        {stateOf(partition)}
      </text>
    </>
  );
}
