/** The dashboard's client for the nodes. It sends the session's token, and an HTTP 401 ends the session. */
import { Client } from "../client/client.ts";
import { RequestError } from "../client/values/errors.ts";
import type { TokenHolder } from "../http/api/live-api.ts";
import { session } from "./session/session.ts";

/** Bypasses the browser's cache, which may hold a response of an older node. */
function sendWith(token: string, path: string, init: RequestInit): Promise<Response> {
  const headers = new Headers(init.headers);
  if (token !== "") headers.set("Authorization", `Bearer ${token}`);
  return fetch(path, { ...init, headers, credentials: "omit", cache: "no-store" });
}

async function send(path: string, init: RequestInit): Promise<Response> {
  const { token } = session;
  const response = await sendWith(token, path, init);
  if (response.status === 401) session.refused(token);
  return response;
}

/** The client for the node that served the page. */
export const client = new Client({ urls: [""], send });

/**
 * Asks the node whose token this is.
 *
 * @throws Error if the dashboard cannot use the token
 */
export async function holderOf(token: string): Promise<TokenHolder> {
  if (!/^[!-~]+$/.test(token))
    throw new Error(
      "That is not a token: it has a space, a curly quote or another character that no token has.",
    );
  const asker = new Client({ urls: [""], send: (path, init) => sendWith(token, path, init) });
  try {
    // The route's own type.
    return (await asker.json("/v1/token")) as TokenHolder;
  } catch (thrown) {
    const status = isProblem(thrown) ? thrown.status : 0;
    if (status === 401) throw new Error("The node does not know that token, or it has expired.");
    if (status === 403)
      throw new Error('That token lacks the role "read", which the dashboard needs.');
    throw thrown;
  }
}

/** The routes' own types; the node that serves the page serves them. */
export const getJson = <T>(path: string, signal?: AbortSignal): Promise<T> =>
  client.json(path, signal) as Promise<T>;

/** The server of the page may be a sidecar or a proxy, so a node may not be at fault. */
export const NO_ANSWER = "The server does not respond";

/** Whether a node has refused or failed the request. */
export function isProblem(thrown: unknown): thrown is RequestError {
  return thrown instanceof RequestError && thrown.status >= 400;
}

/** For a write: whether it may have been applied although it has failed. */
export function isUncertain(thrown: unknown): boolean {
  if (!(thrown instanceof RequestError)) return false;
  const { retry, code } = thrown;
  return (
    retry === "safe-with-idempotency-key" || code === "write-indeterminate" || code === "internal"
  );
}

/** The message for a write that may have been applied. */
export function uncertainWords(
  thrown: unknown,
  advice = "Check the page before you repeat it.",
): string {
  return `${wordsOf(thrown)}. The outcome is unknown: the change may have been applied. ${advice}`;
}

/** The message to show for anything that was thrown. */
export function wordsOf(thrown: unknown): string {
  // The client itself refuses a request that it cannot send, and names the field.
  if (thrown instanceof RequestError && thrown.status === 0 && thrown.code !== "bad-request")
    return NO_ANSWER;
  if (isProblem(thrown) && thrown.status === 401) return "You are not signed in";
  return thrown instanceof Error ? thrown.message : String(thrown);
}
