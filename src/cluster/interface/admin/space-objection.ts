/** The objection to an operator's layout change whose data cannot fit. Such a change needs no margin. */
import type { Objection } from "../../../administration/reports.ts";
import type { Layout } from "../../../ring/layout.ts";
import {
  type EstimatingNode,
  type RecentCount,
  shortageText,
  shortagesOf,
} from "../../membership/layout/space-estimate.ts";

export async function spaceObjections(
  node: EstimatingNode,
  next: Layout,
  recent?: RecentCount,
): Promise<Objection[]> {
  const [shortage] = await shortagesOf(node, next, { recent });
  if (shortage === undefined) return [];
  const remedy = shortage.kind === "silent" ? "start it" : "add a node or free disk space";
  const detail = `${shortageText(shortage)}; ${remedy} first, or pass --force`;
  return [{ code: "layout-conflict", detail }];
}
