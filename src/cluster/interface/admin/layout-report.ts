/**
 * The layout in readable form: each node's share, the staged changes, and the progress of a change. Nodes appear under
 * their configured names.
 */
import type {
  ChangeSummary,
  LayoutSummary,
  PreviewSummary,
  StagedChange,
} from "../../../administration/reports.ts";
import { type Layout, layoutHash } from "../../../ring/layout.ts";
import type { LayoutState } from "../../../ring/layout-state.ts";
import type { LayoutChange } from "../../../ring/staged-changes.ts";
import { ownedCounts } from "../../../ring/transfer-plan.ts";
import { byName } from "./cluster-report.ts";
import type { ClusterView } from "../../local/view/cluster-view.ts";
import { spreadOf } from "./layout-plan.ts";

export function describeLayout(
  view: ClusterView,
  state: LayoutState,
  progress: ChangeSummary | undefined,
  preview: PreviewSummary | undefined,
): LayoutSummary {
  const layout = state.newest;
  const copies = ownedCounts(layout);
  const nodes = layout.members
    .map(({ id, zone, weight }) => ({
      id: view.nameOf(id),
      zone,
      weight,
      partitions: copies.get(id)!,
    }))
    .sort((a, b) => byName(a.id, b.id));
  const passedOver = [...state.absences.keys()].map((id) => view.nameOf(id)).sort(byName);
  return {
    version: layout.version,
    q: layout.q,
    n: layout.n,
    nodes,
    staged: [...state.staged.values()].flatMap((change) => describeChange(change, view) ?? []),
    conflicts: [...state.conflicts].map(([version, contents]) => ({
      version,
      contents: contents.map((content) => describeContent(content, view)),
    })),
    change: progress ?? null,
    ...(passedOver.length > 0 && { passedOver }),
    // A node's current zone counts, not its zone when the layout was made.
    spread: spreadOf(layout, ({ id, zone }) => view.members.get(id)?.record.zone ?? zone),
    ...(preview && {
      preview: { ...preview, nodes: preview.nodes.toSorted((a, b) => byName(a.id, b.id)) },
    }),
  };
}

function describeChange(change: LayoutChange, view: ClusterView): StagedChange | undefined {
  switch (change.kind) {
    case "join": {
      const { member, replaces } = change;
      const { name, zone, weight } = member;
      const place = replaces === undefined ? {} : { replaces: view.nameOf(replaces) };
      return { id: name, action: change.kind, weight, zone, ...place };
    }
    case "leave":
    case "remove":
    case "unknown":
      return { id: view.nameOf(change.node), action: change.kind };
    case "update": {
      const { kind, node, ...given } = change;
      return { id: view.nameOf(node), action: kind, ...given };
    }
    case "none":
      return undefined;
  }
}

function describeContent(content: Layout, view: ClusterView) {
  const nodes = content.members.map(({ id }) => view.nameOf(id));
  return { hash: layoutHash(content).toString(16).padStart(8, "0"), nodes };
}
