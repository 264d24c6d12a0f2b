/**
 * Explains why a node did not respond, and the remedy, to users at a terminal. The runtime's
 * messages are for programmers.
 */
import { socketOf } from "../../client/wire/node-url.ts";

export class NoAnswer extends Error {
  override readonly name = "NoAnswer";
  /** The runtime's error code, which tells whether anything was sent. */
  readonly code: string;
  /** "" selects the general advice for an unresponsive node. */
  readonly advice: string;

  constructor(code: string, reason: string, advice = "") {
    super(reason);
    this.code = code;
    this.advice = advice;
  }
}

/** The request may have been a write that has arrived, so the advice is not to repeat it. */
const READ_LOG = "read the node's log";

/** The runtime's error codes with their meanings, and with specific advice where there is any. */
const REASONS: Readonly<Record<string, readonly [reason: string, advice?: string]>> = {
  ENOTFOUND: ["no machine is known by that name"],
  EAI_AGAIN: ["no machine is known by that name"],
  ENETUNREACH: ["no network leads there"],
  EHOSTUNREACH: ["no network leads there"],
  EPROTO: ["it does not speak https", "--url http://HOST:PORT"],
  CERT_HAS_EXPIRED: ["its certificate has expired", "give the node a new certificate"],
  CERT_NOT_YET_VALID: ["its certificate is not valid yet", "look at the clocks of both machines"],
  ERR_TLS_CERT_ALTNAME_INVALID: [
    "its certificate is for another name",
    "--url with a name that is in the certificate",
  ],
};

const SOCKET_REASONS: typeof REASONS = {
  ENOENT: ["there is no such socket", "start the node with --socket FILE"],
  ECONNREFUSED: ["nothing is listening there", "start the node with --socket FILE"],
  EACCES: [
    "this user may not use the socket",
    "the node's user, or a node with --socket-access group",
  ],
  ENAMETOOLONG: ["the path is too long for a socket", "a shorter path, such as a relative one"],
  ECONNRESET: ["it closed the connection", READ_LOG],
};

/** @param ca the CA file that was given; "" for none */
export function noAnswer(thrown: unknown, url: string, ca: string): unknown {
  const { code } = thrown as { readonly code?: unknown };
  if (typeof code !== "string") return thrown;
  const reasons = socketOf(url) === undefined ? REASONS : SOCKET_REASONS;
  const [reason, advice] = reasons[code] ?? reasonOf(code, new URL(url), ca);
  return reason === "" ? thrown : new NoAnswer(code, reason, advice);
}

/** Returns "" for an error that does not mean an unresponsive node. */
function reasonOf(code: string, { protocol, port }: URL, ca: string): readonly [string, string?] {
  const isPlain = protocol === "http:";
  if (code === "ECONNREFUSED" && port !== "") return [`nothing is listening on port ${port}`];
  if (code === "ECONNREFUSED")
    return [
      `nothing is listening on port ${isPlain ? 80 : 443}`,
      "name the port of the node as well: --url HOST:7001",
    ];
  if (code === "ECONNRESET")
    return [
      "it closed the connection",
      `${READ_LOG}${isPlain ? ", or use --url https://HOST:PORT if it wants https" : ""}`,
    ];
  // The remaining HTTPS errors mean that no trusted CA has signed the certificate.
  if (!/CERT|SIGNATURE/.test(code)) return [""];
  const signer = `"${ca}" has not signed its certificate`;
  return [
    ca === "" ? "this machine does not trust the issuer of its certificate" : signer,
    "--ca FILE or HUTCH_CA, with the certificate that signed the node's",
  ];
}
