/**
 * Somebody watches while a node is killed and comes back: what he is told twice. He hears another node, or the one that
 * dies, and then goes on elsewhere with his last id.
 */
import { SimCluster } from "../../../src/simulator/cluster.ts";
import { listen } from "../../support/listen.ts";

const NODES = 4;
const VICTIM = 1;
/** More than a watch remembers word by word. */
const WRITES = 1500;
const BURST = 100;
const BURST_MS = 100;
const LINES = { headers: { Accept: "application/x-ndjson" } };

export interface Repeats {
  readonly told: number;
  readonly repeated: number;
}

export function runRepeats(heard: "another" | "the one that dies"): Repeats {
  const cluster = new SimCluster("repeats", { nodes: NODES }).form();
  const told = new Set<string>();
  let events = 0;
  let marker = "";
  const watch = async (node: number): Promise<void> => {
    const path = `/v1/watch/b?since=${encodeURIComponent(marker)}`;
    for await (const text of listen(cluster, node, path, LINES))
      for (const line of text.trim().split("\n")) {
        const { key, etag, id } = JSON.parse(line) as Record<string, string>;
        marker = id ?? marker;
        if (key === undefined) continue;
        told.add(`${key} ${etag}`);
        events++;
      }
  };
  const write = (name: string): void => {
    for (let count = 0; count < WRITES; count++) {
      const path = `/v1/kv/b/${name}${count}`;
      void cluster.send(0, path, { method: "PUT", body: "x" });
      if (count % BURST === BURST - 1) cluster.world.run(BURST_MS);
    }
  };
  void watch(heard === "another" ? 0 : VICTIM).then(() => watch(0));
  cluster.world.run(2000);
  write("before");
  cluster.world.run(10_000);
  cluster.crash(VICTIM);
  write("meanwhile");
  cluster.world.run(5000);
  cluster.restart(VICTIM);
  cluster.world.run(15_000);
  return { told: told.size, repeated: events - told.size };
}
