/** `hutch health`: is the node up, for a container's health check, which has no other program to ask with. */

import { HutchError, messageOf } from "../../base/errors.ts";
import { shownUrl } from "../../client/wire/node-url.ts";
import { urlsFrom } from "../console/connect.ts";
import { sendAs } from "../console/credentials.ts";
import { print } from "../console/terminal.ts";
import type { Options } from "../console/option-values.ts";

/** A node that takes longer is unhealthy, whatever its response. */
const ANSWER_MS = 2000;

/**
 * Prints one line. Throws `node-unreachable` if no node responds, and `unavailable` if readiness
 * was requested and the node is not ready.
 */
export async function health(options: Options): Promise<void> {
  const isReady = options["ready"] === true;
  const isStopCheck = options["canStop"] === true;
  if (options["node"] !== undefined && !isStopCheck)
    throw new HutchError("usage", "Cannot use --node without --can-stop: pass that node's --url");
  await requireHealth(options, isReady ? "/readyz" : "/healthz");
  if (isStopCheck) return (await import("./can-stop.ts")).canStop(options);
  const storage = await storageOf(options);
  print(`${isReady ? "ready" : "up"}${storage === "ok" ? "" : `; storage is ${storage}`}`);
}

/**
 * The storage state of a healthy node, which may be refusing writes. An unhealthy node needs no
 * such detail.
 */
async function storageOf(options: Options): Promise<string> {
  const [url] = urlsFrom(options);
  try {
    const response = await sendAs(options, ANSWER_MS)(`${url}/readyz?verbose=1`, {});
    const { checks } = (await response.json()) as {
      readonly checks?: { readonly storage?: string };
    };
    return checks?.storage ?? "ok";
  } catch {
    return "ok";
  }
}

/** Throws unless the node responds to `path` with success. */
export async function requireHealth(options: Options, path: "/healthz" | "/readyz"): Promise<void> {
  const [url] = urlsFrom(options);
  const send = sendAs(options, ANSWER_MS);
  let response: Response;
  try {
    response = await send(`${url}${path}`, {});
  } catch (cause) {
    throw new HutchError(
      "node-unreachable",
      `Cannot reach ${shownUrl(url + path)}: ${messageOf(cause)}`,
      {
        cause,
      },
    );
  }
  if (response.ok) return;
  const refusal = `${shownUrl(url!)} responds to ${path} with ${response.status}`;
  throw new HutchError("unavailable", refusal + (await reasonIn(response)));
}

/** The detail of a problem document, after a colon. The response of a proxy has none. */
async function reasonIn(response: Response): Promise<string> {
  const body: unknown = await response.json().catch(() => undefined);
  const detail = body instanceof Object && "detail" in body ? body.detail : undefined;
  return typeof detail === "string" ? `: ${detail.replace(/^Cannot \w+ yet: /, "")}` : "";
}
