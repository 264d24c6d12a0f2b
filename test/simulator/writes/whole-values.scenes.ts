/** A conditional `replace` gets HTTP 504, another with the same ETag succeeds, and then the first coordinator returns. */
import { deepStrictEqual as expectEqual } from "node:assert";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { expectWhole, get, remove } from "../../support/sim-requests.ts";
import { Key, dropAt } from "./one-key.ts";

const NOTICE_MS = 20_000;
const DELAY_MS = 20;
const PATH = "/v1/kv/b/k";
const ONE = { "X-Consistency": "ONE" };

type Patch = (change: object) => void;

function requestOf(change: object, headers: Record<string, string>): RequestInit {
  return { method: "PATCH", body: JSON.stringify(change), headers };
}

/** Returns what each node reads at rest. `meanwhile` follows the second replacement, before the first is known. */
function afterRivals(seed: number, meanwhile: (patch: Patch, removeKey: () => void) => void) {
  const cluster = new SimCluster(`rival replacements/${seed}`, { nodes: 3 }).form();
  const body = JSON.stringify({ strong: false });
  cluster.request(0, "/v1/buckets/b", { method: "PUT", body });
  cluster.world.run(2000);
  const [first, second] = cluster.ownersOf("b", "k") as [number, number];
  const send = (node: number, change: object, headers = {}) =>
    cluster.request(node, PATH, requestOf(change, headers));
  send(first, { replace: { roles: ["admin", "user"], visits: 1 } });
  cluster.world.run(1000);
  const headers = { "If-Match": get(cluster, first, "k").headers.get("ETag")! };
  const lost = { note: "first", roles: ["admin", "user"], visits: 7 };
  // The coordinator is cut off when it has stored the value, which is still on its way to the others.
  cluster.world.network.disturb({ delayMs: DELAY_MS });
  const { counters } = cluster.clusterOf(first).local.data.replica;
  const { minted } = counters;
  const sent = cluster.send(first, PATH, requestOf({ replace: lost }, headers));
  for (let ms = 0; counters.minted === minted && ms < 10 * DELAY_MS; ms++) cluster.world.run(1);
  cluster.cutOff([first]);
  expectEqual(Object(cluster.world.runUntil(sent)).status, 504);
  expectEqual(get(cluster, first, "k", ONE).text, JSON.stringify(lost));
  cluster.world.run(NOTICE_MS);
  expectEqual(send(second, { replace: { roles: ["user"], visits: 2 } }, headers).status, 200);
  meanwhile(
    (change) => expectEqual(send(second, change).status < 300, true),
    () => expectEqual(remove(cluster, second, "k").status, 204),
  );
  cluster.heal();
  expectWhole(cluster);
  const reads = cluster.present.map((node) => get(cluster, node, "k", ONE));
  return [...new Set(reads.map(({ status, text }) => (status === 404 ? "absent" : text)))];
}

function oneWinsAsAWhole(seed: number): void {
  const values = afterRivals(seed, (patch) => patch({ increment: { visits: 1 } }));
  expectEqual(values, ['{"roles":["user"],"visits":3}']);
}

function theWinnerIsEmptied(seed: number): void {
  const values = afterRivals(seed, (patch) => patch({ delete: ["roles", "visits"] }));
  expectEqual(values, ["absent"]);
}

function theWinnerIsDeleted(seed: number): void {
  const values = afterRivals(seed, (_, removeKey) => removeKey());
  expectEqual(values, ["absent"]);
}

/** `race` sends a replacement that fails at the first replica, and one that succeeds at the second. */
function expectAcknowledgedWins(seed: number, aheadMs: number, race): void {
  const key = new Key(seed);
  key.ask(key.a, requestOf({ replace: { roles: ["admin"] } }, { "X-Consistency": "ALL" }));
  key.cluster.machines[key.a].clock.step(aheadMs);
  key.cluster.world.run(10_000);
  const headers = { "If-Match": key.ask(key.a).headers.get("ETag") };
  const [failing, succeeding] = [["admin", "user"], ["user"]].map((roles) =>
    requestOf({ replace: { roles } }, headers),
  );
  race(key, failing, succeeding);
  expectEqual(key.shownAtLast(), '{"roles":["user"]}');
}

function theLoserHasAFastClock(seed: number): void {
  expectAcknowledgedWins(seed, 2000, (key, failing, succeeding) => {
    const { cluster, a, b } = key;
    dropAt(cluster, a, "merge");
    void cluster.send(a, PATH, failing);
    cluster.world.run(100);
    cluster.crash(a);
    cluster.world.run(300);
    key.ask(b, succeeding);
  });
}

function theLoserHasReadSlowly(seed: number): void {
  expectAcknowledgedWins(seed, 0, (key, failing, succeeding) => {
    const { cluster, a, b } = key;
    const { id, peers, clock } = key.local(a);
    const send = peers.send.bind(peers);
    peers.send = (to, request, timeoutMs, priority, waiter) =>
      send(to, request, timeoutMs, priority, {
        resolve: (reply) => clock.after(150, () => waiter.resolve(reply)),
        reject: (thrown) => waiter.reject(thrown),
      });
    const sent = cluster.send(a, PATH, failing);
    cluster.world.run(20);
    peers.send = send;
    key.local(b).cluster.aside.set(id, { untilMs: key.local(b).clock.monoMs() + 100 });
    dropAt(cluster, b, "merge", (to) => to === id);
    key.ask(b, succeeding);
    expectEqual(cluster.world.runUntil(sent).status, 504);
  });
}

export const RIVAL_REPLACEMENTS = [
  oneWinsAsAWhole,
  theWinnerIsEmptied,
  theWinnerIsDeleted,
  theLoserHasAFastClock,
  theLoserHasReadSlowly,
];

export const NAMED_SCENES: Scenes = { "rival-replacements": scenariosOf(RIVAL_REPLACEMENTS) };
