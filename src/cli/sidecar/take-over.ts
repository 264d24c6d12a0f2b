/**
 * The checks of `--share-port`. The kernel gives a share of the new connections to any process that listens, so a
 * sidecar joins a running one only when it can serve them.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import { probe } from "../../client/transport/probe.ts";
import { SIDECAR_NAME } from "../../sidecar/answers.ts";
import type { SidecarPlatform } from "../../sidecar/nodes.ts";
import type { Sidecar } from "../../sidecar/sidecar.ts";

/**
 * Resolves if nothing responds at `url`, or a sidecar does and this one reaches a node.
 *
 * @throws HutchError `port-in-use`, `unavailable`
 */
export async function checkTakeOver(
  sidecar: Sidecar,
  platform: SidecarPlatform,
  url: string,
): Promise<void> {
  const holder = await probe(platform, `${url}/healthz`);
  if (holder === undefined) return;
  // The nodes of `--cores` share their port too.
  if (holder.headers.get("X-Node") !== SIDECAR_NAME)
    throw new HutchError(
      "port-in-use",
      `Cannot share ${url}: the process that listens there is no sidecar; choose another --listen`,
    );
  try {
    await sidecar.reachNode();
  } catch (cause) {
    throw new HutchError(
      "unavailable",
      `Cannot take over from the sidecar at ${url}, so leave that one running: ${messageOf(cause)}`,
      { cause },
    );
  }
}
