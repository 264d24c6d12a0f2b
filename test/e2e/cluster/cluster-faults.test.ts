/** Any of five real nodes die, or stand still, under load: nobody is refused, nothing is lost, nothing old is read. */
// Needs real time.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Prng } from "../../../src/base/prng.ts";
import { drill, mintersByLoad, unequalKeys } from "../../harness/drills/cluster-drill.ts";
import {
  indexOf,
  nameOf,
  put,
  routeOf,
  untilAllUp,
  untilNoHints,
  untilSeen,
} from "../../harness/cluster-eyes.ts";
import { ClusterLoad, type Unusual } from "../../harness/drills/cluster-load.ts";
import { sliced } from "../../support/long-run.ts";
import { networkFault } from "../../harness/drills/network-faults.ts";
import { PeerRelay } from "../../harness/drills/peer-relay.ts";
import { ClusterProcess, withCluster } from "../../harness/node-process.ts";
import { DEFAULT_TIMEOUTS } from "../../harness/timeouts.ts";

/** Whole programs start and stop here, on a machine that may be busy. */

const ALL = [0, 1, 2, 3, 4];
const ARGS = ["--partitions", "16"];
const STRICT = "r=2, w=2, sloppy=?0";
const WRITES_MIN = 100;
const AWAY_MS = 1000;
/** Each of twelve clients may wait for a node when it is struck, and when it comes back. */
const LATE_MAX = 24;

/** Nothing lost, nothing old, all copies equal. */
async function expectSound(of: ClusterProcess, load: ClusterLoad): Promise<void> {
  expect(load.violations).toEqual([]);
  expect(await load.checkAll(ALL)).toEqual([]);
  expect(load.violations).toEqual([]);
  expect(await unequalKeys(of, load)).toEqual([]);
}

test.each(sliced<("kill" | "stop")[]>(["kill", "stop"], ["kill"]))(
  "one of five nodes under load (%s): no write refused, none lost, no old read, its hints come, all copies are equal",
  (how) =>
    withCluster(
      ALL.length,
      async (cluster) => {
        const load = new ClusterLoad(cluster, { seed: how, bucket: how, through: ALL });
        await load.fill();
        const [victim] = await mintersByLoad(cluster, load);
        const result = await drill({ cluster, load, victims: [victim!], how, awayMs: AWAY_MS });
        expect(result.hints).toMatch(new RegExp(`^${nameOf(victim!)}: \\d+$`));
        expect(result.statesOnReturn[0]!.at(-1)).toBe("up");
        // What was with the node when it was struck, or met it while it came back, may run out of time. Nothing waits for it once it is known to be down.
        const { seenDownMs } = result;
        const mayBeLate = ({ atMs, what }: Unusual): boolean =>
          what.includes(" 504 ") && (atMs < seenDownMs || atMs > seenDownMs + AWAY_MS);
        const unusual = [...load.unusualWrites, ...load.unusualReads];
        expect(unusual.filter((each) => !mayBeLate(each))).toEqual([]);
        expect(unusual.length).toBeLessThanOrEqual(Math.max(LATE_MAX, load.acknowledged / 100));
        expect(load.acknowledged).toBeGreaterThan(WRITES_MIN);
        await expectSound(cluster, load);
      },
      // Only a node that stands still has to be timed out. A starved one would count as a second fault.
      { args: how === "stop" ? [...ARGS, ...DEFAULT_TIMEOUTS] : ARGS },
    ),
);

describe("with the default timeouts", () => {
  let directory = "";
  let cluster: ClusterProcess;

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), "hutch-e2e-"));
    cluster = await ClusterProcess.start(ALL.length, directory, {
      args: [...ARGS, ...DEFAULT_TIMEOUTS],
    });
    await untilAllUp(cluster);
  });

  afterAll(async () => {
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  test("the first answers of owners that stood still are refusals, never what they knew before", async () => {
    const { owners } = await routeOf(cluster, 0, "demo/k");
    const stale = owners.slice(0, 2).map(indexOf);
    const fresh = ALL.filter((index) => !stale.includes(index));
    const all = { "X-Consistency": "ALL" };
    expect((await put(cluster.key(0, "demo", "k"), "old", all)).status).toBe(204);

    for (const index of stale) await cluster.kill(index, "SIGSTOP");
    for (const index of stale) await untilSeen(cluster, fresh, index, ["down"]);
    const written = await put(cluster.key(fresh[0]!, "demo", "k"), "new");
    expect(written.status).toBe(204);

    // The nodes that know better cannot be asked when the two wake up, each with the questions of its clients before its eyes.
    for (const index of fresh) await cluster.kill(index, "SIGSTOP");
    const headers = { "X-Timeout": "1s" };
    const questions = stale.flatMap((index) =>
      Array.from({ length: 20 }, () => fetch(cluster.key(index, "demo", "k"), { headers })),
    );
    await Bun.sleep(500);
    for (const index of stale) await cluster.kill(index, "SIGCONT");
    const answers = await Promise.all(questions);
    for (const { status } of answers) expect([503, 504]).toContain(status);

    for (const index of fresh) await cluster.kill(index, "SIGCONT");
    await untilAllUp(cluster);
    await untilNoHints(cluster, 0);
    for (const index of ALL)
      expect(await (await fetch(cluster.key(index, "demo", "k"))).text()).toBe("new");
  });
});

// The normal run has these faults in `cluster-scenarios.test.ts`, and real partitions in `nemesis.test.ts`.
if (sliced(true, false))
  test("one-way and bridge partitions and a flapping link lose nothing, and soon all agree", async () => {
    const relay = await PeerRelay.start(ALL.length);
    const options = { args: ARGS, argsOf: (index: number) => relay.argsOf(index) };
    const body = async (cut: ClusterProcess): Promise<void> => {
      // Owners only, so that what was acknowledged is what is read.
      const load = new ClusterLoad(cut, { seed: 111, through: ALL, level: STRICT });
      const prng = new Prng("row-111");
      load.start();
      for (const fault of ["one-way", "bridge", "flap"] as const)
        await networkFault(relay, ALL.length, fault, prng, 1500);
      await untilAllUp(cut);
      await load.acknowledgedAtLeast(WRITES_MIN);
      await load.stop();
      await untilNoHints(cut, 0);
      await expectSound(cut, load);
    };
    try {
      await withCluster(ALL.length, body, options);
    } finally {
      relay.stop();
    }
  });
