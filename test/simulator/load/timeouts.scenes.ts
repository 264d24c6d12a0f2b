/** Scenarios in which a timeout could cause more work or a longer outage. Each returns what is wrong, "" for nothing. */
import { UNACKNOWLEDGED_KEYS_MAX } from "../../../src/cluster/repair/handoff/unacknowledged-keys.ts";
import { SHARE_MIN } from "../../../src/cluster/peers/pacing/background-pace.ts";
import { utf8 } from "../../../src/base/bytes.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const WAIT_MS_MAX = 60_000;
const PUT = { method: "PUT", body: "x" };

const clusterOf = (seed: number, nodes = 3) =>
  new SimCluster(`timeouts/${seed}`, { nodes, flags: { preset: "lan" } }).form();

const unless = (isRight: boolean, facts: object) => (isRight ? "" : JSON.stringify(facts));

function killLast(cluster: SimCluster): void {
  const { id } = cluster.clusterOf(2).local;
  cluster.crash(2);
  const isDown = () => [0, 1].every((index) => !cluster.clusterOf(index).view.isUp(id));
  cluster.waitFor("the others see it down", isDown, WAIT_MS_MAX);
}

/** Sends a request to the first node every 10 ms; the statuses, 0 for no answer. */
function steadily(cluster: SimCluster, forMs: number, init: RequestInit = {}): number[] {
  const sent = Array.from({ length: forMs / 10 }, (_, at) =>
    cluster.sleep(10 * at).then(() => cluster.send(0, `/v1/kv/b/k${at}`, init)),
  );
  const all = cluster.world.runUntil(Promise.all(sent));
  return all.map((heard) => (typeof heard === "string" ? 0 : heard.status));
}

function noQuorum(seed: number): string {
  const cluster = clusterOf(seed);
  const locals = [0, 1].map((index) => cluster.clusterOf(index).local);
  for (const { work } of locals) work.foreground.inFlight += 100;
  const shares = () => locals.map(({ work }) => work.pace.share);
  killLast(cluster);
  const withQuorum = shares();
  // A node that rebuilds needs both others, so it stays syncing.
  cluster.machines[0]!.clock.after(0, () =>
    cluster.clusterOf(0).local.data.state.lost("reported-rollback"),
  );
  cluster.world.run(3000);
  const without = shares();
  const isPaced = withQuorum.every((share) => share < 1.01 * SHARE_MIN);
  return unless(isPaced && without.every((share) => share === 1), { withQuorum, without });
}

function overflowingBacklog(seed: number): string {
  const cluster = clusterOf(seed);
  const [{ local }, slow] = [cluster.clusterOf(0), cluster.clusterOf(2).local];
  let hasLeftService = false;
  slow.events.viewChanged.on(() => void (hasLeftService ||= !cluster.isServing(2)));
  // The backlog begins with keys that exist, so that it cannot drain while the link is cut.
  for (let at = 0; at < 8; at++) cluster.request(0, `/v1/kv/b/f${at}`, PUT);
  cluster.world.run(1000);
  const heal = cluster.world.network.block("n1", "n3");
  const placeOf = (key: string) => local.buckets.placeOf(local.buckets.served("b"), utf8(key));
  for (let at = 0; at < UNACKNOWLEDGED_KEYS_MAX; at++)
    local.events.unacknowledged.tell({
      owner: slow.id,
      internalKey: placeOf(`f${at}`).internalKey,
    });
  steadily(cluster, 200, PUT);
  cluster.world.run(600);
  const wasMarked = local.data.hints.needsRepair.has(slow.id);
  heal();
  cluster.world.run(15_000);
  const keys = Array.from({ length: 20 }, (_, at) => `k${at}`);
  const missing = keys.filter((key) => slow.store.get(placeOf(key).internalKey) === undefined);
  const isMarked = local.data.hints.needsRepair.has(slow.id);
  const facts = { wasMarked, isMarked, missing, hasLeftService };
  return unless(wasMarked && !isMarked && missing.length === 0 && !hasLeftService, facts);
}

function distantReplicas(seed: number): string {
  const cluster = clusterOf(seed);
  cluster.request(0, "/v1/kv/b/k", PUT);
  const minter = cluster.ownersOf("b", "k")[0]!;
  cluster.world.network.disturb({ delayMs: 300 });
  const { status } = cluster.request(minter, "/v1/kv/b/k", PUT);
  return unless(status === 204, { status });
}

function stalledQuorum(seed: number): string {
  const cluster = clusterOf(seed);
  killLast(cluster);
  steadily(cluster, 100);
  const resumeMs = cluster.nowMs + 700;
  cluster.machines[1]!.pause(700);
  const failed = steadily(cluster, 700).filter((status) => status !== 404);
  const idleMs = cluster.nowMs - resumeMs;
  return unless(failed.length === 0 && idleMs < 400, { failed, idleMs });
}

function steadyLag(seed: number): string {
  const cluster = clusterOf(seed);
  steadily(cluster, 100, PUT);
  cluster.world.network.disturb({ delayMs: 130 });
  const failed = steadily(cluster, 2500, PUT).filter((status) => status !== 204);
  const { lost } = cluster.clusterOf(0).peers.counters;
  return unless(failed.length + lost === 0, { failed, lost });
}

/** One value takes 0.8 s from node to node. It is written and read through an owner and through the node that is none. */
function largeValues(seed: number, strong: boolean): string {
  const cluster = clusterOf(seed, 4);
  const properties = JSON.stringify({ strong, valueBytesMax: 16 * 1024 * 1024 });
  const json = { "Content-Type": "application/json" };
  cluster.request(0, "/v1/buckets/big", { method: "PUT", body: properties, headers: json });
  cluster.world.run(2000);
  const owners = cluster.ownersOf("big", "k");
  const stranger = cluster.present.find((index) => !owners.includes(index))!;
  cluster.world.network.disturb({ bytesPerSecond: 7_500_000 });
  const body = "v".repeat(6_000_000);
  const headers = { "X-Timeout": "30s", "Idempotency-Key": "once" };
  const before = cluster.present.map((index) => cluster.clusterOf(index).peers.counters.bytesOut);
  const written = cluster.request(stranger, "/v1/kv/big/k", {
    method: "PUT",
    body,
    headers,
  }).status;
  const sentBytes = cluster.present.reduce(
    (sum, index) => sum + cluster.clusterOf(index).peers.counters.bytesOut - before[index]!,
    0,
  );
  const read = cluster.request(stranger, "/v1/kv/big/k", { headers: { "X-Timeout": "30s" } });
  const copies = Math.round(sentBytes / body.length);
  return unless(written === 204 && copies === 3 && read.text === body, {
    written,
    copies,
    read: read.status,
  });
}

export const TIMEOUT_SCENARIOS: Readonly<Record<string, (seed: number) => string>> = {
  "catching up is not paced on either side while no quorum serves": noQuorum,
  "a replica whose backlog overflows catches up without leaving service": overflowingBacklog,
  "a write succeeds where every replica takes longer than replica-timeout": distantReplicas,
  "reads succeed soon after a stall of the only other replica": stalledQuorum,
  "a link that is steadily late stays open": steadyLag,
  "a large value on a narrow network travels once to each node": (seed) => largeValues(seed, false),
  "so does a large value of a strong bucket": (seed) => largeValues(seed, true),
};

export function runTimeouts(seed: number): string {
  for (const [name, run] of Object.entries(TIMEOUT_SCENARIOS)) {
    const wrong = run(seed);
    if (wrong !== "") return `${name}: ${wrong}`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  timeouts: (seed) => runTimeouts(seed),
};
