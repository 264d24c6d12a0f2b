/**
 * A layout version has one content, whoever proposes what at the same time, whatever messages are lost and whoever restarts in between.
 */
import { expect, test } from "bun:test";
import { Prng } from "../../../../src/base/prng.ts";
import { LayoutVotes } from "../../../../src/cluster/membership/layout/layout-vote.ts";
import {
  type PeerRequest,
  PeerError,
  type Peers,
} from "../../../../src/cluster/peers/peer-messages.ts";
import { VERSIONS } from "../../../../src/cluster/peers/peer-protocol.ts";
import { assignLayout } from "../../../../src/ring/assignment.ts";
import { LayoutState } from "../../../../src/ring/layout-state.ts";
import { type Layout, type LayoutMember, layoutHash } from "../../../../src/ring/layout.ts";
import type { WriteBatch, Store } from "../../../../src/storage/store.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";

const idOf = (index: number): string => (index + 1).toString(16).padStart(16, "0");

function memberOf(index: number): LayoutMember {
  const zone = { dc: "d", rack: `r${index % 3}`, host: `h${index}` };
  return { id: idOf(index), name: `n${index}`, zone, weight: 1, peerAddress: `n${index}:1` };
}

function layoutOf(count: number, version: number, previous?: Layout): Layout {
  const members = Array.from({ length: count }, (_, index) => memberOf(index));
  return assignLayout({ version, q: 16, n: 3, members, ...(previous && { previous }) });
}

/** What survives a restart. */
function diskOf(): Store {
  const entries = new Map<string, Uint8Array>();
  const store = {
    whenCached: () => undefined,
    get: (key: Uint8Array) => {
      const value = entries.get(key.toHex());
      return value && { value, sequence: 1 };
    },
    apply: async (batch: WriteBatch) => {
      for (const [at, key] of batch.keys.entries()) entries.set(key.toHex(), batch.values[at]!);
    },
  };
  return store as unknown as Store;
}

class Assembly {
  readonly votes: LayoutVotes[] = [];
  readonly state: LayoutState;
  private readonly disks: Store[];
  private readonly prng: Prng;
  readonly clock = new ManualClock();
  readonly views: { state: LayoutState; isUp(id: string): boolean }[] = [];
  lossRate: number;
  callCount = 0;
  readonly isDown = new Set<string>();

  constructor(seed: number, count: number, lossRate: number) {
    this.prng = new Prng(`votes ${seed}`);
    this.state = LayoutState.first(layoutOf(count, 1));
    this.lossRate = lossRate;
    this.disks = Array.from({ length: count }, diskOf);
    for (let index = 0; index < count; index++) this.restart(index);
  }

  restart(index: number): void {
    const node = {
      id: idOf(index),
      view: (this.views[index] ??= { state: this.state, isUp: (id) => !this.isDown.has(id) }),
      store: this.disks[index]!,
      peers: this.peers(),
      clock: this.clock,
      ports: { random: { u32: () => this.prng.below(2 ** 32), bytes: () => new Uint8Array(16) } },
    };
    this.votes[index] = new LayoutVotes(node as never);
  }

  private peers(): Peers {
    const call = async (node: string, request: PeerRequest) => {
      this.callCount++;
      for (let turns = this.prng.below(6); turns > 0; turns--) await Promise.resolve();
      const index = Number.parseInt(node, 16) - 1;
      if (this.isDown.has(node) || this.isLost()) throw new PeerError("unknown", "timeout", node);
      if (request.kind !== "exchange") throw new Error("unexpected");
      const body = await this.votes[index]!.answer(request.body);
      if (this.isLost()) throw new PeerError("unknown", "timeout", node);
      if (this.lossRate > 0 && this.prng.below(20) === 0) this.restart(index);
      return { kind: "exchange", body } as const;
    };
    return { call, versionsOf: () => VERSIONS } as unknown as Peers;
  }

  private isLost(): boolean {
    return this.prng.below(1000) < this.lossRate * 1000;
  }

  async pass(durationMs: number): Promise<void> {
    for (let leftMs = durationMs; leftMs > 0; leftMs -= 500) {
      this.clock.advance(500);
      for (let turns = 0; turns < 100; turns++) await Promise.resolve();
    }
  }

