/** Mistakes that keep clients on a node with a bad network, or drive them from a good one. */
import type { PlantedBug } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  name,
  what,
  edits: [{ file: `${file}.ts`, find, replace }],
  foundBy: file.startsWith("client/") ? "client paths" : "cut off",
});

export const FAILOVER_BUGS: readonly PlantedBug[] = [
  bug(
    "stalls-not-compared",
    "Stalls count against a node that is no worse than the others.",
    "client/transport/node-path",
    "STALLS_RATIO * usualShare",
    "0",
  ),
  bug(
    "peer-links-ignored",
    "The client ignores what a node says of its peer links.",
    "client/transport/node-path",
    'HANDICAPS[this.#trouble ?? "none"]',
    "0",
  ),
  bug(
    "peer-links-never-recover",
    "A probe does not end a report of bad peer links.",
    "client/transport/node-path",
    "this.#trouble = undefined;",
    "",
  ),
  bug(
    "stalls-ignored",
    "The client keeps using a lossy client port.",
    "client/transport/node-path",
    "? HANDICAPS.stalling",
    "? 0",
  ),
  bug(
    "client-distance-ignored",
    "The client keeps using a distant node.",
    "client/transport/node-path",
    "? HANDICAPS.distant",
    "? 0",
  ),
  bug(
    "sidecar-leaves-its-node",
    "A client leaves its near node for distant ones.",
    "client/transport/node-path",
    "far: 1, distant: 2",
    "far: 2, distant: 1",
  ),
  bug(
    "relapse-forgotten",
    "A node whose calls keep stalling returns as soon as the first time.",
    "client/transport/node-path",
    "isRelapse ? 2",
    "false ? 2",
  ),
  bug(
    "cut-off-at-once",
    "The verdict has no hysteresis.",
    "cluster/interface/admin/cut-off",
    " + CUT_OFF_STEADY_MS",
    "",
  ),
  bug(
    "half-is-cut-off",
    "Half of the hosts count as a minority.",
    "cluster/interface/admin/cut-off",
    ">= hostCount(all)",
    "> hostCount(all)",
  ),
  bug(
    "cut-off-by-hosts-alone",
    "The survivors of a large rack are closed.",
    "cluster/interface/admin/cut-off",
    "< owners.length",
    "< Infinity",
  ),
  bug(
    "cut-off-watch-goes-on",
    "A watch stays on a node that is cut off.",
    "http/keys/watch-routes",
    "!isCutOff(this.#exchange)",
    "true",
  ),
  bug(
    "dismissed-without-id",
    "An event stream that is sent away misses the changes until it reconnects.",
    "http/keys/watch-routes",
    'const id = since === ""',
    "const id = false",
  ),
  bug(
    "event-stream-refused",
    "An event stream gets 503, which stops it for good.",
    "http/keys/watch-routes",
    "type !== EVENT_STREAM",
    "true",
  ),
];
