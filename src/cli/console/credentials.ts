/**
 * The credentials of commands: a token from a file or `HUTCH_TOKEN`, and CA certificates from
 * `--ca`.
 *
 * A token on the command line works but causes a warning: every process of the machine can read it
 * there, and the shell keeps it. So does one that leaves the machine unencrypted: it can be read in
 * transit.
 */
import { HutchError } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import { pastProxy, travelsReadable } from "../../base/machine/this-machine.ts";
import type { Send } from "../../client/client.ts";
import { socketOf } from "../../client/wire/node-url.ts";
import { homeFolder } from "../../bun/home-folder.ts";
import { readSecretFile } from "./key-file.ts";
import { noAnswer } from "./no-answer.ts";
import { readCertificates } from "./pem-file.ts";
import { note } from "./terminal.ts";
import { ownVariable } from "./setting-options.ts";
import type { Options } from "./option-values.ts";

/**
 * `fetch` with the credentials of a command.
 * @param timeoutMs a response that is incomplete by then counts as a failure; 0 means no limit
 */
export function sendAs(options: Options, timeoutMs = 0): Send {
  return explained(senderOf(options, tokenFrom(options), timeoutMs), options);
}

/** As `sendAs`, for an address that may be a stranger's. */
export function sendWithoutToken(options: Options, timeoutMs: number): Send {
  return explained(senderOf(options, "", timeoutMs), options);
}

function explained(send: Send, options: Options): Send {
  return async (url, request) => {
    try {
      return await send(url, request);
    } catch (thrown) {
      throw noAnswer(thrown, url, authoritiesFile(options));
    }
  };
}

function senderOf(options: Options, token: string, timeoutMs: number): Send {
  const ca = authoritiesFrom(options);
  if (token === "" && ca === "" && timeoutMs === 0) return fetchDirectly;
  return (url, request) => {
    if (token !== "") warnOfReadable(url);
    const headers = new Headers(request.headers);
    if (token !== "") headers.set("Authorization", `Bearer ${token}`);
    const signals = [request.signal, timeoutMs === 0 ? undefined : AbortSignal.timeout(timeoutMs)];
    const given = signals.filter((signal) => signal !== undefined && signal !== null);
    return fetchDirectly(url, {
      ...request,
      headers,
      // A token must go only to the named node, never to the target of a redirect.
      redirect: "error",
      ...(given.length === 0 ? {} : { signal: AbortSignal.any(given) }),
      ...(ca === "" ? {} : { tls: { ca } }),
    });
  };
}

/** Reaches Unix sockets, and the addresses of this machine without a proxy. */
function fetchDirectly(url: string, request: BunFetchRequestInit): Promise<Response> {
  const socket = socketOf(url);
  if (socket === undefined) return fetch(url, { ...request, ...pastProxy(url) });
  const local = `http://localhost${socket.target}`;
  return fetch(local, { ...request, ...pastProxy(local), unix: socket.path });
}

let hasWarned = false;

/** Warns once, regardless of the number of nodes and requests. */
function warnOfReadable(url: string): void {
  if (hasWarned || !travelsReadable(url)) return;
  hasWarned = true;
  note("hutch: the token can be read on its way; use an https:// address");
}

/**
 * "" for none.
 * @throws HutchError `bad-config` for a malformed token; the message omits it, as it may be a
 * mistyped secret
 */
export function tokenFrom(options: Options): string {
  const token = givenToken(options).trim();
  if (/^[!-~]*$/.test(token)) return token;
  throw new HutchError("bad-config", "Cannot use the token: want one word of printable characters");
}

function givenToken({ token, tokenFile }: Options): string {
  if (typeof token === "string") {
    note(
      "hutch: a token on the command line can be read by others; use --token-file or HUTCH_TOKEN",
    );
    return token;
  }
  if (typeof tokenFile === "string") return readSecretFile(tokenFile);
  return ownVariable("HUTCH_TOKEN");
}

/** Certificates as PEM, "" for those of the system. */
export function authoritiesFrom(options: Options): string {
  const path = authoritiesFile(options);
  return path === "" ? "" : readCertificates(path);
}

export function authoritiesFile({ ca }: Options): string {
  return typeof ca === "string" ? ca : atHome(ownVariable("HUTCH_CA"), homeFolder());
}
