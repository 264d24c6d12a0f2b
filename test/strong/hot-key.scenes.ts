/** Enough clients read one strong key through one node to share reads, while another node leads and writes it. */
import { Prng } from "../../src/base/prng.ts";
import { checkRegister } from "../../src/checkers/linearizable.ts";
import type { RegisterCall } from "../../src/checkers/register.ts";
import { RUNNING_MAX } from "../../src/cluster/keys/request/shared-reads.ts";
import { SimCluster } from "../../src/simulator/cluster.ts";
import type { Scenes } from "../planted/scenes.ts";

const READERS = 2 * RUNNING_MAX;
const CALLS = 12;
const DELAY_MS = 20;

/** What is wrong, "" for nothing. */
export function runHotStrongKey(seed: number): string {
  const cluster = new SimCluster(`hot strong/${seed}`, { nodes: 3 }).form();
  cluster.request(0, "/v1/buckets/s", { method: "PUT", body: `{"strong":true}` });
  const [leader, second, reader] = cluster.ownersOf("s", "key") as [number, number, number];
  // The other two commit writes while their responses to the reader are on the way.
  for (const other of [leader, second])
    cluster.world.network.path(cluster.names[other]!, cluster.names[reader]!).faults = {
      delayMs: DELAY_MS,
    };
  const prng = new Prng(`hot strong/${seed}`);
  const calls: RegisterCall[] = [];
  const client = async (isWriter: boolean): Promise<void> => {
    for (let number = 0; number < CALLS; number++) {
      await cluster.sleep(prng.between(1, isWriter ? 4 * DELAY_MS : DELAY_MS));
      const [startMs, arg] = [cluster.nowMs, `${number}`];
      const sent = isWriter ? { method: "PUT", body: arg } : {};
      const heard = await cluster.send(isWriter ? leader : reader, "/v1/kv/s/key", sent);
      if (typeof heard === "string" || ![200, 204, 404].includes(heard.status))
        throw new Error(`a call has failed: ${JSON.stringify(heard)}`);
      const call = { id: calls.length, startMs, endMs: cluster.nowMs, outcome: "ok" } as const;
      const result = heard.status === 200 ? heard.text : undefined;
      calls.push(isWriter ? { ...call, kind: "write", arg } : { ...call, kind: "read", result });
    }
  };
  const readers = Array.from({ length: READERS }, () => client(false));
  cluster.world.runUntil(Promise.all([client(true), ...readers]));
  return checkRegister(calls, "s/key")[0]?.message ?? "";
}

export const NAMED_SCENES: Scenes = {
  "hot strong key": (seed) => runHotStrongKey(seed),
};
