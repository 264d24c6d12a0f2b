/** A node that is cut off from its peers, but not from its clients. */
import assert from "node:assert/strict";
import { HutchError } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { Client } from "../../../src/client/client.ts";
import { batchItem, batchRequest } from "../../../src/client/wire/request-batch.ts";
import { CUT_OFF_STEADY_MS } from "../../../src/cluster/interface/admin/cut-off.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { simulatedPlatform } from "../../support/client-platform.ts";
import { Reader } from "../../cluster/whole-buckets/watching/watch.scenes.ts";
import type { Scenes } from "../../planted/scenes.ts";

const NOTICE_MS = 20_000;
const PUT = { method: "PUT", body: "1" };

const formed = (seed: number, options = {}) =>
  new SimCluster(`cut off/${seed}`, { nodes: 3, ...options }).form();
const statuses = (sim: SimCluster, path = "/readyz?quorum") =>
  sim.present.map((index) => sim.request(index, path).status);
const isCutOff = (sim: SimCluster, index: number) => sim.node(index).health.trouble === "cut-off";

function cut(sim: SimCluster, ...nodes: number[]) {
  const heal = sim.cutOff(nodes);
  sim.world.run(NOTICE_MS);
  return heal;
}

export const CUT_OFF_SCENES: Record<string, (seed: number) => void> = {
  "only /readyz?quorum fails, and only after the view has been steady"(seed) {
    const sim = formed(seed);
    const downCount = () => sim.clusterOf(0).local.view.down.length;
    const heal = sim.cutOff([0]);
    sim.waitFor("n1 misses both", () => downCount() === 2, NOTICE_MS);
    assert.deepEqual(statuses(sim), [200, 200, 200]);
    sim.world.run(CUT_OFF_STEADY_MS);
    assert.deepEqual(statuses(sim), [503, 200, 200]);
    assert.deepEqual(statuses(sim, "/readyz"), [200, 200, 200]);
    const { status, headers } = sim.request(0, "/v1/kv/b/k", {
      ...PUT,
      headers: { "X-Consistency": "ONE" },
    });
    assert.deepEqual([status, headers.get("X-Peer-Links")], [204, "cut-off"]);
    heal();
    sim.waitFor("n1 finds one", () => downCount() < 2, NOTICE_MS);
    assert(isCutOff(sim, 0));
    sim.world.run(NOTICE_MS);
    assert.deepEqual(statuses(sim), [200, 200, 200]);
    assert.equal(sim.request(0, "/v1/kv/b/k").headers.get("X-Peer-Links"), null);
  },
  "its failures and dismissed watches close their connections, and no other response does"(seed) {
    const sim = formed(seed);
    const ONE = { "X-Consistency": "ONE" };
    const batch = (headers = {}) => ({
      path: "/v1/batch",
      method: "POST",
      headers: { "Content-Type": "application/json", ...headers },
      body: JSON.stringify({ ops: [{ op: "get", bucket: "b", key: "k" }] }),
    });
    const coalesced = (headers = {}) =>
      batchRequest([batchItem({ method: "GET", path: "/v1/kv/b/k" }, headers)]);
    const outcomeAt = (node: number, { path, ...init }) => {
      const { status, headers } = sim.request(node, path, init);
      return `${status} ${headers.get("Connection") ?? "kept"}`;
    };
    sim.request(0, "/v1/kv/b/k", PUT);
    cut(sim, 0);
    for (const [request, wanted] of [
      [{ path: "/v1/kv/b/k" }, /^503 close/],
      [{ path: "/v1/kv/b/other", ...PUT }, /^50[34] close/],
      [{ path: "/v1/watch/b", headers: { Accept: "text/event-stream" } }, /^200 close/],
      [{ path: "/v1/watch/b", headers: { Accept: "application/x-ndjson" } }, /^503 close/],
      [batch(), /^200 close/],
      [coalesced(), /^200 close/],
      [{ path: "/v1/kv/b/k", headers: ONE }, /^200 kept/],
      [batch(ONE), /^200 kept/],
      [coalesced(ONE), /^200 kept/],
    ] as const)
      assert.match(outcomeAt(0, request), wanted, JSON.stringify(request));
    assert.equal(
      outcomeAt(1, { path: "/v1/kv/b/k", headers: { "X-Consistency": "ALL" } }),
      "503 kept",
    );
    // The failure of a write that has reached its replicas.
    sim.clusterOf(0).clients.keys.write = () =>
      Promise.reject(new HutchError("write-indeterminate", "Cannot reach write quorum"));
    assert.equal(outcomeAt(0, { path: "/v1/kv/b/k", ...PUT }), "504 close");
  },
  "a minority is cut off as a whole, but no half of the hosts"(seed) {
    for (const [options, side, expected] of [
      [{ nodes: 5, racks: 5 }, [0, 1], [0, 1]],
      // The rack of n1 and n4 has only one of the three replicas.
      [{ nodes: 4, racks: 3 }, [0, 3], []],
    ] as const) {
      const sim = formed(seed, options);
      cut(sim, ...side);
      assert.deepEqual(
        sim.present.filter((index) => isCutOff(sim, index)),
        expected,
      );
    }
  },
  "the survivors of a rack with most of the nodes stay open"(seed) {
    const sim = new SimCluster(`cut off/${seed}`, { nodes: 5, racks: 3 });
    sim.configs[4] = { ...sim.configs[4], rack: sim.configs[0].rack };
    sim.form();
    for (const index of [0, 3, 4]) sim.destroy(index);
    sim.world.run(NOTICE_MS);
    assert.deepEqual(statuses(sim), [200, 200]);
  },
  "a node that starts alone is cut off until it finds the others"(seed) {
    const sim = formed(seed);
    sim.crash(0);
    sim.restart(0);
    const heal = cut(sim, 0);
    assert(isCutOff(sim, 0));
    heal();
    sim.waitFor("n1 finds one", () => sim.clusterOf(0).local.view.down.length < 2, NOTICE_MS);
    sim.world.run(CUT_OFF_STEADY_MS);
    assert(!isCutOff(sim, 0));
  },
  "watches end or are sent away, and miss nothing on another node"(seed) {
    const sim = formed(seed);
    const events = { headers: { Accept: "text/event-stream" } };
    let ended;
    void sim.send(0, "/v1/watch/b", events).then((heard) => (ended = heard));
    sim.world.run(3000);
    sim.cutOff([0]);
    sim.request(1, "/v1/kv/b/early", PUT);
    sim.world.run(NOTICE_MS);
    assert(ended, "the watch goes on");
    const lines = sim.request(0, "/v1/watch/b", { headers: { Accept: "application/x-ndjson" } });
    const dismissed = sim.request(0, "/v1/watch/b", events);
    assert.deepEqual([lines.status, dismissed.status], [503, 200]);
    assert.match(dismissed.text, /^retry: 1000$/m);
    assert.doesNotMatch(sim.request(0, "/v1/watch/b?since=0", events).text, /^id:/m);
    sim.request(1, "/v1/kv/b/late", PUT);
    sim.world.run(NOTICE_MS);
    for (const [{ text }, wanted] of [
      [ended, "early"],
      [dismissed, "late"],
    ]) {
      const reader = new Reader(sim);
      reader.marker = text.match(/(?<=^id: ).*/gm)?.at(-1) ?? "";
      reader.connect(1);
      sim.waitFor(wanted, () => reader.events.some(({ key }) => key === wanted), NOTICE_MS);
    }
  },
  "a watch that a node with a fast clock sends away misses nothing"(seed) {
    const sim = formed(seed);
    // Watched nodes know the time of a change to the second.
    new Reader(sim).connect(1);
    cut(sim, 0);
    sim.machines[0].clock.step(5000);
    const reader = new Reader(sim);
    reader.marker = sim.request(0, "/v1/watch/b").text.match(/(?<=^id: ).*/m)?.[0] ?? "";
    sim.request(1, "/v1/kv/b/k", PUT);
    sim.world.run(8000);
    reader.connect(1);
    sim.waitFor("the change", () => reader.events.length > 0, NOTICE_MS);
  },
  "a client without probes leaves the node too"(seed) {
    const sim = formed(seed);
    cut(sim, 0);
    const send = async (url: string) => {
      const { hostname, pathname } = new URL(url);
      const heard = await sim.send(sim.names.indexOf(hostname), pathname);
      return new Response(heard.text, heard);
    };
    const client = new Client({
      urls: ["http://n1", "http://n2"],
      ...simulatedPlatform(sim, new Prng(`${seed}`), send),
    });
    const read = () =>
      sim.world.runUntil(
        client.get("b", "k").then(
          ({ kind }) => kind,
          ({ code }) => code,
        ),
      );
    assert.deepEqual([read(), read()], ["unavailable", "absent"]);
  },
};

export function runCutOffScenes(seed: number): string {
  for (const scene of Object.values(CUT_OFF_SCENES)) scene(seed);
  return "";
}

export const NAMED_SCENES: Scenes = {
  "cut off": (seed) => runCutOffScenes(seed),
};
