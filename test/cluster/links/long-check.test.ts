/** Scenes in which a check of a link takes many pages, as that of a large store does. */
import { afterEach, expect, mock, spyOn, test } from "bun:test";
import { FarCluster, FarFailure } from "../../../src/cluster/links/far-cluster.ts";
import { LinkCursors } from "../../../src/cluster/links/link-cursors.ts";
import { LinkStream } from "../../../src/cluster/links/link-stream.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";

const KEYS = 60;
/** Of two keys each. */
const PAGES = KEYS / 2;
const DAY_MS = 86_400_000;
const { offer } = FarCluster.prototype;

afterEach(() => void mock.restore());

/** `disturb` gets each offer of eu with its number, and returns the response. The stream delivers nothing. */
function copying(disturb) {
  const linked = new LinkedClusters("long check", undefined, {}, 1, () => ({ linkTurnEntries: 1 }));
  const [eu, us] = linked.sides;
  for (let at = 0; at < KEYS; at++) linked.put(eu, `k${at}`, "v");
  const offers = { count: 0 };
  spyOn(LinkStream.prototype, "deliver").mockResolvedValue(false);
  spyOn(FarCluster.prototype, "offer").mockImplementation(function (keys, timeoutMs) {
    const send = () => offer.call(this, keys, timeoutMs);
    return this.name === "us" ? disturb(++offers.count, send, keys, eu) : send();
  });
  linked.patch(eu, { links: [linked.linkTo(us)] });
  linked.patch(us, { links: [linked.linkTo(eu)], merge: true });
  const missing = () =>
    Array.from({ length: KEYS }, (_, at) => `k${at}`).filter(
      (key) => linked.get(us, key).status !== 200,
    );
  return { linked, eu, us, offers, missing };
}

test("a check continues at the page whose request has failed", () => {
  const { linked, eu, offers, missing } = copying((count, send) =>
    count % 8 === 0 ? Promise.reject(new FarFailure("lost")) : send(),
  );
  linked.world.run(60_000);
  expect([linked.states(eu), missing()]).toEqual([["up"], []]);
  // The initial copy and one full check.
  expect(offers.count).toBeWithin(2 * PAGES, 2.5 * PAGES);
});

test("a check repeats only the pages that the other cluster has postponed", () => {
  const { linked, eu, offers, missing } = copying(async (count, send, keys) =>
    count % 8 === 0 ? keys.map(() => "later") : send(),
  );
  linked.waitFor(eu, ["up"]);
  expect(missing()).toEqual([]);
  linked.world.run(60_000);
  expect(offers.count).toBeWithin(2 * PAGES, 2.5 * PAGES);
});

test("a key that is always postponed does not hold up later writes", () => {
  const { linked, eu, us } = copying(async (_, send, keys) =>
    (await send()).map((word, at) =>
      Buffer.from(keys[at].key).toString() === "k7" ? "later" : word,
    ),
  );
  linked.world.run(20_000);
  for (const key of "abc") linked.put(eu, key, "v");
  linked.world.run(30_000);
  expect([..."abc"].map((key) => linked.get(us, key).status)).toEqual([200, 200, 200]);
  expect(linked.states(eu)).toEqual(["copying"]);
});

test("the frequent check does not wait for the full one", () => {
  const { linked, eu, us, offers } = copying(async (count, send, _, side) => {
    if (count > PAGES) await side.machines[0].clock.sleep(2000);
    return send();
  });
  eu.waitFor("the full check has begun", () => offers.count > PAGES + 1, 60_000);
  linked.put(eu, "new", "v");
  linked.world.run(15_000);
  expect(offers.count).toBeLessThan(2 * PAGES);
  expect(linked.get(us, "new").status).toBe(200);
});

test("an audit starts only the full check over, and only a check from the beginning ends it", async () => {
  let nowMs = DAY_MS;
  const store = { lastSequence: 100, get: () => undefined, apply: async () => undefined };
  const node = { store, buckets: { stampOf: () => 1 }, ports: { random: { u32: () => 0 } } };
  const cursors = new LinkCursors({ ...node, nowMs: () => nowMs }, SHOP, "us");
  const cluster = new Uint8Array(16);
  const both = () => [cursors.at("first"), cursors.at("all")];
  await Promise.all([cursors.move("first", 0, 20, cluster), cursors.move("all", 0, 10, cluster)]);
  expect(both()).toEqual([20, 10]);
  nowMs += 15 * DAY_MS;
  expect(both()).toEqual([20, 0]);
  await cursors.move("all", 10, 30, cluster);
  await cursors.move("first", 20, 40, cluster);
  expect(both()).toEqual([40, 0]);
  await cursors.move("all", 0, 50, cluster);
  expect(both()).toEqual([40, 50]);
});
