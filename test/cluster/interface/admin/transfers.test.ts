/** The operator's view of incomplete replicas, in simulated clusters. */
import { expect, test } from "bun:test";
import { TRANSFER_LIMIT_MIN } from "../../../../src/administration/transfers.ts";
import { transferSteps } from "../../../../src/base/text/transfer-text.ts";
import { TRANSFER_BYTES_PER_SECOND_MIN } from "../../../../src/cluster/peers/pacing/transfer-pace.ts";
import { SimCluster } from "../../../../src/simulator/cluster.ts";
import { STOP_SCENARIOS, sendJson } from "../../../simulator/layout/stop-checks.scenes.ts";

const MIB = 2 ** 20;

for (const [name, scenario] of Object.entries(STOP_SCENARIOS))
  test(`can-stop: ${name}`, () => scenario(new SimCluster(1, { nodes: 3 }).form()));

test("can-stop: a single node names its buckets, and an unknown node is refused", () => {
  const cluster = new SimCluster(1, { nodes: 1 }).form();
  cluster.request(0, "/v1/kv/demo/a", { method: "PUT", body: "v" });
  expect(cluster.json(0, "/v1/cluster/can-stop")).toMatchObject({
    nodes: ["n1"],
    canStop: true,
    bucketsWithoutSpare: ["demo"],
  });
  for (const name of ["n9", ""])
    expect(cluster.request(0, `/v1/cluster/can-stop?nodes=${name}`).status).toBe(400);
});

test("a limit reaches the running nodes, and a restart returns to the setting", () => {
  const flags = { transferBytesPerSecond: "8MiB" };
  const cluster = new SimCluster(1, { nodes: 3, flags }).form();
  const limit = (bytesPerSecond: unknown) =>
    sendJson(cluster, "POST", "/v1/cluster/transfer/limit", { bytesPerSecond });
  const limits = () =>
    [0, 1, 2].map((at) => cluster.clusterOf(at).local.work.transfers.bytesPerSecond / MIB);
  expect(limit(0).status).toBe(200);
  expect(limits()).toEqual([0, 0, 0]);
  cluster.crash(2);
  expect(JSON.parse(limit("2MiB").text)).toMatchObject({
    applied: ["n1", "n2"],
    unconfirmed: [{ node: "n3" }],
  });
  for (const bad of [MIB - 1, -1, "fast"]) expect(limit(bad).status).toBe(400);
  cluster.restart(2);
  cluster.quiesce();
  expect(limits()).toEqual([2, 2, 8]);
});

test("neither the route nor the setting allows a limit that shipping cannot bear", () => {
  expect(TRANSFER_LIMIT_MIN).toBe(TRANSFER_BYTES_PER_SECOND_MIN);
  const flags = { transferBytesPerSecond: String(TRANSFER_BYTES_PER_SECOND_MIN - 1) };
  expect(() => new SimCluster(1, { flags })).toThrow("1MiB");
});

test("the finding and the refusals for a dead node have the whole command", () => {
  const cluster = new SimCluster(1, { nodes: 3 }).form();
  const { config } = cluster.clusterOf(2).local;
  cluster.crash(2);
  cluster.waitFor("n3 is down", () => cluster.clusterOf(0).view.down.length > 0, 60_000);
  const { self, clientAddress } = config;
  const advice =
    `hutch serve --node-id n3 --listen ${clientAddress} --peer ${self.peerAddress} --dc ${self.zone.dc} ` +
    `--rack ${self.zone.rack} --host ${self.zone.host} --seeds ${cluster.peerAddress(0)},${cluster.peerAddress(1)} --replace`;
  const findings = cluster.request(0, "/v1/cluster/findings").text;
  expect(findings).toContain(advice);
  expect(findings).toContain(
    "hutch init DIR --replace n3 --add NEW-NAME=ADDRESS` and `DIR/apply.sh",
  );
  const refusal = (action: string, body: object) =>
    sendJson(cluster, "POST", `/v1/cluster/nodes/n3/${action}`, body).text;
  expect(refusal("remove", {})).toContain(`${advice} n3`);
  for (const heir of ["n2", "n3", "n4"])
    expect(refusal("replace", { with: heir })).toContain(`${advice} n3`);
});

test("transferSteps() shows the copying, and then the Merkle exchanges", () => {
  const textsAt = (done: number) => {
    const bytes = { done, total: 1000, perSecond: 2, secondsLeft: 300 };
    const handover = {
      bytes,
      exchanges: { done: 0, total: 8, perSecond: 0 },
      limitBytesPerSecond: 5,
    };
    return transferSteps({ handover, catchUps: [], uncounted: ["n2"] }).map(({ text }) => text);
  };
  expect(textsAt(400)).toEqual([
    "copied 40 % of about 1000 B, 2 B/s, 5 min left",
    "limited to 5 B/s per node",
    "no progress report from n2",
  ]);
  expect(textsAt(1000)[0]).toBe("finished 0 % of 8 final Merkle exchanges");
});
