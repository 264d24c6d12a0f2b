/**
 * The objection to a layout change whose data cannot fit. A node keeps its former replicas until the change has ended,
 * so the data that it gives away frees nothing in time.
 *
 * Unlike an automatic removal, an operator's change needs no margin, and a node that does not report is no obstacle.
 */
import type { Objection } from "../../../administration/reports.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import type { Layout } from "../../../ring/layout.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import {
  type DiskUse,
  OUTAGE_REPORT,
  diskUseOf,
  incomingBytes,
} from "../../membership/layout/removal-conditions.ts";
import { hear, survey } from "../../peers/topics.ts";
import { Imbalance } from "../../local/node/large-partitions.ts";

const REPORT_TIMEOUT_MS = 1000;

export async function spaceObjections(
  node: NodeWith<"view" | "store" | "cluster" | "clock">,
  next: Layout,
): Promise<Objection[]> {
  const { view, store, cluster } = node;
  const members = new Set([...view.layout.members, ...next.members].map(({ id }) => id));
  const question = { topic: "outage", body: EMPTY_BYTES } as const;
  const disks = await survey<DiskUse>(
    [...members].filter((id) => view.isUp(id)),
    (id) =>
      id === view.self
        ? diskUseOf(store)
        : hear(cluster.relay, id, question, OUTAGE_REPORT, REPORT_TIMEOUT_MS, "client"),
  );
  for (const [id, bytes] of incomingBytes(view.layout, next, disks, await Imbalance.of(node))) {
    const spareBytes = disks.get(id)?.spareBytes ?? Infinity;
    if (spareBytes < bytes) {
      const detail =
        `Cannot move about ${sizeText(bytes)} to node "${view.nameOf(id)}": its disk has room for ` +
        `${sizeText(spareBytes)}, so it would refuse all writes; add a node or free disk space first, or pass --force`;
      return [{ code: "layout-conflict", detail }];
    }
  }
  return [];
}

function sizeText(bytes: number): string {
  return bytes < 2 ** 30
    ? `${(bytes / 2 ** 20).toFixed(1)} MiB`
    : `${(bytes / 2 ** 30).toFixed(1)} GiB`;
}
