/**
 * The effect of the staged changes: replicas and bytes that move, load before and after, spread
 * over zones, objections.
 */
import type { PreviewSummary, SpreadCounts } from "../../administration/reports.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { counted } from "../parts/format.ts";
import { usePages } from "../parts/node-pages.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";

export function Preview({ preview }: { readonly preview: PreviewSummary }) {
  const { moves, nodes, spread, objections, warnings = [] } = preview;
  const [rows, pages] = usePages(nodes, ({ incoming, outgoing }) => incoming + outgoing);
  const most = Math.max(1, ...nodes.flatMap(({ before, after }) => [before, after]));
  const columns: readonly Column<PreviewSummary["nodes"][number]>[] = [
    column("Node", ({ id }) => id),
    column("Replicas before, after", ({ before, after }) => (
      <>
        <span class="change-meter" aria-hidden="true">
          <i style={{ width: `${(100 * before) / most}%` }} />
          <i style={{ width: `${(100 * after) / most}%` }} />
        </span>
        {before} → <b>{after}</b>
      </>
    )),
    numbers("Incoming", ({ incoming }) => incoming),
    numbers("Outgoing", ({ outgoing }) => outgoing),
    numbers("Bytes in", ({ bytesIn }) => formatBytes(bytesIn)),
  ];
  return (
    <div class="stack">
      <p>
        <strong>{counted(moves.partitions, "replica")}</strong> of partitions would move, about{" "}
        <strong>{formatBytes(moves.bytes)}</strong>.{" "}
        {spreadWords(spread.before.least, spread.after.least)}
      </p>
      {objections.map(({ code, detail }) => (
        <p key={code} class="notice is-warn">
          {detail}
        </p>
      ))}
      {warnings.map((warning) => (
        <p key={warning} class="notice is-warn">
          {warning}
        </p>
      ))}
      <Table label="Planned moves" columns={columns} rows={rows} keyOf={({ id }) => id} />
      {pages}
    </div>
  );
}

function spreadWords(before: SpreadCounts, after: SpreadCounts): string {
  const words = ({ dcs, racks, hosts }: SpreadCounts): string =>
    [counted(dcs, "data centre"), counted(racks, "rack"), counted(hosts, "host")].join(", ");
  return words(before) === words(after)
    ? `The replicas of a partition stay spread over at least ${words(after)}.`
    : `The replicas of a partition would be spread over at least ${words(after)}; now it is ${words(before)}.`;
}
