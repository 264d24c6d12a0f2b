/**
 * The replicas of partitions: the ring coloured by node or zone, the nodes beside it, and the same
 * as a table.
 */
import { useMemo, useRef, useState } from "preact/hooks";
import type { LiveSample } from "../../http/api/live-api.ts";
import type { NodeSummary, RingPartition, RingSummary } from "../../administration/reports.ts";
import { useLive } from "../live/live.ts";
import { Waiting } from "../overview/overview-view.tsx";
import { type ColourOf, byNumber, coloursOf } from "../parts/colours.ts";
import { counted, formatPercent } from "../parts/format.ts";
import { type Loaded, useAnswer } from "../parts/loaded.ts";
import { troubleOf, usePages } from "../parts/node-pages.tsx";
import { NodeState, zoneText } from "../parts/node-state.tsx";
import { type Column, Table, column } from "../parts/table.tsx";
import { Failure } from "../parts/work.tsx";
import { partitionsPerSegment, stateOf } from "./arcs.ts";
import { RingPicture } from "./ring-picture.tsx";

type Grouping = "owner" | "zone";

/** How often the ring is read while replicas move. */
const MOVING_EVERY_MS = 3000;

function useRing(sample: LiveSample | undefined): Loaded<RingSummary> {
  const isMoving = useRef(false);
  const turn = isMoving.current ? Math.floor((sample?.atMs ?? 0) / MOVING_EVERY_MS) : 0;
  const version = `${sample?.cluster.layoutVersion}/${sample?.cluster.partitions.serving}/${turn}`;
  const ring = useAnswer<RingSummary>(sample === undefined ? "" : "/v1/cluster/ring", { version });
  isMoving.current = ring.value?.partitions.some(({ receiving }) => receiving) === true;
  return ring;
}

export function RingView() {
  const { sample } = useLive();
  const { value: ring, error } = useRing(sample);
  const [chosen, setChosen] = useState(-1);
  const [grouping, setGrouping] = useState<Grouping>("owner");
  const [focused, setFocused] = useState("");
  if (sample === undefined) return <Waiting />;
  const { nodes, cluster } = sample;
  const zones = new Map(nodes.map(({ id, zone }) => [id, zoneText(zone)]));
  const groupOf = (id: string): string => (grouping === "owner" ? id : (zones.get(id) ?? ""));
  const colourOf = coloursOf(nodes.map(({ id }) => groupOf(id)));
  const down = new Set(nodes.filter(({ state }) => state === "down").map(({ id }) => id));
  return (
    <>
      <div class="page-head">
        <h1>Ring</h1>
        <p>
          A key is hashed to one of {counted(cluster.q, "partition")}, whose replicas store it.
          Layout version {cluster.layoutVersion}
          {cluster.partitions.syncing > 0 &&
            `; ${counted(cluster.partitions.syncing, "partition")} with a replica that is down or syncing`}
          .
        </p>
      </div>
      <Failure words={error} />
      {ring !== undefined && (
        <section class="card ring-layout" aria-label="Ring">
          <RingPicture
            partitions={ring.partitions}
            chosen={chosen}
            onChoose={setChosen}
            groupOf={groupOf}
            colourOf={colourOf}
            focused={focused}
            isDown={(id) => down.has(id)}
          />
          <div class="ring-side">
            <GroupingChoice
              grouping={grouping}
              onChange={(next) => (setGrouping(next), setFocused(""))}
            />
            <NodeList
              nodes={nodes}
              ring={ring}
              colourOf={(id) => colourOf(groupOf(id))}
              focused={focused}
              onFocus={setFocused}
            />
            <Notes q={ring.q} />
            <RingTable partitions={ring.partitions} />
          </div>
        </section>
      )}
    </>
  );
}

interface GroupingProps {
  readonly grouping: Grouping;
  readonly onChange: (grouping: Grouping) => void;
}

