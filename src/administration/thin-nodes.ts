/** The warning about a layout that has too few partitions for its nodes. */
import type { Finding } from "./findings.ts";

/** With fewer partition replicas, one more or less changes a node's load by over a quarter. */
export const NODE_REPLICAS_MIN = 4;
const NAMES_SHOWN = 4;

/** @param nodes the members of a layout, each with the number of its partition replicas */
export function thinNodeFindings(
  nodes: readonly { readonly id: string; readonly partitions: number }[],
): Finding[] {
  const thin = nodes.filter(({ partitions }) => partitions < NODE_REPLICAS_MIN).map(({ id }) => id);
  if (thin.length === 0) return [];
  const more = thin.length > NAMES_SHOWN ? ` and ${thin.length - NAMES_SHOWN} more` : "";
  const names = thin.slice(0, NAMES_SHOWN).join(", ") + more;
  const message =
    `The layout leaves ${names} with fewer than ${NODE_REPLICAS_MIN} partition replicas, ` +
    "so the load is uneven.";
  const remedy =
    "Raise the weight of these nodes, use fewer nodes, or move the data to a cluster with more `partitions`.";
  return [{ code: "too-few-partitions", severity: "warning", nodes: thin, message, remedy }];
}
