/** Mistakes between two features, and two that an excuse of the simulator must not hide. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("crossings");
const COMMON = "cluster/local/clocks/common-timestamp";

export const CROSSING_BUGS: readonly PlantedBug[] = [
  bug(
    "deletion-ahead-of-unreachable",
    "A deletion by prefix takes its time at once, although a clock could not be read.",
    COMMON,
    "if (!(await exchange(node, node.tick()))) await node.clock.sleep(DRIFT_WARN_MS + 1);",
    "await exchange(node, node.tick());",
  ),
  bug(
    "deletion-forgets-down-members",
    "A deletion by prefix takes a member that it believes down for one without clients.",
    COMMON,
    "up.length === view.others.length",
    "true",
  ),
  bug(
    "point-expires-by-page",
    "A recovery point judges the expiries in an old snapshot by the time of each page.",
    "cluster/whole-buckets/points/recovery-points",
    "const { beganMs } = positions;",
    "const beganMs = this.#node.nowMs();",
  ),
  bug(
    "gap-begins-at-gc-delay",
    "A resumed watch skips the start of a node's outage that was longer than gc-delay.",
    "cluster/whole-buckets/watching/catch-up",
    "{ watcher, sinceMs, cursor: undefined,",
    "{ watcher, sinceMs: Math.max(sinceMs, this.#feed.nodes.oldestMs), cursor: undefined,",
  ),
  bug(
    "unsaved-deletion-stands",
    "A deletion whose state a full disk has refused shows as running, and never goes on.",
    "cluster/whole-buckets/deletion/prefix-deletions",
    'job?.state === "running" && !this.#isStopped',
    "false",
  ),
  bug(
    "new-node-serves-defaults",
    "A new node serves requests before it has the bucket table.",
    "cluster/local/node/local-buckets",
    "readLayout.members.every(({ id }) => id !== self)",
    "false",
  ),
  bug(
    "restart-assumes-horizon",
    "A restarted node without a horizon hides old writes from watchers, as a new node does.",
    "cluster/local/node/horizon",
    "store.isNew ?",
    "true ?",
  ),
  bug(
    "leaver-removes-missing-file",
    "A node that has left removes a file that it does not have.",
    "node",
    "      await closeNode(parts, local);\n",
    '      if (cluster?.layouts.isGone) ports.disk.unlink("LAYOUT");\n      await closeNode(parts, local);\n',
  ),
  bug(
    "loss-behind-lost-disk",
    "The log responds before its sync, and another node loses its disk later.",
    "storage/log/write-ahead-log",
    "      await this.settleSegments(isSynced);\n      this.durableSequence = group.lastSequence;\n",
    "      this.durableSequence = group.lastSequence;\n      group.durable.resolve();\n      await this.settleSegments(isSynced);\n",
  ),
];
