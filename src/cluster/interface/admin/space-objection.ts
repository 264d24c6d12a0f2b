/** The objection to an operator's layout change whose data cannot fit. Such a change needs no margin. */
import type { Objection } from "../../../administration/reports.ts";
import type { Layout } from "../../../ring/layout.ts";
import {
  type EstimatingNode,
  type RecentCount,
  reachAdvice,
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
  // A forced change would wait for a new node that cannot be called.
  const remedy =
    shortage.kind === "silent"
      ? reachAdvice(shortage.name)
      : "add a node or free disk space first, or pass --force";
  const detail = `${shortageText(shortage)}; ${remedy}`;
  return [{ code: "layout-conflict", detail }];
}
