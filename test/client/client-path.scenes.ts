/** `hutch/client` beside a node whose peer links or whose client port have a bad network, in virtual time. */
import assert from "node:assert/strict";
import { HutchClient } from "../../src/client/index.ts";
import { simulatedPlatform } from "../support/client-platform.ts";
import { SickCluster } from "../support/sick-cluster.ts";
import type { Scenes } from "../planted/scenes.ts";

const NEAR = { oneWayMs: 1, lossChance: 0, losesProbes: true };
const FAR = { ...NEAR, oneWayMs: 35 };
const lossy = (lossChance: number) => ({ ...NEAR, lossChance });

function setUp(seed: number) {
  const cluster = new SickCluster(`paths/${seed}`);
  const { sim, prng } = cluster;
  const paths = [NEAR, NEAR, NEAR];
  let [calls, probeCount] = [[0, 0, 0], 0];
  /** Retransmissions back off as in TCP. */
  const travel = async (index: number, isProbe: boolean) => {
    const { oneWayMs, lossChance, losesProbes } = paths[index];
    if (losesProbes || !isProbe)
      for (let ms = 204; prng.float() < lossChance; ms *= 2) await sim.sleep(ms);
    await sim.sleep(oneWayMs);
  };
  const send = async (url: string, init: RequestInit) => {
    const { hostname, pathname, search } = new URL(url);
    const [index, isProbe] = [sim.names.indexOf(hostname), pathname === "/readyz"];
    if (isProbe) probeCount++;
    if (pathname.startsWith("/v1/kv")) calls[index]++;
    const { everyFifth } = paths[index];
    if (everyFifth && !isProbe && calls[index] % 5 === 0) return everyFifth();
    await travel(index, isProbe);
    const heard = await sim.send(index, pathname + search, { ...init, signal: null });
    if (typeof heard === "string") throw new Error(heard);
    await travel(index, isProbe);
    return new Response(heard.status === 204 ? null : heard.text, heard);
  };
  const newIdempotencyKey = () => prng.bytes(16).toHex();
  const platform = { ...simulatedPlatform(sim, prng, send), newIdempotencyKey };
  const urls = sim.names.map((name) => `http://${name}`);
  const bucket = new HutchClient({ urls, platform }).bucket("own");
  const kinds = [
    (key) => bucket.get(key),
    (key) => bucket.put(key, "v".repeat(2000)),
    (key) => bucket.patch(`n${key}`, { increment: 1 }),
  ];
  /** Makes 40 calls a second. `share` is the part of the requests that n3 has got. */
  const run = (seconds: number) => {
    [calls, probeCount] = [[0, 0, 0], 0];
    const failures: string[] = [];
    const timed = Array.from({ length: 40 * seconds }, async (_, at) => {
      await sim.sleep(25 * at);
      const startMs = sim.nowMs;
      return prng
        .pick(kinds)(`k${prng.below(500)}`)
        .then(
          () => sim.nowMs - startMs,
          (error) => (failures.push(String(error)), Infinity),
        );
    });
    const times = sim.world.runUntil(Promise.all(timed)).sort((a, b) => a - b);
    return {
      failures,
      p99Ms: times[Math.floor(0.99 * times.length)],
      share: calls[2] / (calls[0] + calls[1] + calls[2]),
      probeCount,
    };
  };
  const expectRun = (seconds: number, holds: (result: ReturnType<typeof run>) => boolean) => {
    const result = run(seconds);
    assert(result.failures.length === 0 && holds(result), JSON.stringify(result));
  };
  expectRun(2, ({ share, probeCount }) => share > 0.1 && probeCount === 0);
  return { cluster, paths, run, expectRun };
}

const avoids =
  (peerFault: string, path = NEAR, recoverySeconds = 0) =>
  (seed: number) => {
    const { cluster, paths, run, expectRun } = setUp(seed);
    const heal =
      peerFault === "cut off"
        ? cluster.sim.cutOff([2])
        : peerFault && cluster.sicken([2], peerFault);
    paths[2] = path;
    run(10);
    expectRun(5, ({ share, p99Ms, probeCount }) => share < 0.01 && p99Ms < 50 && probeCount <= 50);
    if (recoverySeconds === 0) return;
    paths[2] = NEAR;
    if (heal) {
      heal();
      cluster.sim.world.run(30_000);
    }
    run(recoverySeconds);
    expectRun(2, ({ share }) => share > 0.1);
  };

/** No call is seen to respond late. */
const avoidsUnserved = (everyFifth: () => Response | Promise<Response>) => (seed: number) => {
  const { paths, run, expectRun } = setUp(seed);
  paths[2] = { ...NEAR, everyFifth };
  run(3);
  expectRun(1, ({ share }) => share === 0);
};

export const CLIENT_PATH_SCENES: Record<string, (seed: number) => void> = {
  "a node with 5 % loss on both ports is avoided": avoids("5 % loss", lossy(0.05)),
  "so is one with 25 % loss on both ports": avoids("25 % loss", lossy(0.25)),
  "so is one with loss on its client port alone, until it recovers": avoids("", lossy(0.05), 11),
  "so is one that is far from the client alone, until it is near": avoids("", FAR, 4),
  "so is one that is far from its peers alone": avoids("far"),
  "so is one whose peer links lose large packets": avoids("wrong MTU"),
  "so is one that is cut off, until it is back": avoids("cut off", NEAR, 11),
  "so is one whose calls lose against their hedges": avoidsUnserved(() => new Promise(() => {})),
  "so is one that lacks replicas": avoidsUnserved(() =>
    Response.json(
      { code: "unavailable", retryable: true },
      { status: 503, headers: { "Content-Type": "application/problem+json" } },
    ),
  ),
  "a client beside a far node stays with it"(seed) {
    const { cluster, paths, run, expectRun } = setUp(seed);
    cluster.sicken([2], "far");
    paths.fill(FAR, 0, 2);
    cluster.run(4000);
    assert.equal(cluster.causeOf(2), "far");
    run(4);
    expectRun(3, ({ share }) => share === 1);
  },
  "equal loss on all paths is held against no node"(seed) {
    const { paths, expectRun } = setUp(seed);
    paths.fill(lossy(0.1));
    expectRun(6, ({ share, probeCount }) => share > 0.2 && probeCount < 10);
  },
  "an avoided node serves when the client loses the others"(seed) {
    const { paths, run, expectRun } = setUp(seed);
    paths[2] = FAR;
    run(4);
    paths.fill({ ...NEAR, oneWayMs: 60_000 }, 0, 2);
    run(1);
    expectRun(2, ({ share }) => share === 1);
  },
  "a node whose probes pass while its calls stall returns ever more rarely"(seed) {
    const { paths, run, expectRun } = setUp(seed);
    paths[2] = { ...lossy(0.25), losesProbes: false };
    run(22);
    // Each return costs about a dozen calls, and this stretch has room for one.
    expectRun(25, ({ share }) => share < 0.02);
  },
};

export function runClientPathScenes(seed: number): string {
  for (const scene of Object.values(CLIENT_PATH_SCENES)) scene(seed);
  return "";
}

export const NAMED_SCENES: Scenes = {
  // The bounds of these scenes are statistical, so an unlucky seed would be no bug.
  "client paths": () => runClientPathScenes(1),
};
