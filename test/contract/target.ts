/**
 * Where the requests of a contract test go: to a node, or in plain HTTP to a sidecar, whose nodes need TLS and a token.
 *
 * Two rules of the sidecar apply. It does not pass on health, metrics and drain, so those requests still go to the
 * node. A request below `/v1/admin` concerns one node, and so names it.
 */
import { type SidecarProcess, startSidecar } from "../harness/sidecar-process.ts";
import type { Credentials } from "../support/node-credentials.ts";

const NOT_PASSED_ON = /^\/(healthz|readyz|metrics|v1\/admin\/drain)(\?|$)/;

let ofLoadingFile: Credentials | undefined;

/** Declares the tests of a file once more, with a sidecar as their target. */
export async function declareThroughSidecar(path: string, credentials: Credentials): Promise<void> {
  ofLoadingFile = credentials;
  try {
    // The query makes it a module of its own, also in a process that runs the file itself.
    await import(`${path}?sidecar`);
  } finally {
    ofLoadingFile = undefined;
  }
}

/** A test file makes its target while it loads. */
export class Target {
  readonly #credentials = ofLoadingFile;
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
    return { args: [...args, ...(this.#credentials?.args ?? [])], tls: this.isSidecar };
  }

  /** @param nodeUrl of `n1` */
  async open(nodeUrl: string): Promise<void> {
    this.#nodeUrl = nodeUrl;
    if (this.#credentials === undefined) return;
    const { caPath, sidecarToken } = this.#credentials;
    const environment = { HUTCH_CA: caPath, HUTCH_TOKEN: sidecarToken };
    this.#sidecar = await startSidecar([nodeUrl], { environment });
  }

  async close(): Promise<void> {
    await this.#sidecar?.[Symbol.asyncDispose]();
  }

  fetch(path: string, init: BunFetchRequestInit = {}): Promise<Response> {
    if (this.#credentials === undefined) return fetch(this.url + path, init);
    const { caPath, callerToken } = this.#credentials;
    const headers = { Authorization: `Bearer ${callerToken}`, ...init.headers };
    if (NOT_PASSED_ON.test(path))
      return fetch(this.#nodeUrl + path, { ...init, headers, tls: { ca: Bun.file(caPath) } });
    const node = path.startsWith("/v1/admin/") ? `${path.includes("?") ? "&" : "?"}node=n1` : "";
    return fetch(this.url + path + node, { ...init, headers });
  }

  /** Adds the token to each request among these bytes. */
  withToken(bytes: string): string {
    if (this.#credentials === undefined) return bytes;
    const header = `Authorization: Bearer ${this.#credentials.callerToken}\r\n`;
    return bytes.replaceAll(/ HTTP\/1\.[01]\r\n/g, (end) => end + header);
  }
}