  /** Lets waits between ballots pass. */
  async run<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    void work.then(
      () => (isDone = true),
      () => (isDone = true),
    );
    while (!isDone) {
      for (let turns = 0; turns < 50; turns++) await Promise.resolve();
      this.clock.advance(50);
    }
    return work;
  }
}

test("of proposals made at once, under loss and restarts, at most one content is chosen", async () => {
  let chosenCount = 0;
  for (let seed = 0; seed < 150; seed++) {
    const assembly = new Assembly(seed, 3 + (seed % 3), (seed % 5) * 0.08);
    const attempts = [0, 1, 2].map(async (proposer) => {
      const layout = { ...layoutOf(4 + proposer, 2, assembly.state.newest) };
      const { layout: chosen } = await assembly.votes[proposer]!.elect({ layout, lost: [] });
      return layoutHash(chosen);
    });
    const outcomes = await assembly.run(Promise.allSettled(attempts));
    const chosen = outcomes.flatMap((outcome) =>
      outcome.status === "fulfilled" ? [outcome.value] : [],
    );
    chosenCount += chosen.length;
    expect(new Set(chosen).size).toBeLessThanOrEqual(1);
  }
  expect(chosenCount).toBeGreaterThan(150);
});

test("what was chosen stays chosen: a later proposer learns it and finishes it", async () => {
  const assembly = new Assembly(1, 5, 0);
  const first = layoutOf(6, 2, assembly.state.newest);
  const { layout } = await assembly.run(assembly.votes[0]!.elect({ layout: first, lost: [] }));
  expect(layoutHash(layout)).toBe(layoutHash(first));
  assembly.isDown.add(idOf(0));
  for (let index = 1; index < 5; index++) assembly.restart(index);
  const other = layoutOf(4, 2, assembly.state.newest);
  const again = await assembly.run(assembly.votes[3]!.elect({ layout: other, lost: [idOf(4)] }));
  expect(layoutHash(again.layout)).toBe(layoutHash(first));
  expect(again.lost).toEqual([]);
});

test("the small side of a partition can change nothing, and cannot remove the large one", async () => {
  const assembly = new Assembly(2, 5, 0);
  for (const index of [2, 3, 4]) assembly.isDown.add(idOf(index));
  const layout = layoutOf(2, 2, assembly.state.newest);
  const lost = [2, 3, 4].map(idOf);
  const attempt = assembly.run(assembly.votes[0]!.elect({ layout, lost }));
  await expect(attempt).rejects.toMatchObject({ code: "layout-conflict" });
});

test("a proposal on another base than the voter's gets no vote", async () => {
  const assembly = new Assembly(3, 3, 0);
  const elsewhere = new Assembly(4, 4, 0);
  const layout = layoutOf(5, 2, elsewhere.state.newest);
  const stranger = elsewhere.votes[0]!;
  Object.assign(elsewhere, { votes: [stranger, ...assembly.votes.slice(1), assembly.votes[0]!] });
  const attempt = elsewhere.run(stranger.elect({ layout, lost: [] }));
  await expect(attempt).rejects.toMatchObject({ code: "layout-conflict" });
});

test("a member whose promise was lost has no vote before it has asked the others; then it forgets nothing that was chosen", async () => {
  const assembly = new Assembly(5, 4, 0);
  const first = layoutOf(6, 2, assembly.state.newest);
  assembly.isDown.add(idOf(3));
  await assembly.run(assembly.votes[0]!.elect({ layout: first, lost: [] }));
  await assembly.votes[2]!.abstain();
  assembly.isDown.clear();
  assembly.isDown.add(idOf(0));
  const other = { layout: layoutOf(5, 2, assembly.state.newest), lost: [] };
  const early = assembly.run(assembly.votes[3]!.elect(other));
  await expect(early).rejects.toMatchObject({ code: "layout-conflict" });
  // It asks all others, so all have to be there.
  assembly.isDown.clear();
  await assembly.pass(20_000);
  assembly.isDown.add(idOf(0));
  const { layout } = await assembly.run(assembly.votes[3]!.elect(other));
  expect(layoutHash(layout)).toBe(layoutHash(first));
});

