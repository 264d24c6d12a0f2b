/**
 * A timestamp that separates the writes of the whole cluster into earlier and later ones, whatever its wall clocks
 * show.
 *
 *   1  read the hybrid clock of each member that is up, and take the highest
 *   2  each of them adopts it, and stores it in its clock's ceiling
 *
 * A member that is unreachable takes no part. A wait after each step then covers the skew
 * of clocks that are synchronized: the first one for a clock that is ahead, and the second for one that is behind. A
 * member that was down also adopts the clocks of the others when it compares its own with them (`clock-check.ts`).
 */
import { DRIFT_WARN_MS } from "../../../causality/hlc.ts";
import type { NodeWith } from "../node/local-node.ts";
import { forEachConcurrently } from "../../peers/pacing/for-each-concurrently.ts";
import { readClock } from "./clock-messages.ts";

type NodeParts = NodeWith<"clock" | "cluster" | "data" | "view" | "tick">;

/** Further members wait their turn, so that a large cluster does not open all links at once. */
const ASKED_AT_ONCE_MAX = 64;

/** No write that was acknowledged before the call is above the result, and every write after the call is. */
export async function commonTimestamp(node: NodeParts): Promise<number> {
  if (!(await exchange(node, node.tick()))) await node.clock.sleep(DRIFT_WARN_MS + 1);
  const hlc = node.tick();
  const [isAdopted] = await Promise.all([
    exchange(node, hlc),
    node.data.replica.writer.saveClock(),
  ]);
  if (!isAdopted) await node.clock.sleep(DRIFT_WARN_MS + 1);
  return hlc;
}

/** Returns true if every member has adopted `hlc`. */
async function exchange(node: NodeParts, hlc: number): Promise<boolean> {
  const { view } = node;
  const { replica } = node.data;
  const way = { clock: node.clock, peers: node.cluster.relay };
  const up = view.others.filter((member) => view.isUp(member));
  let isAdopted = up.length === view.others.length;
  await forEachConcurrently(ASKED_AT_ONCE_MAX, up, async (member) => {
    const theirs = (await readClock(way, member, hlc))?.hlc ?? 0;
    replica.observe(theirs);
    if (theirs < hlc) isAdopted = false;
  });
  return isAdopted;
}
