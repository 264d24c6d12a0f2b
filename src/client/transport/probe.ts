/** Requests in the background that find out whether a node responds, and how well. */

import { clusterTagIn } from "../../base/cluster-tag.ts";
import { TROUBLE_HEADER } from "../../base/node-trouble.ts";
import { inTime } from "./call-clock.ts";
import type { NodePool, PoolNode } from "./node-pool.ts";
import type { Platform } from "../platform/platform.ts";

export const PROBE_MS: number = 2000;

/** Returns `undefined` if there is no response in time. It never rejects. */
export function probe(platform: Platform, url: string): Promise<Response | undefined> {
  const controller = new AbortController();
  const ask = async (): Promise<Response> => {
    const response = await platform.send(url, { signal: controller.signal, redirect: "manual" });
    await response.arrayBuffer();
    return response;
  };
  return inTime(platform, ask(), PROBE_MS).catch(() => void controller.abort());
}

/** A gateway may refuse the path, so only a 5xx status counts against the node. */
export async function probeHealth(
  platform: Platform,
  pool: NodePool,
  node: PoolNode,
): Promise<void> {
  const { url, health, path } = node;
  const { heardMs } = health;
  const startMs = platform.nowMs();
  const response = await probe(platform, `${url}/readyz`);
  const nowMs = platform.nowMs();
  pool.probed(node, clusterTagIn(response));
  if (response && response.status < 500) {
    health.responded(nowMs);
    path.probed(nowMs - startMs, response.headers.get(TROUBLE_HEADER), nowMs);
  } else if (health.heardMs === heardMs) health.failed(nowMs);
}
