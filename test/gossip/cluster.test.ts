/** A few memberships and a bad network: scenarios, each over several seeds. */
import { describe, expect, test } from "bun:test";
import type { MemberRecord } from "../../src/gossip/member.ts";
import { sliced } from "../support/long-run.ts";
import { GossipRun, type GossipRunOptions, idOf, recordOf } from "../harness/parts/gossip-run.ts";

const SEEDS = sliced([1, 2, 3], [1]);
const ALL_UP = "+++++ +++++ +++++ +++++ +++++";

function start(seed: number, options: Partial<GossipRunOptions> = {}): GossipRun {
  const run = new GossipRun({ seed, nodes: 5, intervalMs: 200, ...options });
  run.run(3000);
  expect(run.picture()).toBe(ALL_UP);
  run.changes.length = 0;
  return run;
}

const allThink = (run: GossipRun, subject: number, liveness: string) => (): boolean =>
  run.nodes.every(
    ({ isUp, index }) => !isUp || index === subject || run.liveness(index, subject) === liveness,
  );
const verdicts = (run: GossipRun): number =>
  run.changes.filter((it) => it.liveness === "down").length;
const phasesOf = (run: GossipRun, subject: number): Set<MemberRecord["phase"] | undefined> =>
  new Set(run.nodes.map(({ membership }) => membership.members().get(idOf(subject))?.record.phase));
const hasLearnedOfVerdict = (node: GossipRun["nodes"][number]): boolean =>
  node.timesDeclaredDown + node.timesAccused > 0;

test("a node whose refutation overtakes the second verdict still learns of the first", () => {
  const run = start(3, { loss: 0.01 });
  run.isOpen = (from, to) => from < 3 === to < 3;
  run.run(15_000);
  run.isOpen = () => true;
  run.run(2000);
  expect(run.picture()).toBe(ALL_UP);
  expect(run.nodes[0]).toMatchObject({ timesAccused: 1, timesDeclaredDown: 0 });
});

