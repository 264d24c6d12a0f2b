/** What a change of the ring does with what a node keeps of others. */
import { describe, expect, test } from "bun:test";
import { CorruptionError, HutchError } from "../../../../src/base/errors.ts";
import { hex, utf8 } from "../../../../src/base/bytes.ts";
import { joinActor } from "../../../../src/causality/actor.ts";
import { ManyMerge } from "../../../../src/cluster/repair/anti-entropy/merge-many.ts";
import { Restorer } from "../../../../src/cluster/repair/healing/restorer.ts";
import { Handover } from "../../../../src/cluster/membership/layout/handover.ts";
import { LayoutManager } from "../../../../src/cluster/membership/layout/layout-manager.ts";
import { encodeState } from "../../../../src/cluster/local/replica/join-states.ts";
import { ClusterView } from "../../../../src/cluster/local/view/cluster-view.ts";
import { ViewHolder } from "../../../../src/cluster/local/view/view-holder.ts";
import { assignLayout } from "../../../../src/ring/assignment.ts";
import { LayoutState } from "../../../../src/ring/layout-state.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { settle } from "../../../support/peer-pair.ts";

const SELF = hex(new Uint8Array([1, 2, 3, 4, 5, 6, 7, 8]));
const RECORD = encodeState([{ actor: joinActor(SELF, 1), counterMax: 1, values: [] }]);

/** One of five nodes, so that some partitions are not its own. */
function viewOfFive(): ViewHolder {
  const members = [SELF, "a", "b", "c", "d"].map((id) => ({
    id: id === SELF ? id : id.repeat(16),
    name: id,
    zone: { dc: "", rack: "", host: id },
    weight: 1,
    peerAddress: `${id}:1`,
  }));
  const layout = assignLayout({ version: 1, q: 16, n: 3, members });
  return new ViewHolder(new ClusterView(LayoutState.first(layout), SELF, new Map()));
}

test("damage that it meets is reported, so that it does not wait until somebody else meets it", async () => {
  const damage = new CorruptionError("Cannot read table", "000001.sst", 0);
  const reported: unknown[] = [];
  const iterator = {
    isValid: false,
    seek: () => {
      if (isMet) throw damage;
    },
  };
  let isMet = false;
  const store = {
    get: () => undefined,
    snapshot: () => ({
      lostRanges: [],
      iterator: () => iterator,
      scan: () => iterator,
      close: () => undefined,
      [Symbol.dispose]: () => undefined,
    }),
    apply: () => Promise.resolve(),
    admit: () => undefined,
    hasRoomFor: () => true,
    whenPageCached: () => undefined,
    onRollback: () => undefined,
    commitAfter: () => undefined,
    ingestion: { whenVisible: () => undefined, isPending: () => false },
    ranges: { bytesIn: () => 0 },
    reportDamage: (thrown: unknown) => reported.push(thrown),
  };
  const clock = new ManualClock();
  const node = makeLocalNode({ store: store as never, clock, views: viewOfFive() });
  const layouts = new LayoutManager(node, new Handover(node, {} as never), {} as never);
  isMet = true;
  layouts.start();
  clock.advance(1);
  await settle();
  layouts.stop();
  expect(new Set(reported)).toEqual(new Set([damage]));
});

test("LayoutManager.progress() names the members that are away and hold a change back", () => {
  const views = viewOfFive();
  const { state } = views.view;
  const next = state.withLayout(state.nextAs(state.newest), []);
  views.view = new ClusterView(next, SELF, views.view.members);
  const node = makeLocalNode({ clock: new ManualClock(), views });
  const layouts = new LayoutManager(node, new Handover(node, {} as never), {} as never);
  expect(layouts.progress()).toMatchObject({
    version: 2,
    waitingFor: expect.arrayContaining(["a", "b", "c", "d"]),
  });
});

test("a node that stops while it drops what is left over does not acknowledge the layout", async () => {
  const views = viewOfFive();
  const { state } = views.view;
  const next = state.withLayout(state.nextAs(state.newest), []);
  views.view = new ClusterView(next, SELF, views.view.members);
  const clock = new ManualClock();
  const node = makeLocalNode({ clock, views });
  const dropping = Promise.withResolvers<void>();
  const handover = { dropLeftOver: () => dropping.promise, stop: () => undefined };
  const buckets = { learnFromOne: () => Promise.resolve() };
  const layouts = new LayoutManager(node, handover as never, buckets as never);
  const acknowledged: number[] = [];
  node.events.layoutsLearned.on(({ trackers }) => acknowledged.push(trackers.of(SELF).ack));
  layouts.start();
  clock.advance(1);
  await settle();
  layouts.stop();
  dropping.resolve();
  await settle();
  expect(acknowledged).toEqual([]);
});

describe("nothing is stored behind the drop of a partition", () => {
  test("the drop waits for writes that are under way, and not for later ones", async () => {
    const clock = new ManualClock();
    const node = makeLocalNode({ clock, views: viewOfFive() });
    let drops = 0;
    // It stays at the drop.
    const dropForeign = () => new Promise(() => drops++);
    const handover = { dropForeign, stop: () => undefined };
    const layouts = new LayoutManager(node, handover as never, {} as never);
    const older = node.work.writes.enter();
    layouts.start();
    clock.advance(1);
    await settle();
    expect(drops).toBe(0);
    node.work.writes.enter();
    node.work.writes.leave(older);
    await settle();
    layouts.stop();
    expect(drops).toBe(1);
  });

  /** A node that owns a key, and the keys that it has merged. */
  function owner() {
    const node = makeLocalNode({ views: viewOfFive() });
    const places = Array.from({ length: 50 }, (_, i) =>
      node.buckets.placeOf(node.buckets.served("b"), utf8(`${i}`)),
    );
    const place = places.find((each) => node.cluster.isOwner(each))!;
    const merged: Uint8Array[] = [];
    node.data.replica.merge = ({ internalKey }) => void merged.push(internalKey);
    const drop = () => node.cluster.leftOver.begin(place.partition);
    return { node, place, key: place.internalKey, merged, drop };
  }

  test.each([false, true])("a suspect state of an exchange (dropped: %p)", async (isDropped) => {
    const { node, key, merged, drop } = owner();
    node.work.pace.rest = () => Promise.resolve();
    node.data.replica.join = () => {
      if (isDropped) drop();
      throw new HutchError("suspect-state", "the others have to be asked");
    };
    const options = { from: "a".repeat(16), ownedSince: 0, deadlineMs: Infinity };
    const entries = [{ key, record: RECORD }];
    const { unsettled } = await new ManyMerge(node, entries, options).run();
    expect([merged, unsettled]).toEqual(isDropped ? [[], [0]] : [[key], []]);
  });

  test.each([false, true])("a state that damage has left (dropped: %p)", async (isDropped) => {
    const { node, key, merged, drop } = owner();
    const restorer = new Restorer(
      node,
      { side: {} } as never,
      {} as never,
      {} as never,
      {} as never,
    );
    if (isDropped) drop();
    await restorer.offer(key, RECORD);
    expect(merged).toEqual(isDropped ? [] : [key]);
  });
});
