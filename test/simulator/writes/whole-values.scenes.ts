/** A conditional `replace` gets HTTP 504, another with the same ETag succeeds, and then the first coordinator returns. */
import { deepStrictEqual as expectEqual } from "node:assert";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { expectWhole, get, remove } from "../../support/sim-requests.ts";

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

export const RIVAL_REPLACEMENTS = [oneWinsAsAWhole, theWinnerIsEmptied, theWinnerIsDeleted];

export const NAMED_SCENES: Scenes = { "rival-replacements": scenariosOf(RIVAL_REPLACEMENTS) };
