/** A `HutchClient` that calls simulated nodes in virtual time. */
import { Prng } from "../../src/base/prng.ts";
import { HutchClient } from "../../src/client/index.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";
import { simulatedPlatform } from "./client-platform.ts";

/** A client with the addresses of these nodes. */
export function clientBeside(cluster: SimCluster, ...nodes: readonly number[]): HutchClient {
  const prng = new Prng(`client/${nodes}`);
  const send = async (url: string, init: RequestInit): Promise<Response> => {
    const { hostname, pathname, search } = new URL(url);
    const heard = await cluster.send(cluster.names.indexOf(hostname), pathname + search, init);
    if (typeof heard === "string") throw new Error(heard);
    const { status, headers, text } = heard;
    return new Response(status === 204 ? null : text, { status, headers });
  };
  const newIdempotencyKey = (): string => prng.bytes(16).toHex();
  const platform = { ...simulatedPlatform(cluster, prng, send), newIdempotencyKey };
  const urls = nodes.map((node) => `http://${cluster.names[node]}`);
  return new HutchClient({ urls, routing: "any", platform });
}
