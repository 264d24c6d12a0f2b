/** `hutch links`: which clusters share a bucket. */
import type { LinkSummary } from "../../administration/reports.ts";
import { type Answers, ask } from "../../administration/answers.ts";
import type { Options } from "../console/option-values.ts";
import { type Column, tableLines } from "../console/table.ts";
import { type Style, asCalled, styled, visible } from "../console/terminal.ts";
import { showView } from "../console/view.ts";

export async function showLinks(options: Options): Promise<void> {
  await showView(options, (client) => ask(client, "/v1/links"), linksLines);
}

const COLUMNS: readonly Column<LinkSummary>[] = [
  { title: "state", cell: ({ state }) => ({ text: state, style: STYLES[state] }) },
  { title: "bucket", widthMin: 8, cell: ({ bucket }) => bucket },
  { title: "cluster", widthMin: 8, cell: ({ cluster }) => cluster },
  { title: "behind", align: "right", cell: lagText },
  { title: "checked", align: "right", dropRank: 1, cell: checkedText },
  { title: "at", widthMin: 12, dropRank: 2, cell: ({ addresses }) => addresses.join(", ") },
];

function lagText({ lagSeconds }: LinkSummary): string {
  return lagSeconds === 0 ? "no" : `${lagSeconds} s`;
}

function checkedText({ checkedSeconds }: LinkSummary): string {
  return checkedSeconds === null ? "never" : `${Math.round(checkedSeconds)} s ago`;
}

const STYLES: Readonly<Record<LinkSummary["state"], Style>> = {
  up: "green",
  copying: "cyan",
  waiting: "yellow",
  incomplete: "red",
  down: "red",
  refused: "red",
  restored: "red",
};

export function linksLines({ links }: Answers["/v1/links"], width: number): readonly string[] {
  if (links.length === 0)
    return [asCalled("no bucket is linked; `hutch link BUCKET --with URL` does it")];
  const complaints = links
    .filter(({ why }) => why !== "")
    .map(({ bucket, cluster, why }) => styled("red", visible(`${bucket}, ${cluster}: ${why}`)));
  const gaps = links.flatMap(({ bucket, cluster, unpaired = [] }) =>
    unpaired.map((third) =>
      styled(
        "red",
        visible(`${bucket}: ${third} is linked to only one of ${cluster} and this cluster`),
      ),
    ),
  );
  return [...tableLines(COLUMNS, links, width), ...complaints, ...gaps];
}
