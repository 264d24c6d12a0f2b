/** Scenarios for writes with `X-Attempt: first` (docs/internals/decisions/writes.md). Each returns what is wrong, "" for nothing. */
import { Prng } from "../../../src/base/prng.ts";
import { STEADY_AFTER_MS } from "../../../src/cluster/local/node/steadiness.ts";
import type { Answer } from "../../../src/simulator/clients.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const PATH = "/v1/kv/b/k";
const RETRY = { "Idempotency-Key": "once" };
const FIRST = { ...RETRY, "X-Attempt": "first" };
const DELAY_MS = 30;

const put = (body: string, headers = {}): RequestInit => ({ method: "PUT", body, headers });
const contextOf = ({ headers }: Answer) => ({
  "X-Causal-Context": headers.get("X-Causal-Context")!,
});
const unless = (isRight: boolean, facts: object) => (isRight ? "" : JSON.stringify(facts));

/** Three steady nodes, and the replicas of the key in ring order. */
function steady(seed: number) {
  const cluster = new SimCluster(`first/${seed}`, { nodes: 3, flags: { preset: "lan" } }).form();
  const opened = cluster.present.map((index) => cluster.request(index, "/v1/kv/b/other", put("x")));
  if (opened.some(({ status }) => status !== 204)) throw cluster.broken("a plain PUT has failed");
  cluster.world.run(2 * STEADY_AFTER_MS);
  const [a, b, c] = cluster.ownersOf("b", "k") as [number, number, number];
  const versionsBy = (index: number) => cluster.clusterOf(index).local.data.replica.counters.minted;
  const before = cluster.present.map(versionsBy);
  const assignedBy = (...nodes: number[]): number =>
    nodes.reduce((sum, index) => sum + versionsBy(index) - before[index]!, 0);
  const block = (from: number, to: number) =>
    cluster.world.network.block(cluster.names[from]!, cluster.names[to]!);
  /** The second replica coordinates only in place of the first. */
  const passOverFirst = (): void => {
    const { id } = cluster.clusterOf(a).local;
    cluster.clusterOf(b).local.cluster.aside.set(id, { untilMs: Infinity });
  };
  return { cluster, a, b, c, assignedBy, block, passOverFirst };
}

function roundTrips(seed: number): string {
  const { cluster, a, b } = steady(seed);
  cluster.world.network.disturb({ delayMs: DELAY_MS });
  let count = 0;
  const tripsOf = (node: number, headers: object): number => {
    const startMs = cluster.nowMs;
    const init = put("x", { ...headers, "Idempotency-Key": `${count++}` });
    const { status } = cluster.request(node, PATH, init);
    return status === 204 ? Math.floor((cluster.nowMs - startMs) / (2 * DELAY_MS)) : -status;
  };
  const hasty = { ...FIRST, "X-Timeout": "500ms" };
  const trips = [FIRST, RETRY, hasty].flatMap((each) => [tripsOf(a, each), tripsOf(b, each)]);
  return unless(trips.join() === "1,1,2,2,2,2", { trips });
}

/** The pause outlasts the retry's lookup, but is too short for the node to leave service. The first attempt heads its queue.
 * With `isAlone`, the retry's replication arrives in a later turn. */
function overtaken(seed: number, isAlone = false): string {
  const { cluster, a, b, c, assignedBy, passOverFirst } = steady(seed);
  const context = contextOf(cluster.request(a, PATH, put("old")));
  const pauseMs = new Prng(`first/${seed}`).between(cluster.config.replicaTimeoutMs + 200, 900);
  const wakesMs = cluster.nowMs + pauseMs;
  cluster.machines[a]!.pause(pauseMs);
  const late = cluster.send(a, PATH, put("mine", { ...FIRST, ...context }));
  cluster.world.run(10);
  const paths = [b, c].map((from) =>
    cluster.world.network.path(cluster.names[from]!, cluster.names[a]!),
  );
  if (isAlone) for (const path of paths) path.faults = { delayMs: pauseMs + DELAY_MS };
  passOverFirst();
  const retried = cluster.request(b, PATH, put("mine", { ...RETRY, ...context }));
  cluster.request(b, PATH, put("newer", contextOf(retried)));
  if (cluster.nowMs >= wakesMs) throw cluster.broken("the retry has not overtaken the attempt");
  for (const path of paths) path.faults = {};
  cluster.world.runUntil(late);
  const { text } = cluster.request(c, PATH, { headers: { "X-Consistency": "ALL" } });
  const versions = assignedBy(a, b, c);
  return unless(text === "newer" && versions === 3, { text, versions });
}

/** The replica that has missed the PATCH coordinates its duplicate. */
function duplicatedPatch(seed: number): string {
  const { cluster, a, b, c, block, passOverFirst } = steady(seed);
  const patch = (node: number, headers: Record<string, string>): Answer =>
    cluster.request(node, PATH, { method: "PATCH", body: `{"increment":1}`, headers });
  const headers = { ...FIRST, ...contextOf(patch(a, { "X-Consistency": "ALL" })) };
  const heal = block(a, b);
  passOverFirst();
  const statuses = [patch(a, headers).status, patch(b, headers).status];
  heal();
  cluster.quiesce();
  const { text } = cluster.request(c, PATH, { headers: { "X-Consistency": "ALL" } });
  return unless(text === "2" && statuses.join() === "200,200", { text, statuses });
}

