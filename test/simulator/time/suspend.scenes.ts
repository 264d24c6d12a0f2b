/** A machine is suspended, so its monotonic clock stands still while its wall clock goes on. */
import { deepStrictEqual as same, ok } from "node:assert";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { HOUR_MS, ScriptedCluster, type ScriptedNode } from "../../support/scripted-cluster.ts";

const STRONG = { level: "STRONG" };
const KINDS = {
  siblings: {},
  lww: { conflicts: "lww" },
  cache: { cache: { bytesMax: 2 ** 20, policy: "lru" } },
};

function withKey(properties: object, level = {}) {
  const cluster = new ScriptedCluster(4);
  const [first, second, , forwarder] = cluster.walk("k");
  first.setBucket("demo", properties);
  cluster.pass(3000);
  forwarder.put("k", "first", level);
  return { cluster, first, second, forwarder };
}

/** The coordinator has stored the write, but the forwarder is suspended before it has the reply. */
function forwarderSleeps(properties: object, sleepMs: number, level = {}, idempotencyKey = "") {
  const { cluster, first, forwarder } = withKey(properties, level);
  cluster.intercept = ({ from, to }) => (from === forwarder && to === first ? "mute" : undefined);
  const code = forwarder.begin.put("k", "old", { ...level, idempotencyKey, timeoutMs: 2000 }).then(
    () => "accepted",
    (error) => error.code,
  );
  cluster.pass(20);
  cluster.intercept = undefined;
  cluster.sim.machines[forwarder.index].sleep(sleepMs);
  same(first.values("k", level), ["old"]);
  return { cluster, first, outcome: () => cluster.run(code) };
}

function repeatsOnlyWithinTheDeadline(properties: object): void {
  same(forwarderSleeps(properties, 200).outcome(), "accepted");
  const { cluster, first, outcome } = forwarderSleeps(properties, 6000);
  cluster.pass(4000);
  first.put("k", "new");
  same([outcome(), first.values("k")], ["write-indeterminate", ["new"]]);
}

/** A retry is recognised only for ten minutes. All machines sleep through them, which takes no CPU time. */
function overwriteAndForget(cluster: ScriptedCluster, leader: ScriptedNode): void {
  for (let at = 0; at < 40; at++) leader.put("k", "new", { ...STRONG, idempotencyKey: `new${at}` });
  cluster.pass(1000);
  for (const machine of cluster.sim.machines) machine.sleep(HOUR_MS);
  cluster.pass(HOUR_MS);
  cluster.sim.crash(leader.index);
  cluster.sim.restart(leader.index);
  cluster.pass(5000);
  leader.attach();
  leader.put("k", "new", { ...STRONG, idempotencyKey: "last" });
}

function strongForwarderSleeps(): void {
  const sleepFor = (ms: number) => forwarderSleeps({ strong: true }, ms, STRONG, "old");
  same(sleepFor(200).outcome(), "accepted");
  const { cluster, first, outcome } = sleepFor(HOUR_MS + 12_000);
  overwriteAndForget(cluster, first);
  same([outcome(), first.values("k", STRONG)], ["write-indeterminate", ["new"]]);
}

/** The leader is suspended while the write waits for its store, and the client's retry succeeds elsewhere. */
function strongLeaderSleeps(): void {
  const { cluster, first, second } = withKey({ strong: true }, STRONG);
  const request = { ...STRONG, idempotencyKey: "old", timeoutMs: 5000 };
  const { admit } = first.store;
  first.store.admit = () => ((first.store.admit = admit), first.clock.sleep(3000));
  const ended = Promise.allSettled([first.begin.put("k", "old", request)]);
  cluster.pass(20);
  cluster.sim.machines[first.index].sleep(HOUR_MS + 15_000);
  cluster.pass(3000);
  second.put("k", "old", request);
  overwriteAndForget(cluster, second);
  cluster.run(ended);
  same(second.values("k", STRONG), ["new"]);
}

/** The first suspend is too short to be looked up, so it is reported together with the next event. */
function shortSuspendCountsOnce(): void {
  const cluster = new ScriptedCluster(1);
  const [node] = cluster.nodes;
  const sleep = (forMs: number): void => {
    cluster.sim.machines[0].sleep(forMs);
    cluster.pass(forMs + 10);
  };
  for (const next of [() => sleep(200), () => node.clock.step(200)]) {
    sleep(900);
    node.put("k", "v", { expiry: { kind: "after", ttlMs: 600 } });
    next();
    same(node.values("k"), ["v"]);
    ok(node.local.nowMs() <= node.clock.wallMs());
  }
}

export const SUSPENDS: readonly (readonly [string, () => void])[] = [
  ["a short suspend counts once", shortSuspendCountsOnce],
  ["a strong write counts once if its forwarder sleeps", strongForwarderSleeps],
  ["a strong write counts once if its leader sleeps", strongLeaderSleeps],
  ...Object.entries(KINDS).map(
    ([kind, properties]) =>
      [
        `no repeat after the deadline, ${kind}`,
        () => repeatsOnlyWithinTheDeadline(properties),
      ] as const,
  ),
];

export const NAMED_SCENES: Scenes = { suspends: scenariosOf(SUSPENDS) };
