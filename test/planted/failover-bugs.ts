/** Mistakes that keep clients on a node with a bad network, or drive them from a good one. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const pathBug = bugsFoundBy("client paths");
const cutOffBug = bugsFoundBy("cut off");
const ruleBug = bugsFoundBy("failover rules");
const PATH = "client/transport/node-path";
const POOL = "client/transport/node-pool";

/** The check of planted source for undefined names does not know the global `Bun`, which this file uses. */
function portBug(name: string, what: string, find: string, replace: string): PlantedBug {
  const bug = ruleBug(name, what, "cli/serve/redis-port", find, replace);
  const global = { ...bug.edits[0]!, find: "Bun.sleep", replace: "globalThis.Bun.sleep" };
  return { ...bug, edits: [...bug.edits, global] };
}

export const FAILOVER_BUGS: readonly PlantedBug[] = [
  pathBug(
    "stalls-not-compared",
    "Stalls count against a node that is no worse than the others.",
    PATH,
    "STALLS_RATIO * usualShare",
    "0",
  ),
  pathBug(
    "peer-links-ignored",
    "The client ignores what a node says of its peer links.",
    PATH,
    'HANDICAPS[this.#trouble ?? "none"]',
    "0",
  ),
  pathBug(
    "peer-links-never-recover",
    "A probe does not end a report of bad peer links.",
    PATH,
    "this.#trouble = undefined;",
    "",
  ),
  pathBug(
    "stalls-ignored",
    "The client keeps using a lossy client port.",
    PATH,
    "? HANDICAPS.stalling",
    "? 0",
  ),
  pathBug(
    "client-distance-ignored",
    "The client keeps using a distant node.",
    PATH,
    "? HANDICAPS.distant",
    "? 0",
  ),
  pathBug(
    "sidecar-leaves-its-node",
    "A client leaves its near node for distant ones.",
    PATH,
    "far: 1, distant: 2",
    "far: 2, distant: 1",
  ),
  pathBug(
    "relapse-forgotten",
    "A node whose calls keep stalling returns as soon as the first time.",
    PATH,
    "isRelapse ? 2",
    "false ? 2",
  ),
  cutOffBug(
    "cut-off-at-once",
    "The verdict has no hysteresis.",
    "cluster/interface/admin/cut-off",
    " + CUT_OFF_STEADY_MS",
    "",
  ),
  cutOffBug(
    "half-is-cut-off",
    "Half of the hosts count as a minority.",
    "cluster/local/view/minority",
    ">= hostCount(all)",
    "> hostCount(all)",
  ),
  cutOffBug(
    "cut-off-by-hosts-alone",
    "The survivors of a large rack are closed.",
    "cluster/local/view/minority",
    "< owners.length",
    "< Infinity",
  ),
  cutOffBug(
    "cut-off-watch-goes-on",
    "A watch stays on a node that is cut off.",
    "http/keys/watch-routes",
    "!isCutOff(this.#exchange)",
    "true",
  ),
  cutOffBug(
    "cut-off-keeps-connections",
    "Keep-alive pins a client to a node that is cut off.",
    "http/exchange/answers",
    'admin.trouble === "cut-off"',
    'admin.trouble === "far"',
  ),
  cutOffBug(
    "dismissed-without-id",
    "An event stream that is sent away misses the changes until it reconnects.",
    "http/keys/watch-routes",
    'reason, since === ""',
    "reason, false",
  ),
  cutOffBug(
    "dismissed-by-own-clock",
    "An event stream that is sent away misses changes on nodes whose clocks are behind.",
    "http/keys/watch-routes",
    "services.kv.listings.markerOfNow",
    "Math.floor(services.clock.wallMs())",
  ),
  cutOffBug(
    "event-stream-refused",
    "An event stream gets 503, which stops it for good.",
    "http/keys/watch-routes",
    "type !== EVENT_STREAM",
    "true",
  ),
  cutOffBug(
    "quorum-check-passes",
    "A proxy keeps a node that is cut off.",
    "http/admin/admin-routes",
    'isSet("quorum")',
    "false",
  ),
  cutOffBug(
    "cut-off-is-not-ready",
    "Plain /readyz fails on a node that still serves at ONE.",
    "http/admin/admin-routes",
    'isSet("quorum")',
    "true",
  ),
  cutOffBug(
    "client-stays-cut-off",
    "A client without probes stays with a node that is cut off.",
    POOL,
    'trouble === "cut-off"',
    "false",
  ),
  pathBug(
    "hedged-stalls-unseen",
    "A call that loses against its hedge counts as no stall.",
    "client/transport/attempts",
    "if (call.isSmall) pool.stalled(last.node, last.startMs, nowMs);",
    "",
  ),
  ruleBug(
    "pause-counts-often",
    "One pause counts once for each call that it stalls.",
    PATH,
    "startMs < this.#stalledAtMs || ",
    "",
  ),
  ruleBug(
    "one-stall-suffices",
    "The client leaves a node at its first stall.",
    PATH,
    "< STALLS_MIN",
    "< 0",
  ),
  ruleBug(
    "stalls-without-probes",
    "A client without probes leaves a node for good.",
    POOL,
    "if (!this.#probe) return;",
    "",
  ),
  ruleBug(
    "stalled-probe-passes",
    "A node returns although its probes stall.",
    PATH,
    "excessMs >= STALL_MS_MIN",
    "false",
  ),
  ruleBug(
    "one-probe-is-distance",
    "One slow probe makes a node distant.",
    PATH,
    "Math.min(...this.#probesMs)",
    "latencyMs",
  ),
  ruleBug(
    "quick-call-ignored",
    "A node stays distant after a quick response.",
    PATH,
    "Math.min(this.distanceMs, latencyMs)",
    "this.distanceMs",
  ),
  ruleBug(
    "batch-ends-report",
    "A response without the header ends a report.",
    PATH,
    "this.#trouble = trouble;",
    "this.#trouble = trouble; else this.#trouble = undefined;",
  ),
  ruleBug(
    "balancer-blamed",
    "The report of one node counts against its balancer.",
    POOL,
    "node.isBalancer || this.size === 1",
    "this.size === 1",
  ),
  ruleBug(
    "healthy-nodes-probed",
    "The client probes nodes that are quick.",
    PATH,
    "!isWanted || ",
    "",
  ),
  ruleBug("probes-in-bursts", "The client probes all nodes at once.", POOL, " + PROBE_GAP_MS", ""),
  portBug(
    "redis-open-at-start",
    "A starting node accepts Redis clients despite the switch.",
    "if (this.#config.redisFailover) this.#close();",
    "",
  ),
  portBug(
    "redis-opens-unready",
    "The Redis port opens before the node is ready.",
    " && health.readiness().isReady",
    "",
  ),
  portBug(
    "redis-stays-open",
    "A node that is cut off keeps its Redis clients.",
    " && isCutOff",
    " && false",
  ),
  portBug(
    "redis-reopens-cut-off",
    "The Redis port opens again while the node is cut off.",
    " && !isCutOff",
    "",
  ),
  portBug(
    "redis-reopens-at-stop",
    "A stopping node opens its Redis port again.",
    "this.#isStopped = true;",
    "",
  ),
  portBug(
    "redis-closes-at-pause",
    "Each pause drops the Redis clients.",
    " && isCutOff",
    " && (isCutOff || !health.readiness().isReady)",
  ),
  portBug(
    "redis-closes-unasked",
    "The Redis port closes without the switch.",
    "this.#config.redisFailover && ",
    "",
  ),
  pathBug(
    "refusals-unseen",
    "The client stays with a node that does not yet know that it is cut off.",
    "client/transport/transport",
    'call.isSmall && error.code === "unavailable"',
    "false",
  ),
];
