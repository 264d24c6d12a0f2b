/** Many clients read one key through one node, while another node takes one write of it after the other: nobody may be shown less than was acknowledged when he asked. */
import { messageOf } from "../../../src/base/errors.ts";
import { Prng } from "../../../src/base/prng.ts";
import { SimCluster } from "../../../src/simulator/cluster.ts";
import type { Scenes } from "../../planted/scenes.ts";

const READERS = 24;
const WRITES = 300;

/** What is wrong, "" for nothing. */
export function runHotKey(seed: number): string {
  const cluster = new SimCluster(`hot/${seed}`, { nodes: 3 }).form();
  // One that another node than the readers' takes writes of.
  const key = ["a", "b", "c", "d", "e", "f"].find((name) => cluster.ownersOf("b", name)[0] !== 0);
  const path = `/v1/kv/b/${key}`;
  // What the others say is on its way for long: meanwhile they acknowledge writes.
  for (const other of ["n2", "n3"])
    cluster.world.network.path(other, "n1").faults = { delayMs: 20 };
  const prng = new Prng(`hot/${seed}`);
  let acknowledged = 0;
  let isOver = false;
  let wrong = "";
  const write = async (): Promise<void> => {
    for (let value = 1; value <= WRITES && wrong === ""; value++) {
      const heard = await cluster.send(1, path, { method: "PUT", body: `${value}` });
      if (typeof heard !== "string" && heard.status === 204) acknowledged = value;
    }
    isOver = true;
  };
  const read = async (): Promise<void> => {
    while (!isOver && wrong === "") {
      // Else all would begin together, with every answer.
      await cluster.sleep(prng.between(0, 20));
      const least = acknowledged;
      const heard = await cluster.send(0, path);
      if (typeof heard === "string" || Number(heard.text) >= least || least === 0) continue;
      wrong = `read ${heard.status} ${heard.text} after ${least} was acknowledged`;
    }
  };
  for (const client of [write(), ...Array.from({ length: READERS }, read)])
    client.catch((thrown: unknown) => (wrong ||= messageOf(thrown)));
  while (!isOver && wrong === "") cluster.world.run(100);
  return acknowledged === WRITES || wrong !== "" ? wrong : `${acknowledged} writes were taken`;
}

export const NAMED_SCENES: Scenes = {
  "hot key": (seed) => runHotKey(seed),
};
