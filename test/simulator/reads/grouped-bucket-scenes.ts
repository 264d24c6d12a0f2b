/** The names and properties of grouped buckets. */
import { deepStrictEqual as same } from "node:assert";
import { ScriptedCluster } from "../../support/scripted-cluster.ts";

const BUCKET = "orders:grouped";

export const GROUPED_BUCKET_SCENES = {
  "concurrent changes of properties all stay"() {
    const changes = [{ n: 2 }, { valueBytesMax: 2 ** 30 }, { ttl: 60 }, { siblingsMax: 5 }];
    for (const bucket of [BUCKET, "media"])
      for (const nodes of [1, 3]) {
        const { sim } = new ScriptedCluster(nodes);
        const path = `/v1/buckets/${bucket}`;
        const init = { method: "PATCH", headers: { "Content-Type": "application/json" } };
        const sent = changes.map((one) =>
          sim.send(0, path, { ...init, body: JSON.stringify(one) }),
        );
        for (const { status, text } of sim.world.runUntil(Promise.all(sent)))
          same(status, 200, text);
        sim.quiesce();
        const properties = sim.json(nodes - 1, path);
        same(properties, Object.assign({ ...properties }, ...changes));
      }
  },
  "each node warns once of a bucket that is named like the suffix"() {
    const { sim } = new ScriptedCluster(3);
    const warnedAfter = (path: string) => {
      same(sim.request(0, `/v1/kv/${path}`, { method: "PUT", body: "v" }).status, 204);
      sim.world.run(1000);
      return sim.world.log.filter(({ event }) => event === "bucket_named_grouped").length;
    };
    same([`${BUCKET}/a`, "grouped/a", "grouped/b", "other/a"].map(warnedAfter), [0, 3, 3, 3]);
  },
};
