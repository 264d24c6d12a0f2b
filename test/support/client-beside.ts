/** A `HutchClient` that calls simulated nodes in virtual time. */
import { Prng } from "../../src/base/prng.ts";
import { HutchClient } from "../../src/client/index.ts";
import type { SimCluster } from "../../src/simulator/cluster.ts";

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
  const alarm = (ms: number, ring: () => void): (() => void) => {
    let isWanted = true;
    cluster.after(ms, () => isWanted && ring());
    return () => void (isWanted = false);
  };
  const platform = {
    send,
    alarm,
    nowMs: () => cluster.nowMs,
    wallMs: () => cluster.nowMs,
    newIdempotencyKey: () => prng.bytes(16).toHex(),
    random: () => prng.below(1000) / 1000,
  };
  const urls = nodes.map((node) => `http://${cluster.names[node]}`);
  return new HutchClient({ urls, routing: "any", platform });
}
