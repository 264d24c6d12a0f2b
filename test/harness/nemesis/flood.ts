/** More PUTs than one real node takes, on connections that do not wait for each other. They are not part of the history. */
import { Prng } from "../../../src/base/prng.ts";
import { uniform } from "../../../src/load/key-choice.ts";
import { Load } from "../../../src/load/load-generator.ts";
import { hutchProtocol } from "../../../src/load/protocol.ts";
import type { Tally } from "../../../src/load/tally.ts";
import type { Workload } from "../../../src/load/workload.ts";

const CONNECTIONS = 2000;
const KEYS = 4000;
const VALUE_BYTES = 20;

/** Floods the node until `meanwhile` has ended. */
export async function flood(url: string, meanwhile: () => Promise<void>): Promise<Tally> {
  const { hostname, port } = new URL(url);
  const choose = uniform(new Prng("flood"), KEYS);
  const workload: Workload = {
    next(operation) {
      [operation.kind, operation.key] = ["write", choose()];
      return true;
    },
    inserted: () => undefined,
  };
  const load = new Load({
    targets: [{ hostname, port: Number(port) }],
    protocol: hutchProtocol("flood", VALUE_BYTES),
    workload,
    connections: CONNECTIONS,
  });
  try {
    await load.start();
    await meanwhile();
  } finally {
    await load.stop();
  }
  return load.tally;
}
