import { expect, test } from "bun:test";
import { assignLayout } from "../../src/ring/assignment.ts";
import { LayoutState } from "../../src/ring/layout-state.ts";
import { memberOf } from "./ring-fixtures.ts";

const members = Array.from({ length: 5 }, (_, at) => memberOf(at));
const [away, second, ...rest] = members.map(({ id }) => id) as [string, string, ...string[]];
const start = LayoutState.first(assignLayout({ version: 1, q: 16, n: 3, members }));
const layout = start.nextAs(start.newest);
const passed = start.withLayout(layout, [], [{ id: away, version: 2, partitions: [1, 5] }]);
const ALL_STEPS = { ack: 2, sync: 2, syncAck: 2 };

const reported = (state: LayoutState, nodes: readonly string[], steps = ALL_STEPS): LayoutState =>
  nodes.reduce((now, node) => now.report(node, steps), state);

test("a change completes without an absent member, which stays a member", () => {
  const state = LayoutState.decode(
    reported(passed, [second, ...rest])
      .retired()
      .encode(),
  );
  expect(state.layouts.map(({ version }) => version)).toEqual([2]);
  expect(state.members.has(away)).toBe(true);
  expect([1, 2, 5].map((partition) => state.isHeldByAbsent(partition))).toEqual([
    true,
    false,
    true,
  ]);
});

test("an absent member is stale until it writes to the new layout and reads from it", () => {
  expect(passed.isStale(away)).toBe(true);
  const acknowledged = passed.report(away, { ack: 2 });
  const moved = reported(acknowledged, [second, ...rest]);
  expect(acknowledged.report(away, { syncAck: 1 }).isStale(away)).toBe(false);
  expect(moved.report(away, { syncAck: 1 }).isStale(away)).toBe(true);
  expect(moved.report(away, { syncAck: 2 }).isStale(away)).toBe(false);
});

test("an absence that has ended leaves no bytes, and no merge brings it back", () => {
  const ended = reported(passed, [away]);
  expect(ended.encode()).toEqual(reported(start.withLayout(layout), [away]).encode());
  expect(ended.merge(passed).absences.size).toBe(0);
  expect(passed.merge(ended).absences.size).toBe(0);
});

test("a removal makes the change wait for the absent member again", () => {
  const synced = reported(passed, rest, { ack: 2, sync: 2, syncAck: 1 });
  const removed = synced.withLayout(synced.nextAs(synced.newest), [second]);
  expect(removed.readLayout.version).toBe(1);
  expect(removed.trackers.behind("sync", 2)).toEqual([away]);
});

test("a removal does not move reads to a reverted layout that only the absent member has synced", () => {
  const left = start.stage([{ kind: "leave", node: rest[0]! }], { hlc: 1, node: away });
  const handedOver = left.withLayout(left.next(3)).report(away, { ack: 2, sync: 2 });
  const reverted = handedOver.withLayout(handedOver.nextAs(start.newest));
  const absence = { id: away, version: 4, partitions: [1] };
  const passedOver = reverted.withLayout(reverted.nextAs(start.newest), [], [absence]);
  const synced = reported(passedOver, rest, { ack: 4, sync: 4, syncAck: 1 });
  expect(synced.readLayout.version).toBe(1);
  const removed = synced.withLayout(synced.nextAs(synced.newest), [second]);
  expect(removed.readLayout.version).toBe(1);
  expect(reported(removed, rest, { ack: 5, sync: 5, syncAck: 1 }).readLayout.version).toBe(1);
  const returned = reported(removed, [...rest, away], { ack: 5, sync: 5, syncAck: 1 });
  expect(returned.readLayout.version).toBe(5);
});

test("a member that has handed over is waited for again, until it confirms or is passed over anew", () => {
  const handedOver = reported(passed, [away, ...rest], { ack: 2, sync: 2, syncAck: 1 });
  const passOver = (state: LayoutState, id: string): LayoutState =>
    state.withLayout(
      state.nextAs(start.newest),
      [],
      [{ id, version: state.nextVersion, partitions: [1] }],
    );
  const oldest = (state: LayoutState): number => state.retired().layouts[0]!.version;
  const both = reported(passOver(handedOver, second), rest, { ack: 3, sync: 2, syncAck: 2 });
  // Neither of the two has heard of version 3, so together they are a read quorum of version 1.
  expect([handedOver.readLayout.version, handedOver.isStale(second)]).toEqual([1, false]);
  expect([both.readLayout.version, oldest(both)]).toEqual([2, 1]);
  expect(both.trackers.behind("syncAck", 2)).toEqual([away]);
  expect([both.absences.has(away), both.isStale(away)]).toEqual([true, true]);
  expect(oldest(both.report(away, { ack: 3 }))).toBe(1);
  expect(oldest(both.report(away, { ack: 3, syncAck: 2 }))).toBe(2);
  const again = passOver(both, away).report(second, { ack: 4 });
  expect(oldest(reported(again, rest, { ack: 4, sync: 2, syncAck: 2 }))).toBe(2);
});

test("a layout retires without an absent member only when all others fence it", () => {
  const confirmed = reported(start.withLayout(layout), [second, ...rest]);
  const waiting = confirmed.report(away, { ack: 2, sync: 2, syncAck: 1 });
  const absence = { id: away, version: 3, partitions: [1] };
  const passedOver = waiting.withLayout(waiting.nextAs(layout), [], [absence]);
  const known = reported(passedOver, rest, { ...ALL_STEPS, ack: 3 });
  expect(waiting.isStale(away)).toBe(false);
  expect(known.retired()).toBe(known);
  // Otherwise the members would vote again and again.
  expect(known.trackers.behind("syncAck", 3)).not.toContain(away);
  expect(known.report(second, { ack: 3 }).retired().layouts[0]!.version).toBe(2);
});