function GroupingChoice({ grouping, onChange }: GroupingProps) {
  return (
    <fieldset class="choice">
      <legend class="visually-hidden">Colour by</legend>
      {(["owner", "zone"] as const).map((one) => (
        <label key={one}>
          <input
            type="radio"
            name="grouping"
            checked={grouping === one}
            onChange={() => onChange(one)}
          />
          Colour by {one === "owner" ? "node" : one}
        </label>
      ))}
    </fieldset>
  );
}

interface NodeListProps {
  readonly ring: RingSummary;
  readonly nodes: readonly NodeSummary[];
  readonly colourOf: ColourOf;
  readonly focused: string;
  readonly onFocus: (node: string) => void;
}

function NodeList({ ring, nodes, colourOf, focused, onFocus }: NodeListProps) {
  const received = useMemo(
    () =>
      Map.groupBy(
        ring.partitions.flatMap(({ receiving = [] }) => receiving),
        (id) => id,
      ),
    [ring],
  );
  const receivedBy = (id: string): number => received.get(id)?.length ?? 0;
  const copies = nodes.reduce((sum, { partitions }) => sum + partitions, 0);
  const [rows, pages] = usePages(nodes, troubleOf);
  return (
    <>
      <ul class="plain ring-nodes" aria-label="Nodes; press one to see its partitions alone">
        {rows.map(({ id, state, slow, zone, partitions }) => (
          <li key={id}>
            <button
              type="button"
              class="row"
              aria-pressed={focused === id}
              onClick={() => onFocus(focused === id ? "" : id)}
              style={{ "--node-colour": colourOf(id) }}
            >
              <i class="swatch" aria-hidden="true" />
              <span>
                {id} <small>{zoneText(zone)}</small>
              </span>
              <NodeState
                state={
                  state === "up" && partitions > 0 && receivedBy(id) === partitions
                    ? "joining"
                    : state
                }
                slow={slow}
              />
              <span />
              <small>
                {counted(partitions, "replica")},{" "}
                {formatPercent(copies === 0 ? 0 : partitions / copies)}
                {receivedBy(id) > 0 && `; ${receivedBy(id)} not serving yet`}
              </small>
            </button>
          </li>
        ))}
      </ul>
      {pages}
    </>
  );
}

function Notes({ q }: { readonly q: number }) {
  const shared = partitionsPerSegment(q);
  return (
    <p class="soft">
      A red outline: the replica is down. A pale colour: it still receives its data. Point at the
      ring, or move along it with the arrow keys.
      {shared > 1 &&
        ` Each segment stands for ${shared} partitions, in the colour most of them have.`}
    </p>
  );
}

/** Longer tables are for the command line. */
const ROWS_MAX = 1024;

const PARTITION_COLUMNS: readonly Column<RingPartition>[] = [
  column("Partition", ({ partition }) => partition),
  column("Replicas", ({ owners }) => owners.join(", ")),
  column("State", stateOf),
];
const OWNERS_COLUMNS: readonly Column<readonly [string, number]>[] = [
  column("Replicas", ([names]) => names),
  column("Partitions", ([, count]) => count),
];

function RingTable({ partitions }: { readonly partitions: readonly RingPartition[] }) {
  const [isOpen, setOpen] = useState(false);
  const label = "Partitions";
  const owners = useMemo(() => ownersTable(partitions), [partitions]);
  return (
    <details onToggle={(event) => setOpen((event.currentTarget as HTMLDetailsElement).open)}>
      <summary>As a table</summary>
      {isOpen &&
        (partitions.length > ROWS_MAX ? (
          <Table {...{ label }} columns={OWNERS_COLUMNS} rows={owners} keyOf={([names]) => names} />
        ) : (
          <Table
            {...{ label }}
            columns={PARTITION_COLUMNS}
            rows={partitions}
            keyOf={({ partition }) => partition}
          />
        ))}
    </details>
  );
}

/** How many partitions each set of replicas has, in their order. */
function ownersTable(partitions: readonly RingPartition[]): readonly (readonly [string, number])[] {
  const groups = Map.groupBy(partitions, ({ owners }) => owners.join(", "));
  const counts = Array.from(groups, ([names, { length }]) => [names, length] as const);
  return counts.sort(([one], [other]) => byNumber(one, other)).slice(0, ROWS_MAX);
}
