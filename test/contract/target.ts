/**
 * Where the requests of a contract test go: to a node, or in plain HTTP to a sidecar, whose nodes need TLS and a token.
 *
 * Two rules of the sidecar apply. It does not pass on health, metrics and drain, so those requests still go to the
 * node. A request below `/v1/admin` concerns one node, and so names it.
 */
import { readdirSync } from "node:fs";
import { type SidecarProcess, startSidecar } from "../harness/sidecar-process.ts";
import { Http2Client } from "../support/http2-client.ts";
import type { Credentials } from "../support/node-credentials.ts";

const NOT_PASSED_ON = /^\/(healthz|readyz|metrics|v1\/admin\/drain)(\?|$)/;

/** The first two run the others again, and the third tests what hutch's own clients send. */
const OTHER_FILES = ["sidecar.test.ts", "http2.test.ts", "own-clients.test.ts"];
export const CONTRACT_FILES: readonly string[] = readdirSync(import.meta.dir)
  .filter((name) => name.endsWith(".test.ts") && !OTHER_FILES.includes(name))
  .sort();

interface Way {
  /** With them, the target is a sidecar. */
  readonly credentials?: Credentials;
  readonly isHttp2?: boolean;
  /** A file then leaves dear work that does not depend on the target to its own run. */
  readonly isSlice?: boolean;
}

let ofLoadingFile: Way = {};

/** Declares the tests of a file once more, with another target. */
export async function declareAgain(name: string, way: Way): Promise<void> {
  ofLoadingFile = way;
  try {
    // The query makes it a module of its own, also in a process that runs the file itself.
    await import(`${import.meta.dir}/${name}?${Object.keys(way).join("&")}`);
  } finally {
    ofLoadingFile = {};
  }
}

/** A test file asks while it loads. */
export const isSlice = (): boolean => ofLoadingFile.isSlice === true;

/** A test file makes its target while it loads. */
export class Target {
  readonly #credentials = ofLoadingFile.credentials;
  readonly #protocolArgs = ofLoadingFile.isHttp2 ? ["--http2"] : [];
  #http2: Http2Client | undefined;
  #nodeUrl = "";
  #sidecar: SidecarProcess | undefined;

  get isSidecar(): boolean {
    return this.#credentials !== undefined;
  }

  get url(): string {
    return this.#sidecar?.url ?? this.#nodeUrl;
  }

  /** The options with which the nodes start. */
  nodeOptions(args: readonly string[] = []): { args: string[]; tls: boolean } {
    return {
      args: [...args, ...(this.#credentials?.args ?? this.#protocolArgs)],
      tls: this.isSidecar,
    };
  }

  /** @param nodeUrl of `n1` */
  async open(nodeUrl: string): Promise<void> {
    this.#nodeUrl = nodeUrl;
    if (this.#credentials === undefined) return;
    const { caPath, sidecarToken } = this.#credentials;
    const environment = { HUTCH_CA: caPath, HUTCH_TOKEN: sidecarToken };
    this.#sidecar = await startSidecar([nodeUrl], { environment, args: this.#protocolArgs });
  }

  async close(): Promise<void> {
    this.#http2?.[Symbol.dispose]();
    await this.#sidecar?.[Symbol.asyncDispose]();
  }

  fetch(path: string, init: BunFetchRequestInit = {}): Promise<Response> {
    if (this.#credentials === undefined) return this.#send(path, init);
    const { caPath, callerToken } = this.#credentials;
    const headers = { Authorization: `Bearer ${callerToken}`, ...init.headers };
    if (NOT_PASSED_ON.test(path))
      return fetch(this.#nodeUrl + path, { ...init, headers, tls: { ca: Bun.file(caPath) } });
    const node = path.startsWith("/v1/admin/") ? `${path.includes("?") ? "&" : "?"}node=n1` : "";
    return this.#send(path + node, { ...init, headers });
  }

  #send(path: string, init: BunFetchRequestInit): Promise<Response> {
    if (this.#protocolArgs.length === 0) return fetch(this.url + path, init);
    // The server closes a connection that has been idle for some seconds.
    if (this.#http2 === undefined || this.#http2.session.closed || this.#http2.session.destroyed)
      this.#http2 = new Http2Client(this.url);
    return this.#http2.fetch(path, init);
  }

  /** Adds the token to each request among these bytes. */
  withToken(bytes: string): string {
    if (this.#credentials === undefined) return bytes;
    const header = `Authorization: Bearer ${this.#credentials.callerToken}\r\n`;
    return bytes.replaceAll(/ HTTP\/1\.[01]\r\n/g, (end) => end + header);
  }
}
