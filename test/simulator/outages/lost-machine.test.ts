/** Three machines with two nodes each (`hutch serve --cores 2`), and one of them burns under load. */
import { expect, test } from "bun:test";
import { SimCluster } from "../../../src/simulator/cluster.ts";

const MACHINES = 3;
const CORES = 2;
const LOAD_MS = 1000;
const NOTICE_MS = 5000;

interface Loss {
  /** Keys whose write was acknowledged at QUORUM. */
  readonly acknowledged: number;
  /** Those that no living node can answer for at QUORUM, once the loss is known. */
  readonly lost: readonly string[];
}

/** @param machineOf the nodes on the machine that burns */
function loseMachine(cluster: SimCluster, machineOf: () => readonly number[]): Loss {
  cluster.form();
  const keys: string[] = [];
  const endMs = cluster.nowMs + LOAD_MS;
  const client = async (node: number): Promise<void> => {
    for (let i = 0; cluster.nowMs < endMs; i++) {
      const key = `${node}-${i}`;
      const init = { method: "PUT", body: key, headers: { "X-Consistency": "QUORUM" } };
      const heard = await cluster.send(node, `/v1/kv/b/${key}`, init);
      if (typeof heard !== "string" && heard.status === 204) keys.push(key);
      await cluster.sleep(15);
    }
  };
  const clients = Promise.all(Array.from({ length: MACHINES * CORES }, (_, node) => client(node)));
  cluster.world.run(LOAD_MS / 2);
  for (const node of machineOf()) cluster.destroy(node);
  cluster.world.runUntil(clients);
  cluster.world.run(NOTICE_MS);
  const [asked] = cluster.present;
  const lost = keys.filter((key) => {
    const headers = { "X-Consistency": "QUORUM" };
    const { status, text } = cluster.request(asked!, `/v1/kv/b/${key}`, { headers });
    return status !== 200 || text !== key;
  });
  return { acknowledged: keys.length, lost };
}

test("a machine that burns with all its nodes takes nothing that was acknowledged at QUORUM", () => {
  for (const machine of [0, 1]) {
    const cluster = new SimCluster(machine, { nodes: MACHINES * CORES, nodesPerHost: CORES });
    const loss = loseMachine(cluster, () => [machine * CORES, machine * CORES + 1]);
    expect(loss.acknowledged).toBeGreaterThan(100);
    expect(loss.lost).toEqual([]);
  }
});

test("planted: where the ring does not know the machines, two owners of a key may burn together, and it is missed", () => {
  const cluster = new SimCluster(1, { nodes: MACHINES * CORES });
  const loss = loseMachine(cluster, () => cluster.ownersOf("b", "0-0").slice(0, CORES));
  expect(loss.acknowledged).toBeGreaterThan(100);
  expect(loss.lost).toContain("0-0");
});
