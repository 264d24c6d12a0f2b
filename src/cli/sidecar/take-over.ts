/**
 * How a sidecar comes and goes with `--share-port`. The kernel gives a share of the new connections to any process that
 * listens, so a sidecar joins a running one only when it can serve them.
 */
import { HutchError, messageOf } from "../../base/errors.ts";
import type { FetchApp, RequestTimeouts } from "../../bun/socket/http-server.ts";
import { probe } from "../../client/transport/probe.ts";
import { SIDECAR_NAME } from "../../sidecar/answers.ts";
import type { SidecarPlatform } from "../../sidecar/nodes.ts";
import type { Sidecar } from "../../sidecar/sidecar.ts";

/** A connection that is used within this time has moved to the other sidecar when this one closes the port. */
const DRAIN_MS = 2000;

/** A server that closes an idle connection loses a request that is on its way, so callers are asked to close theirs. */
export class DrainingApp implements FetchApp {
  readonly #sidecar: Sidecar;
  #isDraining = false;

  constructor(sidecar: Sidecar) {
    this.#sidecar = sidecar;
  }

  fetch(request: Request, server: RequestTimeouts): Response | Promise<Response> {
    const answer = this.#sidecar.answer(request, server);
    return this.#isDraining ? asLast(answer) : answer;
  }

  /** Serves as before, but makes each response the last of its connection. */
  drain(timeMsMax: number): Promise<void> {
    this.#isDraining = true;
    return Bun.sleep(Math.min(DRAIN_MS, timeMsMax));
  }
}

async function asLast(answer: Response | Promise<Response>): Promise<Response> {
  const response = await answer;
  response.headers.set("Connection", "close");
  return response;
}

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
