/** No older node meets a key of a grouped bucket. */
import { deepStrictEqual as same, match } from "node:assert";
import { bytesOf, stateOf } from "../../harness/parts/scan-cluster.ts";
import { announceRelease } from "../announce-release.ts";
import { ScriptedCluster } from "../scripted-cluster.ts";

const BUCKET = "orders:grouped";

export const GROUPED_FORMAT_SCENES = {
  "the name is refused beside an older member, and then raises the format of every node"() {
    const cluster = new ScriptedCluster(4);
    const upgrade = announceRelease(cluster.sim, 3, 10);
    const formats = () => cluster.nodes.map(({ store }) => store.format);
    const ask = (method: string, path: string) =>
      cluster.sim.request(0, `/v1/${path}`, {
        method,
        headers: { "Content-Type": "application/json" },
        ...(method === "PUT" && { body: "{}" }),
      });
    for (const method of ["PUT", "DELETE", "GET"])
      for (const path of [`kv/${BUCKET}/ann/1`, `buckets/${BUCKET}`])
        match(
          ask(method, path).text,
          /not-implemented.*n4.*older version|n4.*older version.*not-implemented/s,
        );
    same(ask("PUT", "kv/orders/ann/1").status, 204);
    upgrade();
    same(formats(), [1, 1, 1, 1]);
    same(ask("PUT", "kv/orders%3Agrouped/ann/1").status, 204);
    same(ask("GET", `kv/${BUCKET}/ann/1`).text, "{}");
    cluster.pass(3000);
    same(formats(), [6, 6, 6, 6]);
  },
  "a record or a hint raises the format before it is acknowledged"() {
    for (const kind of ["merge", "hint"]) {
      const cluster = new ScriptedCluster(4);
      const [a, b, c, outsider] = cluster.walk("ann/1", BUCKET);
      const { internalKey } = cluster.address("ann/1", BUCKET);
      const hint = { target: c.id, targetIncarnation: a.local.view.incarnationOf(c.id) };
      const message = {
        kind,
        internalKey,
        record: bytesOf(stateOf(1, "v")),
        purpose: "write",
        ...hint,
      };
      const receiver = kind === "merge" ? b : outsider;
      same([receiver.ask(message, a).kind, receiver.store.format], ["stored", 6]);
    }
  },
};