test.each([
  [1, 1],
  [2, 2],
  [2, 3],
  [3, 3],
  [3, 4],
  [3, 5],
])("where %d of %d members have lost their promises, all vote again", async (lost, count) => {
  const assembly = new Assembly(7, count, 0);
  for (const votes of assembly.votes.slice(0, lost)) await votes.abstain();
  const wanted = { layout: layoutOf(6, 2, assembly.state.newest), lost: [] };
  // One round of answers is not enough.
  await assembly.pass(6000);
  const early = assembly.run(assembly.votes[0]!.elect(wanted));
  await expect(early).rejects.toMatchObject({ code: "layout-conflict" });
  await assembly.pass(15_000);
  const { layout } = await assembly.run(assembly.votes[0]!.elect(wanted));
  expect(layoutHash(layout)).toBe(layoutHash(wanted.layout));
});

test.each(["is away", "has the new layout", "takes it after it has answered once"])(
  "members that have lost their promises choose no second content while the winner %s",
  async (how) => {
    const assembly = new Assembly(8, 3, 0);
    const [winner, second, third] = assembly.votes;
    const first = layoutOf(6, 2, assembly.state.newest);
    // The winner's own vote is lost on its way: only the other two have accepted.
    winner!.answer = () => Promise.reject(new Error("its disk is full"));
    await assembly.run(winner!.elect({ layout: first, lost: [] }));
    assembly.restart(0);
    await second!.abstain();
    await third!.abstain();
    if (how === "takes it after it has answered once") await assembly.pass(6000);
    if (how === "is away") assembly.isDown.add(idOf(0));
    else assembly.views[0]!.state = assembly.state.withLayout(first, []);
    await assembly.pass(60_000);
    const other = { layout: layoutOf(5, 2, assembly.state.newest), lost: [] };
    const attempt = assembly.run(second!.elect(other));
    await expect(attempt).rejects.toMatchObject({ code: "layout-conflict" });
  },
);

test("a node that is leaving has no vote, and is asked whether it has won one", async () => {
  const assembly = new Assembly(11, 4, 0);
  const leaving = assembly.state.withLayout(layoutOf(3, 2, assembly.state.newest));
  for (const view of assembly.views) view.state = leaving;
  for (const votes of assembly.votes.slice(0, 2)) await votes.abstain();
  const wanted = { layout: layoutOf(5, 3, leaving.newest), lost: [] };
  const elect = () => assembly.run(assembly.votes[0]!.elect(wanted));
  assembly.isDown.add(idOf(3));
  await assembly.pass(30_000);
  await expect(elect()).rejects.toMatchObject({ code: "layout-conflict" });
  assembly.isDown.clear();
  await assembly.pass(15_000);
  expect(layoutHash((await elect()).layout)).toBe(layoutHash(wanted.layout));
});

test("members that have lost their promises together take over what the one that remembers has accepted", async () => {
  const assembly = new Assembly(9, 3, 0);
  const first = layoutOf(6, 2, assembly.state.newest);
  await assembly.run(assembly.votes[0]!.elect({ layout: first, lost: [] }));
  await assembly.votes[1]!.abstain();
  await assembly.votes[2]!.abstain();
  await assembly.pass(15_000);
  assembly.isDown.add(idOf(0));
  const other = { layout: layoutOf(5, 2, assembly.state.newest), lost: [] };
  const { layout } = await assembly.run(assembly.votes[1]!.elect(other));
  expect(layoutHash(layout)).toBe(layoutHash(first));
});

test("a member that loses its promise twice waits from the second time on, and asks once", async () => {
  const assembly = new Assembly(10, 3, 0);
  await assembly.votes[0]!.abstain();
  await assembly.pass(4000);
  await assembly.votes[0]!.abstain();
  await assembly.pass(4000);
  expect(assembly.callCount).toBe(0);
  await assembly.pass(60_000);
  expect(assembly.callCount).toBe(2);
});

test("a member that has stopped asks nobody for what it has forgotten, also where it was asking", async () => {
  const assembly = new Assembly(6, 3, 0);
  const [waiting, asking] = assembly.votes;
  for (const index of [0, 1, 2]) assembly.isDown.add(idOf(index));
  await waiting!.abstain();
  waiting!.stop();
  await assembly.pass(60_000);
  expect(assembly.callCount).toBe(0);
  await asking!.abstain();
  while (assembly.callCount === 0) assembly.clock.advance(500);
  asking!.stop();
  const { callCount } = assembly;
  await assembly.pass(60_000);
  expect(assembly.callCount).toBe(callCount);
});
