/** Work over deletions grows with their number, and not with its square. Steps of the merging iterator are counted. */
import { expect, spyOn, test } from "bun:test";
import { utf8 } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { ticketsIn } from "../../../../src/cluster/keys/large/tickets.ts";
import { Handover } from "../../../../src/cluster/membership/layout/handover.ts";
import { LeftOver } from "../../../../src/cluster/local/node/left-over.ts";
import { NODE_PARAMETERS } from "../../../../src/cluster/local/node/node-parameters.ts";
import { bucketPrefix, internalKeyOf } from "../../../../src/ring/partition.ts";
import { SimDisk } from "../../../../src/simulated-world/disk.ts";
import { contentsOf } from "../../../../src/simulator/contents.ts";
import { MergingIterator } from "../../../../src/storage/iterators/merging-iterator.ts";
import { type Store, WriteBatch } from "../../../../src/storage/store.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";
import { DEFAULT_STORE_OPTIONS, openStore } from "../../../harness/parts/open-store.ts";
import { formed, put } from "../../../support/sim-requests.ts";

const DROPPED = 1;

async function stepsOf(work: () => Promise<unknown>): Promise<number> {
  using next = spyOn(MergingIterator.prototype, "next");
  await work();
  return next.mock.calls.length;
}

/** Of a node that holds only partition 0 any more. */
function handoverOf(store: Store): Handover {
  const node = {
    store,
    id: "self",
    parameters: NODE_PARAMETERS,
    clock: new ManualClock(),
    identity: { q: 2 },
    view: { layouts: [], holders: (partition: number) => (partition === DROPPED ? [] : ["self"]) },
    cluster: { copies: { all: () => [3] }, leftOver: new LeftOver() },
    work: { pace: { rest: () => Promise.resolve() } },
    data: { replica: { name: { renew: () => undefined } } },
  };
  return new Handover(node as never, { trees: { forget: () => undefined } } as never);
}

async function dropping(keyCount: number) {
  const world = { disk: new SimDisk(), clock: new ManualClock(), random: new Prng("drop") };
  const opened = await openStore(world, { ...DEFAULT_STORE_OPTIONS, memtableBytes: 4 << 20 });
  const { store } = opened;
  const batch = new WriteBatch();
  for (let at = 0; at < keyCount; at++)
    batch.put(internalKeyOf(DROPPED, bucketPrefix("b"), utf8(`${at}`)), utf8("v"));
  await store.apply(batch);
  const drop = await stepsOf(() => handoverOf(store).dropForeign());
  const again = await stepsOf(() => handoverOf(store).dropForeign());
  const tickets = await stepsOf(() => ticketsIn(store, DROPPED - 1, 1000));
  using snapshot = store.snapshot();
  const left = snapshot.iterator();
  left.seekToFirst();
  expect(left.isValid).toBe(false);
  snapshot.close();
  await opened.close();
  return { drop, again, tickets };
}

test("ten times the keys cost at most twelve times the steps", async () => {
  const [few, many] = [await dropping(1000), await dropping(10_000)];
  expect(few.drop).toBeGreaterThanOrEqual(1000);
  expect(many.drop).toBeLessThanOrEqual(12 * few.drop);
  expect(many.again).toBeLessThanOrEqual(12 * few.again);
  expect(many.tickets).toBe(0);
});

test("the rests between the pages of a dropped bucket are no background work", () => {
  const cluster = formed("drop of a bucket");
  const setCopies = (n: number) =>
    cluster.request(0, "/v1/buckets/b", { method: "PUT", body: JSON.stringify({ n }) });
  for (let at = 0; at < 20; at++) put(cluster, 0, `${at}`, "v");
  const { work, clock } = cluster.clusterOf(0).local;
  const rest = spyOn(work.pace, "rest").mockImplementation(() => clock.sleep(100));
  const keyCount = contentsOf(cluster, 0).records.size;
  expect(setCopies(1).status).toBeLessThan(300);
  cluster.waitFor(
    "n1 drops keys",
    () => contentsOf(cluster, 0).records.size < keyCount - 5,
    60_000,
  );
  expect(Math.max(...rest.mock.calls.map(([workMs]) => workMs))).toBeLessThan(50);
});
