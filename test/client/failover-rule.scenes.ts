/** Single rules by which `hutch/client` and the Redis port move clients to another node. They need no cluster. */
import { deepStrictEqual as same } from "node:assert";
import { RedisPort } from "../../src/cli/serve/redis-port.ts";
import { NodePool } from "../../src/client/transport/node-pool.ts";
import type { Scenes } from "../planted/scenes.ts";

const ignore = () => undefined;

/** Two nodes that have served quickly. The first one has the key. */
function twoNodes({ hasProbes = true } = {}) {
  const probed: string[] = [];
  const probe = hasProbes ? ({ url }) => probed.push(url) : undefined;
  const pool = new NodePool(["http://a", "http://b"], "sticky", 0, probe);
  const first = pool.pick([], [], 0);
  const second = pool.pick([], [first], 0);
  first.id = "a";
  for (const { path } of [first, second]) path.called(1);
  const isAvoided = (nowMs = 0) => pool.pick(["a"], [], nowMs) !== first;
  const stall = (...startsMs: number[]) => {
    for (const startMs of startsMs) pool.stalled(first, startMs, startMs + 200);
    return isAvoided();
  };
  const answerProbes = (count: number, latencyMs: number) => {
    for (let at = 0; at < count; at++) first.path.probed(latencyMs, null, 0);
    return isAvoided();
  };
  return { pool, first, second, probed, isAvoided, stall, answerProbes };
}

/** Whether the Redis port is open at the start, and after each state of its node. Its socket and timer are fakes. */
async function portStates(redisFailover: boolean, states: readonly string[]): Promise<boolean[]> {
  const { listen, sleep } = Bun;
  let [isOpen, isReady, wake] = [false, false, ignore];
  const health = { trouble: undefined, readiness: () => ({ isReady }) };
  const config = { redisFailover, redisPort: 6379, listen: { host: "127.0.0.1" } };
  const port = new RedisPort(config, {}, { info: ignore, warn: ignore }, false);
  Bun.listen = () => ((isOpen = true), { stop: () => (isOpen = false) });
  Bun.sleep = () => new Promise((resolve) => (wake = resolve));
  try {
    port.take();
    const seen = [isOpen];
    void port.open({ health });
    for (const state of states) {
      isReady = state !== "not ready";
      health.trouble = ["cut-off", "lossy"].includes(state) ? state : undefined;
      if (state === "stopped") await port.stop(0);
      wake();
      await sleep(0);
      seen.push(isOpen);
    }
    return seen;
  } finally {
    Object.assign(Bun, { listen, sleep });
  }
}

export const FAILOVER_RULE_SCENES: Record<string, () => void | Promise<void>> = {
  "three stalls count against a node, but not those of one pause"() {
    const { stall } = twoNodes();
    same([stall(0, 1, 2, 3), stall(1000), stall(2000)], [false, false, true]);
  },
  "a client without probes, which would see no recovery, counts no stalls"() {
    same(twoNodes({ hasProbes: false }).stall(0, 1000, 2000), false);
  },
  "a stalling node returns after fifty clean probes in a row"() {
    const { stall, answerProbes } = twoNodes();
    stall(0, 1000, 2000);
    same(
      [answerProbes(49, 1), answerProbes(1, 205), answerProbes(49, 1), answerProbes(1, 1)],
      [true, true, true, false],
    );
  },
  "three slow probes make a node distant, and one quick call near"() {
    const { first, isAvoided, answerProbes } = twoNodes();
    same([answerProbes(2, 70), answerProbes(1, 70)], [false, true]);
    first.path.called(1);
    same(isAvoided(), false);
  },
  "a report outlasts a response without one, and that of a balancer does not count"() {
    for (const isBalancer of [false, true]) {
      const { pool, first, isAvoided } = twoNodes();
      first.isBalancer = isBalancer;
      for (const trouble of ["lossy", null]) pool.reported(first, trouble, 0);
      same(isAvoided(), !isBalancer);
    }
  },
  "only nodes in trouble are probed, one at a time and each every 3 s"() {
    const { pool, first, second, probed, isAvoided } = twoNodes();
    const probesUntil = (nowMs: number) => (isAvoided(nowMs), probed.length);
    same(probesUntil(100), 0);
    for (const node of [first, second]) pool.reported(node, "far", 100);
    same([200, 210, 300, 400, 3200].map(probesUntil), [1, 1, 2, 2, 3]);
  },
  async "with redis-failover, the port is closed until the node is ready, and while it is cut off"() {
    same(await portStates(true, ["not ready", "ready", "cut-off", "cut-off", "ready"]), [
      false,
      false,
      true,
      false,
      false,
      true,
    ]);
    same(await portStates(true, ["cut-off", "stopped"]), [false, false, false]);
  },
  async "neither a pause nor packet loss closes the Redis port, and without the switch nothing does"() {
    same(await portStates(true, ["ready", "not ready", "lossy"]), [false, true, true, true]);
    same(await portStates(false, ["not ready", "cut-off"]), [true, true, true]);
  },
};

export async function runFailoverRules(): Promise<string> {
  for (const scene of Object.values(FAILOVER_RULE_SCENES)) await scene();
  return "";
}

export const NAMED_SCENES: Scenes = {
  "failover rules": () => runFailoverRules(),
};
