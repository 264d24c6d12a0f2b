/**
 * The dashboard's client for the nodes. The token is kept in memory only: it is gone with the page,
 * and no other page can send it (a cookie would be sent by any). A 401 asks the user for a token
 * (`onTokenWanted`) and tries again with it.
 */
import { Client } from "../client/client.ts";
import { RequestError } from "../client/values/errors.ts";

let token = "";
/** Prompts the user; `undefined` if they decline. */
let askForToken: (reason: string) => Promise<string | undefined> = async () => undefined;
let asking: Promise<boolean> | undefined;
/** A user who has declined is prompted again only on request. */
let hasDeclined = false;

export function onTokenWanted(ask: (reason: string) => Promise<string | undefined>): void {
  askForToken = ask;
}

/** Whether the cluster requires a token: one was given, or the prompt was declined. */
export const wantsToken = (): boolean => token !== "" || hasDeclined;

/** Prompts for a token to replace the current one. */
export function signIn(): Promise<boolean> {
  hasDeclined = false;
  return gotToken("The new token replaces the current one.");
}

export function mayAskAgain(): void {
  hasDeclined = false;
}

/** All requests in flight wait for the same prompt. */
function gotToken(reason: string): Promise<boolean> {
  if (hasDeclined) return Promise.resolve(false);
  asking ??= askForToken(reason)
    .then((given) => {
      token = given ?? token;
      hasDeclined = given === undefined;
      return given !== undefined;
    })
    .finally(() => (asking = undefined));
  return asking;
}

/** Bypasses the browser's cache, which may hold a response of an older node. */
async function send(path: string, init: RequestInit): Promise<Response> {
  const sent = token;
  const headers = new Headers(init.headers);
  if (token !== "") headers.set("Authorization", `Bearer ${token}`);
  const response = await fetch(path, { ...init, headers, credentials: "omit", cache: "no-store" });
  if (response.status !== 401) return response;
  const reason =
    sent === "" ? "This cluster requires a token." : "The node does not know that token.";
  return sent !== token || (await gotToken(reason)) ? send(path, init) : response;
}

/** The client for the node that served the page. */
export const client = new Client({ urls: [""], send });

/** The routes' own types; the node that serves the page serves them. */
export const getJson = <T>(path: string, signal?: AbortSignal): Promise<T> =>
  client.json(path, signal) as Promise<T>;

export const NO_ANSWER = "The node does not respond";

/** Whether a node has refused or failed the request. */
export function isProblem(thrown: unknown): thrown is RequestError {
  return thrown instanceof RequestError && thrown.status >= 400;
}

/** The message to show for anything that was thrown. */
export function wordsOf(thrown: unknown): string {
  if (thrown instanceof RequestError && thrown.status === 0) return NO_ANSWER;
  if (isProblem(thrown) && thrown.status === 401) return "You are not signed in";
  return thrown instanceof Error ? thrown.message : String(thrown);
}
