/** A proxy in front of a real S3 server, for the faults that the server cannot produce. */
import { AwsClient } from "aws4fetch";
import type { TLSOptions } from "bun";

export interface Passing {
  readonly method: string;
  readonly path: string;
  readonly headers: Headers;
  body: Uint8Array<ArrayBuffer>;
  /** The server gets the body without its checksum, under a new signature. */
  isUnchecked?: boolean;
}

/** Changes the request, or responds in the server's place. */
export type Fault = (request: Passing) => Response | void;

/** An error as the reference of S3 describes it. */
export function refusal(status: number, code: string, message = code, headers = {}): Response {
  const document = `<?xml version="1.0" encoding="UTF-8"?>\n<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return new Response(document, {
    status,
    headers: { "Content-Type": "application/xml", ...headers },
  });
}

export class S3Proxy implements AsyncDisposable {
  fault: Fault = () => undefined;
  /** The method and the path of every request. */
  readonly seen: string[] = [];
  readonly environment: Readonly<Record<string, string>>;
  readonly #server: Bun.Server<undefined>;

  constructor(environment: Readonly<Record<string, string>>, tls?: TLSOptions) {
    const target = environment["AWS_ENDPOINT_URL"]!;
    const fetch = (request: Request): Promise<Response> => this.#pass(request, target);
    this.#server = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch, ...(tls && { tls }) });
    const endpoint = this.#server.url.origin;
    this.environment = {
      ...environment,
      AWS_ENDPOINT_URL: endpoint,
      AWS_ENDPOINT_URL_S3: endpoint,
    };
  }

  /** The header `Host` stays, because the signature covers it. */
  async #pass(request: Request, target: string): Promise<Response> {
    const { method, url } = request;
    const path = url.slice(new URL(url).origin.length);
    const passing: Passing = {
      method,
      path,
      headers: new Headers(request.headers),
      body: await request.bytes(),
    };
    this.seen.push(`${method} ${path}`);
    const own = this.fault(passing);
    if (own !== undefined) return own;
    if (passing.isUnchecked === true) {
      const { AWS_ACCESS_KEY_ID: accessKeyId = "", AWS_SECRET_ACCESS_KEY: secretAccessKey = "" } =
        this.environment;
      const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3" });
      return client.fetch(target + path, { method, body: passing.body });
    }
    const body = method === "PUT" ? passing.body : null;
    return fetch(target + path, { method, headers: passing.headers, body, decompress: false });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.stop(true);
  }
}
