/**
 * Only one replica has a write when a point scans for changes. The other two get it before the point asks them for
 * their records. The replicas of the key change before the next point.
 *
 * Invariant: one of the two points has the write.
 */
import { ok } from "node:assert";
import { utf8 } from "../../../src/base/bytes.ts";
import { POINT_QUESTION } from "../../../src/cluster/whole-buckets/points/point-messages.ts";
import { SimOperator } from "../../../src/simulator/operator.ts";
import type { Scenes } from "../../planted/scenes.ts";
import { ScriptedCluster, type ScriptedNode } from "../../support/scripted-cluster.ts";

const placeAt = ({ local }: ScriptedNode, key: string) =>
  local.buckets.placeOf(local.buckets.get("demo"), utf8(key));

function copy(key: string, from: ScriptedNode, to: ScriptedNode): void {
  void to.local.data.replica.merge(placeAt(to, key), from.recordOf(key));
}

function send({ cluster, index }: ScriptedNode, method: string, path: string, body: object) {
  const headers = { "Content-Type": "application/json" };
  const answer = cluster.sim.request(index, path, { method, headers, body: JSON.stringify(body) });
  ok(answer.status < 300, answer.text);
  const lines = answer.text.trim().split("\n");
  return lines.map((line) => JSON.parse(line));
}

function withBucket(properties: object): ScriptedCluster {
  const cluster = new ScriptedCluster(4);
  cluster.nodes[0].setBucket("demo", properties);
  cluster.pass(3000);
  return cluster;
}

/** Returns what is wrong, or "" for nothing. */
function saveAround(
  node: ScriptedNode,
  key: string,
  store: () => void,
  change: () => void,
): string {
  const { cluster } = node;
  let [{ marker }] = send(node, "POST", "/v1/backup", { previous: "" });
  const savePoint = () => {
    [{ marker }] = send(node, "POST", "/v1/backup", { previous: marker });
    const [head, ...lines] = send(node, "POST", "/v1/backup/demo", { marker, after: "" });
    marker = head.marker;
    return lines.map((line) => line.key);
  };
  cluster.pass(100);
  store();
  cluster.pass(100);
  cluster.intercept = ({ to, request }) => {
    if (request.kind === "point" && POINT_QUESTION.decode(request.body).kind === "held")
      copy(key, node, to);
  };
  const saved = savePoint();
  cluster.intercept = undefined;
  change();
  cluster.pass(3000);
  cluster.until("the change has ended", () => cluster.sim.isOneLayout());
  return [...saved, ...savePoint()].includes(key) ? "" : `no point has ${key}`;
}

/** The write precedes the chain, and only the new replica has had it since. */
export function runPointBeforeMove(properties = {}): string {
  const cluster = withBucket(properties);
  const [near, , , gaining] = cluster.nodes;
  const { handover } = cluster.sim.clusterOf(gaining.index).layouts;
  const { run } = handover;
  handover.run = async () => false;
  ok(cluster.run(new SimOperator(cluster.sim).reweigh(gaining.index, 3)));
  cluster.pass(3000);
  const setsOf = (key) => near.local.view.ownerSets(placeAt(near, key).partition, 3);
  const key = Array.from({ length: 100 }, (_, at) => `k${at}`).find((one) => setsOf(one)[1]);
  const [before, after] = setsOf(key).map((set) => set.map((id) => cluster.node(id)));
  const staying = before.find((node) => after.includes(node));
  const added = after.find((node) => !before.includes(node));
  added.mintAlone(key, "v");
  cluster.pass(100);
  return saveAround(
    staying,
    key,
    () => copy(key, added, staying),
    () => (handover.run = run),
  );
}

export function runPointBeforeLowerN(properties = {}): string {
  const [first] = withBucket(properties).walk("k");
  const lower = () => send(first, "PATCH", "/v1/buckets/demo", { n: 1 });
  return saveAround(first, "k", () => first.mintAlone("k", "v"), lower);
}

export const NAMED_SCENES: Scenes = {
  "point before a move": () => runPointBeforeMove(),
  "point before a lower n": () => runPointBeforeLowerN(),
};
