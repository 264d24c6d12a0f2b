/** Waits for a lossy node that show only when a healthy one stalls, restarts or joins. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("second troubles", "cluster/");

export const SECOND_TROUBLE_BUGS: readonly PlantedBug[] = [
  bug(
    "lookup-awaits-lossy-node",
    "A lookup that needs a slow node waits for the lossy one too.",
    "keys/replicated/attempt-lookup",
    "isNeeded || !this.spared.includes(node)",
    "true",
  ),
  bug(
    "lookup-ends-at-quorum",
    "A lookup misses an attempt that was acknowledged at ONE.",
    "keys/replicated/attempt-lookup",
    "Math.max(quorumOf(n), w, n - w + 1)",
    "quorumOf(n)",
  ),
  bug(
    "passed-write-to-lossy-node",
    "A write that slow nodes have passed on is lost on its way to a lossy one.",
    "keys/replicated/choose-coordinator",
    "if (this.#wouldPassOn(minter))",
    "if (false)",
  ),
  bug(
    "jobs-rank-causes-alike",
    "A job asks a lossy node although a slow one would do.",
    "local/node/peer-choice",
    " + ASIDE_CAUSES.indexOf(cause)",
    "",
  ),
  bug(
    "restart-awaits-lossy-node",
    "A restarted node waits 40 s for the hints of a lossy one.",
    "membership/syncing",
    "this.node.cluster.aside.isLossy(node)",
    "false",
  ),
  bug(
    "syncing-node-asks-for-no-lease",
    "A node without clients does not learn that it waits for a lossy one.",
    "membership/syncing",
    "waitedMs >= ASK_TIMEOUT_MS",
    "false",
  ),
  bug(
    "missed-writes-from-lossy-node",
    "Half of the missed writes come from a lossy node.",
    "repair/anti-entropy/anti-entropy",
    "!cluster.aside.isLossy(peer)",
    "true",
  ),
  bug(
    "fetch-awaits-lossy-node",
    "Each partition waits for a lossy node that it does not need.",
    "repair/anti-entropy/anti-entropy",
    "complete >= needed &&",
    "false &&",
  ),
  bug(
    "fetch-begins-at-lossy-node",
    "A lossy node is asked before a healthy one.",
    "repair/anti-entropy/anti-entropy",
    ".byCause(peers)",
    ".byCause([]).concat(peers)",
  ),
  bug(
    "rebuild-omits-lossy-node",
    "A node that has lost data never asks the lossy one.",
    "repair/anti-entropy/anti-entropy",
    "complete >= needed &&",
    "true &&",
  ),
  bug(
    "changing-read-awaits-all",
    "A strong read waits for a lossy node during a layout change.",
    "keys/strong/strong-reads",
    "isMajority(sets, isFit)",
    "false",
  ),
  bug(
    "empty-replica-spares-lossy-one",
    "A new replica counts as a witness in place of a lossy one.",
    "repair/anti-entropy/anti-entropy",
    "needed && !this.node.view.isChanging",
    "needed",
  ),
];
