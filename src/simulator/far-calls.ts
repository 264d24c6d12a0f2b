/**
 * Client ports of several clusters in one world, as the nodes of the others reach them: a real request to the real
 * application of a node, over the simulated way between the two machines.
 */
import { formatAddress } from "../config/setting-kinds.ts";
import type { Outbound, OutboundAnswer } from "../ports/outbound.ts";
import type { SimNode } from "../simulated-world/world.ts";
import type { SimCluster } from "./cluster.ts";

/** Where clients, and linked clusters, reach a node. */
export const originOf = (cluster: SimCluster, index: number): string =>
  `http://${formatAddress(cluster.configs[index]!.listen)}`;

export class FarCalls {
  readonly #clusters: SimCluster[] = [];

  add(cluster: SimCluster): void {
    this.#clusters.push(cluster);
  }

  /** The way out of one machine. */
  outboundOf({ name, clock }: SimNode): Outbound {
    return {
      post: (origin, path, body, timeoutMs) => {
        const late = clock.sleep(timeoutMs).then((): never => {
          throw new Error(`no answer within ${timeoutMs} ms`);
        });
        return Promise.race([this.#post(name, origin, path, body), late]);
      },
    };
  }

  async #post(
    from: string,
    origin: string,
    path: string,
    body: Uint8Array,
  ): Promise<OutboundAnswer> {
    const [cluster, index] = this.#find(origin);
    const to = cluster.machines[index]!.name;
    await passed(cluster, from, to);
    const request = new Request(`http://localhost${path}`, { method: "POST", body: body.slice() });
    const read = async (response: Response): Promise<OutboundAnswer> => ({
      status: response.status,
      body: await response.bytes(),
    });
    const answer = await cluster.ask(index, request, read, 0);
    if (typeof answer === "string") throw new Error(`connection ${answer}`);
    await passed(cluster, to, from);
    return answer;
  }

  #find(origin: string): readonly [SimCluster, number] {
    for (const cluster of this.#clusters)
      for (const index of cluster.machines.keys())
        if (originOf(cluster, index) === origin) return [cluster, index];
    throw new Error(`nobody is at ${origin}`);
  }
}

/** Settles when a message has come from one machine to the other; never where the way is cut. */
function passed({ world }: SimCluster, from: string, to: string): Promise<void> {
  const path = world.network.path(from, to);
  if (path.isBlocked) return new Promise(() => undefined);
  const { scheduler, network } = world;
  const atUs = scheduler.nowUs() + Math.ceil(path.messageDelayUs());
  return new Promise((resolve) => scheduler.at(atUs, network.wire, "far", resolve));
}
