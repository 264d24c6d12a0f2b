/**
 * Signed requests to one bucket of object storage. All of them are idempotent, so a transient failure is retried for
 * minutes, and a permanent one ends the request at once.
 */
import { AwsV4Signer } from "aws4fetch";
import { utf8Text } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import { formatDurationMs } from "../../base/spellings.ts";
import { note, visible } from "../console/terminal.ts";
import { type S3Failure, failureOfNetwork, failureOfRefusal } from "./s3-failures.ts";
import type { S3Settings } from "./s3-settings.ts";

export const S3_PATIENCE_MS = 300_000;
/** The patience for a service that has never responded, whose address may be wrong, and after a request gave up. */
const SHORT_PATIENCE_MS = 6000;
const PAUSE_MS_MIN = 200;
const PAUSE_MS_MAX = 10_000;
/** A request that is retried for longer than this says so, once for each outage. */
const SILENCE_MS_MAX = 3000;
/** An attempt that takes longer counts as failed. A part of 8 MiB needs a link of 1 Mbit/s for that. */
const ATTEMPT_MS_MAX = 70_000;
const SAID_CHARACTERS_MAX = 300;

const ACTIONS = {
  write: { method: "PUT", permission: "s3:PutObject" },
  read: { method: "GET", permission: "s3:GetObject" },
  list: { method: "GET", permission: "s3:ListBucket" },
  remove: { method: "DELETE", permission: "s3:DeleteObject" },
} as const;

export interface S3Request {
  readonly action: keyof typeof ACTIONS;
  /** Empty for the bucket itself. */
  readonly key: string;
  /** The object or the folder, for messages. */
  readonly shown: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** Returns what is wrong with a successful response, which is then retried like a transient failure. */
  readonly check?: (response: S3Response) => Promise<string | undefined> | string | undefined;
}

export interface S3Response {
  readonly status: number;
  readonly headers: Headers;
  readonly bytes: Uint8Array;
}

export class S3Requests {
  readonly #settings: S3Settings;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #patienceMs = SHORT_PATIENCE_MS;
  #hasGivenUp = false;
  #isOutageTold = false;

  constructor(settings: S3Settings) {
    this.#settings = settings;
  }

  /** A missing object gives the status 404, and a range beyond its end 416. Every other refusal rejects. */
  async send(request: S3Request): Promise<S3Response> {
    const startMs = performance.now();
    for (let attempts = 1; ; attempts++) {
      const outcome = await this.#attempt(request);
      if ("status" in outcome) {
        this.#isOutageTold = false;
        return outcome;
      }
      const forMs = performance.now() - startMs;
      if (outcome.code !== "unavailable") throw errorOf(request, outcome);
      if (forMs >= this.#patienceMs || attempts >= this.#settings.attemptsMax) {
        this.#hasGivenUp = true;
        this.#patienceMs = SHORT_PATIENCE_MS;
        const said = `${attempts} attempts in ${Math.round(forMs / 1000)} s have failed (${outcome.said})`;
        throw errorOf(request, { ...outcome, said });
      }
      if (forMs >= SILENCE_MS_MAX) this.#tellOutage(outcome);
      const longestMs = Math.min(
        PAUSE_MS_MAX,
        this.#patienceMs / 4,
        PAUSE_MS_MIN * 2 ** (attempts - 1),
      );
      await Bun.sleep(longestMs * (0.5 + Math.random() / 2));
    }
  }

  #tellOutage({ said }: S3Failure): void {
    if (this.#isOutageTold || this.#patienceMs < S3_PATIENCE_MS) return;
    this.#isOutageTold = true;
    note(
      `the storage fails (${visible(said)}); retrying for up to ${formatDurationMs(S3_PATIENCE_MS)}`,
    );
  }

  async #attempt(request: S3Request): Promise<S3Response | S3Failure> {
    let response: S3Response;
    try {
      response = await this.#exchange(request);
    } catch (thrown) {
      return failureOfNetwork(thrown, this.#settings.bundleFault);
    }
    if (!this.#hasGivenUp) this.#patienceMs = S3_PATIENCE_MS;
    const { status, headers, bytes } = response;
    if (status < 300) {
      const said = await request.check?.(response);
      return said === undefined
        ? response
        : { code: "unavailable", said, advice: "check the network" };
    }
    const error = Object(documentIn(bytes)?.["Error"]);
    const [name, message] = [error.Code, error.Message].map((text) =>
      typeof text === "string" ? text.slice(0, SAID_CHARACTERS_MAX) : "",
    ) as [string, string];
    // A proxy may replace the document. A listing still fails then, because a wrong address must not look empty.
    const isBare = status === 404 && name === "" && request.action !== "list";
    const isMissing = (name === "NoSuchKey" || isBare) && request.action !== "write";
    if (isMissing || status === 416) return response;
    return failureOfRefusal({ status, name, message, headers }, ACTIONS[request.action].permission);
  }

  async #exchange({ action, key, query = {}, headers = {}, body }: S3Request): Promise<S3Response> {
    const { bucketUrl, region, accessKeyId, secretAccessKey, sessionToken, authorities } =
      this.#settings;
    const { method } = ACTIONS[action];
    const search = Object.entries(query).map(([name, value]) => `${name}=${encoded(value)}`);
    const path = key.split("/").map(encoded).join("/");
    const url = bucketUrl + path + (search.length === 0 ? "" : `?${search.join("&")}`);
    const signed = await new AwsV4Signer({
      ...{ method, url, headers, region, accessKeyId, secretAccessKey },
      ...(sessionToken !== undefined && { sessionToken }),
      service: "s3",
      cache: this.#signingKeys,
    }).sign();
    // The bytes have to be the stored ones, and a redirect must not carry the credentials to another host.
    signed.headers.set("Accept-Encoding", "identity");
    const response = await fetch(url, {
      method,
      headers: signed.headers,
      ...(body !== undefined && { body: body as Uint8Array<ArrayBuffer> }),
      ...(authorities !== undefined && { tls: { ca: authorities } }),
      decompress: false,
      redirect: "manual",
      signal: AbortSignal.timeout(ATTEMPT_MS_MAX),
    });
    return { status: response.status, headers: response.headers, bytes: await response.bytes() };
  }
}

/** Percent-encodes all but the unreserved characters, as the signature does. */
function encoded(text: string): string {
  const hexOf = (sign: string): string => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`;
  return encodeURIComponent(text).replaceAll(/[!'()*]/g, hexOf);
}

/** `undefined` for a body that is no XML, such as the page of a proxy. */
export function documentIn(bytes: Uint8Array): Readonly<Record<string, unknown>> | undefined {
  return attempt(SyntaxError, () => Object(Bun.XML.parse(utf8Text(bytes) ?? "")));
}

function errorOf({ action, shown }: S3Request, { code, said, advice }: S3Failure): HutchError {
  const message = `Cannot ${action} "${shown}": ${said}; ${advice}`;
  return new HutchError(code, message, { retry: "no", data: { place: shown } });
}