describe.each(SEEDS)("five nodes, seed %d", (seed) => {
  test("a killed node is down for all within 2 s at 200 ms, and with 5 % loss, too", () => {
    for (const loss of [0, 0.05]) {
      const run = start(seed, { loss });
      run.kill(4);
      expect(run.runUntil(allThink(run, 4, "down"), 2000)).toBeLessThan(2000);
      run.run(10_000);
      expect(run.picture()).toBe("++++- ++++- ++++- ++++-");
    }
  });

  test("a killed node is down for all within 7 s at 1 s", () => {
    const run = new GossipRun({ seed, nodes: 5, intervalMs: 1000, loss: 0.01 });
    run.run(10_000);
    run.kill(4);
    expect(run.runUntil(allThink(run, 4, "down"), 10_000)).toBeLessThan(7000);
  });

  test("5 % loss, duplicates and late datagrams convict nobody in ten minutes", () => {
    const run = start(seed, { loss: 0.05, duplication: 0.1, latencyMs: [0, 60] });
    run.run(600_000);
    expect(verdicts(run)).toBe(0);
    expect(run.sum("probes")).toBeGreaterThan(10_000);
  });

  test("a node that is called down has refuted to all within 1 s", () => {
    const run = start(seed);
    const before = run.membership(2).self.incarnation;
    const down = { kind: "down", id: idOf(2), incarnation: before, by: idOf(0) } as const;
    run.slander(0, 2, down);
    const refuted = (): boolean =>
      run.nodes.every(
        ({ membership }) => membership.members().get(idOf(2))!.record.incarnation === before + 1,
      );
    expect(run.runUntil(refuted, 1000)).toBeLessThan(1000);
    run.run(5000);
    expect(run.picture()).toBe(ALL_UP);
    expect(verdicts(run)).toBe(0);
  });

  test("one link that is cut one way convicts nobody", () => {
    const run = start(seed);
    run.isOpen = (from, to) => !(from === 0 && to === 4);
    run.run(60_000);
    expect(verdicts(run)).toBe(0);
  });

  test("a bridge (two pairs that meet at one node only) convicts nobody", () => {
    const run = start(seed);
    run.isOpen = (from, to) => from === 2 || to === 2 || from < 2 === to < 2;
    run.run(30_000);
    expect(verdicts(run)).toBe(0);
  });

  test("a node that hears nothing does not get the others convicted", () => {
    const run = start(seed);
    run.isOpen = (_, to) => to !== 4;
    run.run(30_000);
    for (let i = 0; i < 4; i++)
      for (let j = 0; j < 4; j++) expect(run.liveness(i, j)).toBe("alive");
    run.isOpen = () => true;
    expect(run.runUntil(() => run.picture() === ALL_UP, 30_000)).toBeLessThan(30_000);
  });

  test("three against two: each side gives up the other, all agree within 30 s after healing", () => {
    const run = start(seed, { loss: 0.01 });
    run.isOpen = (from, to) => from < 3 === to < 3;
    run.run(15_000);
    expect(run.picture()).toBe("+++-- +++-- +++-- ---++ ---++");
    run.isOpen = () => true;
    expect(run.runUntil(() => run.picture() === ALL_UP, 30_000)).toBeLessThan(10_000);
    run.run(1000);
    expect(run.nodes.map(hasLearnedOfVerdict)).toEqual([true, true, true, true, true]);
  });

  test("a node that stood still for 3 s convicts nobody, learns that it was given up, and is back", () => {
    const run = start(seed);
    run.freeze(3, 3000);
    run.run(2900);
    expect(allThink(run, 3, "down")()).toBeTrue();
    run.run(5000);
    expect(run.picture()).toBe(ALL_UP);
    expect(run.changes.filter((it) => it.observer === 3 && it.liveness === "down")).toEqual([]);
    expect(run.nodes[3]!.timesDeclaredDown).toBeGreaterThan(0);
    expect(run.membership(3).counters.pauses).toBe(1);
  });

  test("a restarted node is up for all within 2 s, knows all, and takes nobody for down", () => {
    const run = start(seed, { loss: 0.02 });
    run.kill(1);
    run.run(5000);
    run.changes.length = 0;
    run.restart(1);
    expect(run.runUntil(() => run.picture() === ALL_UP, 10_000)).toBeLessThan(2000);
    expect(hasLearnedOfVerdict(run.nodes[1]!)).toBeFalse();
    expect(verdicts(run)).toBe(0);
    expect(run.membership(0).members().get(idOf(1))!.record.incarnation).toBe(
      recordOf(1, 2).incarnation,
    );
  });

  test("a node whose links flap with a period of 1 s for 2 min is agreed on within 30 s after", () => {
    const run = start(seed);
    run.isOpen = (from, to, nowMs) => (from !== 4 && to !== 4) || nowMs % 1000 < 500;
    run.run(120_000);
    const flaps = run.changes.filter((it) => it.liveness === "down" && it.subject === 4).length;
    expect(flaps).toBeLessThan(4 * 60); // without suspicion and hysteresis: each of four sees each of 120 gaps
    run.isOpen = () => true;
    expect(run.runUntil(() => run.picture() === ALL_UP, 30_000)).toBeLessThan(30_000);
    for (let i = 0; i < 4; i++)
      for (let j = 0; j < 4; j++)
        expect(
          run.changes.some((it) => it.observer === i && it.subject === j && it.liveness === "down"),
        ).toBeFalse();
  });

  test("a change of phase is known to all within 200 ms, and its loss is made up for", () => {
    const run = start(seed);
    run.act(2, (membership, nowMs) => membership.setSelf({ phase: "syncing" }, nowMs));
    expect(run.runUntil(() => phasesOf(run, 2).size === 1, 200)).toBeLessThan(200);
    run.isOpen = (from) => from !== 2;
    run.act(2, (membership, nowMs) => membership.setSelf({ phase: "serving" }, nowMs));
    run.isOpen = () => true;
    expect(run.runUntil(() => phasesOf(run, 2).size === 1, 5000)).toBeLessThan(2000);
  });

  test("every datagram of the last minute once more changes nothing", () => {
    const run = start(seed);
    const sent: { from: number; to: number; bytes: Uint8Array }[] = [];
    run.onSend = (from, to, bytes) => sent.push({ from, to, bytes });
    run.act(1, (membership, nowMs) => membership.setSelf({ phase: "syncing" }, nowMs));
    run.run(30_000);
    run.act(1, (membership, nowMs) => membership.setSelf({ phase: "serving" }, nowMs));
    run.run(30_000);
    run.onSend = undefined;
    run.changes.length = 0;
    expect(sent.length).toBeGreaterThan(3000);
    for (const { from, to, bytes } of sent) run.replay(from, to, bytes);
    run.run(1000);
    expect(run.changes).toEqual([]);
    expect([...phasesOf(run, 1)]).toEqual(["serving"]);
  });
});

test("equal seeds give equal runs", () => {
  const trace = (seed: number): string => {
    const run = new GossipRun({ seed, nodes: 5, intervalMs: 200, loss: 0.1 });
    const hashes: number[] = [];
    run.onSend = (from, to, bytes) => hashes.push(from, to, Bun.hash.crc32(bytes));
    run.run(5000);
    run.kill(2);
    run.run(5000);
    return Bun.hash(hashes.join(" ")).toString();
  };
  expect(trace(9)).toBe(trace(9));
  expect(trace(9)).not.toBe(trace(10));
});
