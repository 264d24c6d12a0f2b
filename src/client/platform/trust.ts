/**
 * The certificate authorities that a client trusts on Node and Bun.
 *
 *   the option `ca`    these authorities only
 *   `HUTCH_CA`         the authorities of that file, in addition to the runtime's
 *
 * A file is read again after a failed verification, so that a running application follows a
 * renewal of the authority with its next attempt.
 */

import { messageOf } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import { certificateRemedy, codeOf } from "./certificate-errors.ts";
import { RequestError } from "../values/errors.ts";
import { nodeSend } from "./node-send.ts";
import { IDLE_MS, type Runtime, runtimeOf } from "./runtime.ts";
import { webPlatform } from "./web-platform.ts";
import type { Send } from "../wire/wire.ts";

const PEM = "-----BEGIN CERTIFICATE-----";

interface Authorities {
  readonly pem: string;
  /** Why their file could not be used; "" if it could. */
  readonly fault: string;
}

/**
 * Returns `undefined` where the global `fetch` will do.
 *
 * @throws RequestError `bad-config` if `ca` cannot be used
 */
export function trustingSend(ca: string | Uint8Array | undefined): Send | undefined {
  const runtime = runtimeOf();
  if (ca === undefined) {
    const path = runtime?.env["HUTCH_CA"];
    if (runtime === undefined || !path) return undefined;
    const read = (): Authorities => withDefaults(runtime, readAuthorities(runtime, path));
    const trusting = following(runtime, read);
    return runtime.versions.bun === undefined ? preferringFetch(trusting) : trusting;
  }
  if (runtime === undefined) throw badCa("it needs Bun, or Node 20.16 or later");
  const text = typeof ca === "string" ? ca : new TextDecoder().decode(ca);
  if (text.includes(PEM)) return following(runtime, () => ({ pem: text, fault: "" }));
  // The text is not shown, because it may be a private key.
  if (text.includes("\n")) throw badCa("want certificates as PEM, or the path of such a file");
  const { fault } = readAuthorities(runtime, text);
  if (fault !== "") throw badCa(fault);
  return following(runtime, () => readAuthorities(runtime, text));
}

export function badCa(reason: string): RequestError {
  return new RequestError("bad-config", `Cannot use the option ca: ${reason}`);
}

function readAuthorities(runtime: Runtime, path: string): Authorities {
  try {
    const file = atHome(path, runtime.env["HOME"] ?? "~");
    const pem = runtime.getBuiltinModule("node:fs").readFileSync(file, "utf8");
    return pem.includes(PEM) ? { pem, fault: "" } : { pem: "", fault: `"${path}" is not PEM` };
  } catch (thrown) {
    return { pem: "", fault: messageOf(thrown) };
  }
}

/** An unusable file is reported when a verification fails: the runtime's authorities may suffice. */
function withDefaults(runtime: Runtime, { pem, fault }: Authorities): Authorities {
  const tls = runtime.getBuiltinModule("node:tls");
  // Node has `getCACertificates` from 22.15.
  const defaults = tls.getCACertificates?.() ?? [
    ...tls.rootCertificates,
    readAuthorities(runtime, runtime.env["NODE_EXTRA_CA_CERTS"] ?? "").pem,
  ];
  return { pem: [pem, ...defaults].join("\n"), fault };
}

/** Sends with the authorities that `read` last returned without a fault. */
function following(runtime: Runtime, read: () => Authorities): Send {
  let ca = read().pem;
  let send = sendWith(runtime, ca);
  return async (url, request) => {
    try {
      return await send(url, request);
    } catch (thrown) {
      if (certificateRemedy(thrown) === "") throw thrown;
      const { pem, fault } = read();
      if (fault !== "") {
        const error = new Error(`${messageOf(thrown)}; no authority was read: ${fault}`);
        throw Object.assign(error, { code: codeOf(thrown) });
      }
      if (pem !== ca) [ca, send] = [pem, sendWith(runtime, pem)];
      throw thrown;
    }
  };
}

/**
 * Keeps Node's global `fetch`, which a program may have given a proxy or a mock, until a verification
 * fails. Nothing has been sent by then, so the request is repeated. A stream cannot be, and takes that
 * `fetch` only once it has worked.
 */
function preferringFetch(trusting: Send): Send {
  let state: "untried" | "works" | "fails" = "untried";
  return async (url, request) => {
    const isStream = request.body instanceof ReadableStream;
    if (state === "fails" || (isStream && state === "untried")) return trusting(url, request);
    try {
      const response = await webPlatform.send(url, request);
      if (state === "untried") state = "works";
      return response;
    } catch (thrown) {
      if (certificateRemedy(thrown) === "") throw thrown;
      state = "fails";
      if (isStream) throw thrown;
      return trusting(url, request);
    }
  };
}

function sendWith(runtime: Runtime, ca: string): Send {
  if (runtime.versions.bun !== undefined)
    return (url, request) => webPlatform.send(url, { ...request, tls: { ca } } as RequestInit);
  const secureContext = runtime.getBuiltinModule("node:tls").createSecureContext({ ca });
  const { Agent } = runtime.getBuiltinModule("node:https");
  const send = nodeSend(runtime, new Agent({ secureContext, keepAlive: true, timeout: IDLE_MS }));
  return (url, request) => (url.startsWith("https:") ? send : webPlatform.send)(url, request);
}
