/** All nodes with state, suspicion level, load, data and hints. */
import type { NodeSummary } from "../../administration/reports.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import type { LiveSample } from "../../http/api/live-api.ts";
import { coloursOf } from "../parts/colours.ts";
import { formatCount } from "../parts/format.ts";
import { Meter } from "../parts/meter.tsx";
import { troubleOf, usePages } from "../parts/node-pages.tsx";
import { NodeState, zoneText } from "../parts/node-state.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";
import { Uncounted } from "../parts/uncounted.tsx";

const PHI_HINT =
  "How long the node has been silent, relative to its usual interval; a higher value means it is more likely down";

/** The last figures of a silent node may be of any age, and would look like lost data. */
const UNKNOWN = "–";

const REFUSED: Column<NodeSummary> = numbers(
  "Refused",
  ({ refusedLastMinute = 0 }) => formatCount(refusedLastMinute),
  "Requests that it refused in the last minute because it was overloaded",
);

const DEAD: Column<NodeSummary> = numbers(
  "Dead bytes",
  ({ deadBytes }) => (deadBytes === undefined ? UNKNOWN : formatBytes(deadBytes)),
  "The disk space of deleted, overwritten and moved values, which compaction frees; an estimate",
);

const ROUND_TRIP: Column<NodeSummary> = numbers(
  "Round trip",
  ({ link, network }) =>
    [link && `${msText(link.distanceMs)}–${msText(link.tailMs)} ms`, network]
      .filter(Boolean)
      .join(", "),
  "From this node: the shortest recent call shows distance, and the longest of a typical second shows loss",
);

function msText(ms: number): string {
  if (ms === 0) return "?";
  return ms < 10 ? ms.toFixed(1) : formatCount(Math.round(ms));
}

export function NodeTable({ sample }: { readonly sample: LiveSample }) {
  const { nodes, node: self } = sample;
  const [rows, pages] = usePages(nodes, troubleOf);
  const colourOf = coloursOf(nodes.map(({ id }) => id));
  const copies = nodes.reduce((sum, { partitions }) => sum + partitions, 0);
  const bytesTotal = nodes.reduce((sum, { bytes, uncounted }) => sum + (uncounted ? 0 : bytes), 0);
  const columns: readonly Column<NodeSummary>[] = [
    column("Node", (node) => <Name node={node} isSelf={node.id === self} />),
    column("State", ({ state, slow }) => <NodeState state={state} slow={slow} />),
    numbers("Suspicion (phi)", ({ id, phi }) => (id === self ? "" : phi.toFixed(1)), PHI_HINT),
    ...(nodes.some(({ link, network }) => link ?? network) ? [ROUND_TRIP] : []),
    column("Zone", ({ zone }) => zoneText(zone)),
    column("Share of replicas", ({ partitions }) => (
      <Meter part={copies === 0 ? 0 : partitions / copies} />
    )),
    column("Share of data", ({ bytes, uncounted }) =>
      uncounted ? UNKNOWN : <Meter part={bytesTotal === 0 ? 0 : bytes / bytesTotal} />,
    ),
    numbers("Data on disk", ({ bytes, uncounted }) => (uncounted ? UNKNOWN : formatBytes(bytes))),
    ...(nodes.some(({ deadBytes }) => deadBytes) ? [DEAD] : []),
    numbers(
      "Keys",
      ({ keys, uncounted }) => (uncounted ? UNKNOWN : formatCount(keys)),
      "Keys of which this node is a replica",
    ),
    numbers("Pending hints", ({ hintsFor }) => formatCount(hintsFor)),
    ...(nodes.some(({ refusedLastMinute }) => refusedLastMinute) ? [REFUSED] : []),
  ];
  return (
    <>
      <Table
        label="Nodes"
        columns={columns}
        rows={rows}
        keyOf={({ id }) => id}
        attributesOf={({ id }) => ({ style: { "--node-colour": colourOf(id) } })}
        hasCards
      />
      {pages}
      <Uncounted nodes={nodes} />
    </>
  );
}

/** A link to the node's own dashboard, because each node reports only its own rates and latencies. */
function Name({ node, isSelf }: { readonly node: NodeSummary; readonly isSelf: boolean }) {
  const swatch = <i class="swatch" aria-hidden="true" />;
  if (isSelf || node.address === "" || node.state === "down" || node.state === "left")
    return (
      <span class="state">
        {swatch}
        {node.id}
        {isSelf && <small class="soft">this node</small>}
      </span>
    );
  return (
    <a class="state" href={`${window.location.protocol}//${node.address}/ui`} title={node.address}>
      {swatch}
      {node.id}
    </a>
  );
}
