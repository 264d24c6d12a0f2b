/** Mistakes that give a key two coordinators while its first replica restarts. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const foundIn =
  (scenario: string): ReturnType<typeof bugsFoundBy> =>
  (...parts) => ({ ...bugsFoundBy("orderly restart", "cluster/")(...parts), scenario });
const atStop = foundIn("the next replica waits for the command that a stopping node has stored");
const afterStop = foundIn("a command that outlasts the wait of a stop goes to the next replica");
const atReturn = foundIn("a returning node waits for the command of the next replica");
const forwarded = foundIn("a command that was forwarded during that wait reads a quorum after it");

export const RESTART_BUGS: readonly PlantedBug[] = [
  atStop(
    "stop-announced-early",
    "A node announces its stop while it still runs commands.",
    "membership/gossip-service",
    "if (drained !== undefined) await drained;",
    "",
  ),
  atStop(
    "stop-refuses-early",
    "A stopping node sends a command to the next replica while it still runs others.",
    "peer-handler",
    "stopping !== undefined &&",
    "false &&",
  ),
  afterStop(
    "stopped-node-decides",
    "A command that has outlasted the wait of a stop runs beside those of the next replica.",
    "local/node/restart-waits",
    "this.#hasStopped = true;",
    "",
  ),
  atReturn(
    "return-without-wait",
    "A restarted node runs commands as soon as it serves.",
    "keys/replicated/write-phases",
    "returning === undefined ||",
    "true ||",
  ),
  atReturn(
    "return-confirmed-early",
    "A member confirms the return of a node while it still runs commands in its place.",
    "membership/node-membership",
    "await this.node.work.restart.untilNoneSkips(from);",
    "",
  ),
  forwarded(
    "return-trusts-earlier-read",
    "A command that has waited for the return counts the read that its forwarder made before.",
    "keys/replicated/forwarding-replica",
    "< node.work.restart.returnedMs",
    "< -Infinity",
  ),
  {
    ...forwarded(
      "return-trusts-measured-age",
      "A node that has returned takes the least age of a forwarder's read for its real one.",
      "keys/replicated/forwarding-replica",
      " - RESTART_WAIT_MS_MAX;",
      ";",
    ),
    scenario:
      "so does one that arrives after the wait, with a delay that its link has not measured",
  },
];
