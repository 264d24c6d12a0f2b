/** The steps of a layout change in a scripted cluster. */
import { ok } from "node:assert";
import { ScriptedCluster, type ScriptedNode } from "../../../support/scripted-cluster.ts";

export const syncOf = ({ local, id }: ScriptedNode) => local.view.state.trackers.of(id).sync;

export function post({ cluster, index }: ScriptedNode, path: string, json = {}) {
  const init = {
    method: "POST",
    body: JSON.stringify(json),
    headers: { "Content-Type": "application/json" },
  };
  const { status, text } = cluster.sim.request(index, `/v1/cluster/${path}`, init);
  ok(status < 300, text);
}

export function leave(node: ScriptedNode) {
  node.cluster.sim.mayEnd.add(node.index);
  post(node, `nodes/${node.name}/leave`);
}

export function untilChanged({ cluster, local }: ScriptedNode, limitMs = 60_000) {
  cluster.until("the change ends", () => !local.view.isChanging, limitMs);
}

/** The node's handovers do not begin until the returned function is called. */
export function holdHandover({ parts }: ScriptedNode) {
  const { handover } = parts.layouts;
  handover.run = async () => false;
  return () => delete handover.run;
}

export function clusterWith(count: number, properties: object, flags = {}) {
  const cluster = new ScriptedCluster(count, { flags });
  cluster.nodes[0].setBucket("demo", properties);
  for (const node of cluster.nodes) untilChanged(node);
  return cluster;
}