/** As above. A coordinator that did not ask would fail the condition on the write's own result. */
function duplicatedCondition(seed: number): string {
  const { cluster, a, b, c, assignedBy, block, passOverFirst } = steady(seed);
  const old = cluster.request(a, PATH, put("old", { "X-Consistency": "ALL" }));
  const init = put("x", { ...FIRST, ...contextOf(old), "If-Match": old.headers.get("ETag")! });
  block(a, b);
  passOverFirst();
  const statuses = [a, b].map((node) => cluster.request(node, PATH, init).status);
  const versions = assignedBy(a, b, c);
  return unless(statuses.join() === "204,204" && versions === 2, { statuses, versions });
}

/** The forwarding node hears nothing from the first coordinator in time, and is the next one itself. */
function lateReply(seed: number): string {
  const { cluster, a, b, c, assignedBy } = steady(seed);
  const delayMs = 3 * cluster.config.replicaTimeoutMs;
  cluster.world.network.path(cluster.names[a]!, cluster.names[b]!).faults = { delayMs };
  // At `ONE`, nothing else makes the second coordinator ask the other replicas.
  const { status } = cluster.request(b, PATH, put("x", { ...FIRST, "X-Consistency": "ONE" }));
  const versions = [assignedBy(a), assignedBy(b, c)];
  return unless(status === 204 && versions.join() === "1,0", { status, versions });
}

function forwarderDies(seed: number): string {
  const { cluster, a, b, c, assignedBy } = steady(seed);
  cluster.world.network.disturb({ delayMs: DELAY_MS });
  const lost = cluster.send(b, PATH, put("x", FIRST));
  cluster.world.run(new Prng(`first/${seed}`).between(1, 3 * DELAY_MS));
  cluster.crash(b);
  cluster.world.runUntil(lost);
  const { status } = cluster.request(c, PATH, put("x", RETRY));
  const { text } = cluster.request(c, PATH);
  const versions = assignedBy(a, c);
  return unless(status === 204 && text === "x" && versions === 1, { status, text, versions });
}

/** A slow node takes all replicas for slow, and coordinates a PATCH that reaches no other. The retry goes to a fast one. */
function attemptAtSlowNode(seed: number): string {
  const { cluster, a, b, c, assignedBy } = steady(seed);
  const [slow, fast] = [cluster.clusterOf(a).local, cluster.clusterOf(b).local];
  const increment = { method: "PATCH", body: `{"increment":1}` };
  cluster.machines[a]!.disk.faults.syncDelayMs = { min: 100, max: 100 };
  for (let at = 0; at < 50; at++) {
    cluster.request(b, `/v1/kv/b/load${at}`, increment);
    cluster.world.run(100);
  }
  if (!fast.cluster.aside.has(slow.id)) return "the slow node does not stand aside";
  for (const other of slow.view.others) slow.cluster.aside.set(other, { untilMs: Infinity });
  const send = slow.peers.send.bind(slow.peers);
  slow.peers.send = (node, request, ...rest) => {
    if (request.kind !== "merge") send(node, request, ...rest);
  };
  const before = assignedBy(a, b, c);
  void cluster.send(a, PATH, { ...increment, headers: FIRST });
  for (let ms = 0; ms < 2000 && assignedBy(a, b, c) === before; ms++) cluster.world.run(1);
  const first = assignedBy(a, b, c) - before;
  const { status } = cluster.request(b, PATH, { ...increment, headers: RETRY });
  slow.peers.send = send;
  const { text } = cluster.request(c, PATH, { headers: { "X-Consistency": "ALL" } });
  // The retry gets HTTP 504 if it finds the attempt, and its quorum lacks the value.
  return unless(first === 1 && [200, 504].includes(status) && text === "1", {
    first,
    status,
    text,
  });
}

export const FIRST_ATTEMPT_SCENARIOS: Readonly<Record<string, (seed: number) => string>> = {
  "a first attempt saves a round trip, unless its timeout is short": roundTrips,
  "a first attempt that its retry has overtaken does not come back": overtaken,
  "an overtaken attempt that arrives before its retry's replication does not come back": (seed) =>
    overtaken(seed, true),
  "a duplicate of a marked PATCH counts once": duplicatedPatch,
  "a duplicate of a marked conditional write gets the first response": duplicatedCondition,
  "a second coordinator looks for the attempt of the first": lateReply,
  "the retry after the death of the forwarding node is the same write": forwarderDies,
  "a retry finds the attempt that only a node which stands aside knows": attemptAtSlowNode,
};

export function runFirstAttempts(seed: number): string {
  for (const [name, run] of Object.entries(FIRST_ATTEMPT_SCENARIOS)) {
    const wrong = run(seed);
    if (wrong !== "") return `${name}: ${wrong}`;
  }
  return "";
}

export const NAMED_SCENES: Scenes = {
  "first attempts": (seed) => runFirstAttempts(seed),
};
