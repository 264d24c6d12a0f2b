/**
 * Signed requests to one bucket of object storage. All of them are idempotent, so a transient failure is retried for
 * minutes, and a permanent one ends the request at once.
 */
import { AwsV4Signer } from "aws4fetch";
import { HutchError } from "../../base/errors.ts";
import { formatDurationMs } from "../../base/text/spellings.ts";
import { visible } from "../../base/text/visible.ts";
import { observer } from "../observer/observer.ts";
import type { Credentials } from "./s3-credential-source.ts";
import { S3Credentials } from "./s3-credentials.ts";
import { type S3Response, refusalIn } from "./s3-documents.ts";
import {
  type S3Failure,
  type S3Refusal,
  failureOfNetwork,
  failureOfRefusal,
} from "./s3-failures.ts";
import type { S3Settings } from "./s3-settings.ts";
import { shownEndpoint } from "./s3-variables.ts";

export const S3_PATIENCE_MS = 300_000;
/** The patience for a service that has never responded, whose address may be wrong, and after a request gave up. */
const SHORT_PATIENCE_MS = 6000;
const PAUSE_MS_MIN = 200;
const PAUSE_MS_MAX = 10_000;
/** A request that is retried for longer than this says so, once for each outage. */
const SILENCE_MS_MAX = 3000;
/**
 * An upload looks idle while it drains from the buffers of the kernel or a proxy, which can hold all of it. It gets
 * the time for that at this rate, which adds 168 s for a part of 8 MiB.
 */
const DRAIN_BYTES_PER_MS_MIN = 50;
/** A request gets new credentials this often if the storage refuses them as expired. */
const RENEWALS_MAX = 2;

const ACTIONS = {
  write: { method: "PUT", permission: "s3:PutObject" },
  // Without the second permission, S3 refuses the read of a missing object instead of reporting it as missing.
  read: { method: "GET", permission: "s3:GetObject and s3:ListBucket" },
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
  /** Returns what is wrong with a successful response. */
  readonly check?: (response: S3Response) => Promise<S3Failure | undefined> | S3Failure | undefined;
}

export class S3Requests {
  readonly #settings: S3Settings;
  readonly #credentials: S3Credentials;
  /** Holds the keys of `#signer` only, one for each day. */
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  #signer: Credentials | undefined;
  #patienceMs = SHORT_PATIENCE_MS;
  #hasGivenUp = false;
  #isOutageTold = false;

  constructor(settings: S3Settings) {
    this.#settings = settings;
    this.#credentials = new S3Credentials(settings);
  }

  /** A missing object gives the status 404, and a range beyond its end 416. Every other refusal rejects. */
  async send(request: S3Request): Promise<S3Response> {
    let startMs = performance.now();
    let renewals = 0;
    for (let attempts = 1; ; attempts++) {
      const outcome = await this.#attempt(request);
      if ("status" in outcome) {
        this.#isOutageTold = false;
        // A service outlives an outage, and needs its patience for the next one.
        if (request.action === "write") {
          this.#hasGivenUp = false;
          this.#patienceMs = S3_PATIENCE_MS;
        }
        return outcome;
      }
      if (outcome.isExpired && renewals++ < RENEWALS_MAX && this.#credentials.discard()) continue;
      // A slow transfer must not use up the time for its own retries.
      if (attempts === 1 && this.#patienceMs === S3_PATIENCE_MS) startMs = performance.now();
      const forMs = performance.now() - startMs;
      if (outcome.code !== "unavailable") throw this.#errorOf(request, outcome);
      const patienceMs = Math.max(
        this.#patienceMs,
        this.#hasGivenUp ? 0 : (outcome.patienceMs ?? 0),
      );
      if (forMs >= patienceMs || attempts >= this.#settings.attemptsMax) {
        this.#hasGivenUp = true;
        this.#patienceMs = SHORT_PATIENCE_MS;
        const said = `${attempts} attempts in ${Math.round(forMs / 1000)} s have failed (${outcome.said})`;
        throw this.#errorOf(request, { ...outcome, said });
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

  /** The advice names the variable that has really chosen the endpoint, and its value. */
  #errorOf({ action, shown }: S3Request, { code, said, advice, isLocked }: S3Failure): HutchError {
    const { endpoint } = this.#settings;
    const remedy = advice.replace("AWS_ENDPOINT_URL", (usual) =>
      endpoint === undefined ? usual : `${endpoint.variable} (${shownEndpoint(endpoint)})`,
    );
    const message = `Cannot ${action} "${shown}": ${said}; ${remedy}`;
    return new HutchError(code, message, {
      retry: "no",
      data: { place: shown, ...(isLocked && { isLocked }) },
    });
  }

  #tellOutage({ said }: S3Failure): void {
    if (this.#isOutageTold || this.#patienceMs < S3_PATIENCE_MS) return;
    this.#isOutageTold = true;
    observer.note(
      `the storage fails (${visible(said)}); retrying for up to ${formatDurationMs(S3_PATIENCE_MS)}`,
    );
  }

  async #attempt(request: S3Request): Promise<S3Response | S3Failure> {
    const keys = await this.#credentials.current();
    if ("code" in keys) return keys;
    let response: S3Response;
    try {
      response = await this.#exchange(request, keys);
    } catch (thrown) {
      return failureOfNetwork(thrown, this.#settings.bundleFault);
    }
    if (!this.#hasGivenUp) this.#patienceMs = S3_PATIENCE_MS;
    if (response.status < 300) return (await request.check?.(response)) ?? response;
    const refusal = refusalIn(response);
    if (isMissing(request, refusal) || response.status === 416) return response;
    return failureOfRefusal(refusal, ACTIONS[request.action].permission);
  }

  async #exchange(
    { action, key, query = {}, headers = {}, body }: S3Request,
    keys: Credentials,
  ): Promise<S3Response> {
    const { bucketUrl, region, authorities, idleMsMax } = this.#settings;
    if (keys !== this.#signer) this.#signingKeys.clear();
    this.#signer = keys;
    const { method } = ACTIONS[action];
    const search = Object.entries(query).map(([name, value]) => `${name}=${encoded(value)}`);
    const path = key.split("/").map(encoded).join("/");
    const url = bucketUrl + path + (search.length === 0 ? "" : `?${search.join("&")}`);
    const signed = await new AwsV4Signer({
      ...{ method, url, headers, region },
      ...keys,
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
      timeout: idleMsMax + Math.ceil((body?.length ?? 0) / DRAIN_BYTES_PER_MS_MIN),
    });
    return { status: response.status, headers: response.headers, bytes: await response.bytes() };
  }
}

/** Percent-encodes all but the unreserved characters, as the signature does. */
function encoded(text: string): string {
  const hexOf = (sign: string): string => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`;
  return encodeURIComponent(text).replaceAll(/[!'()*]/g, hexOf);
}

/**
 * A proxy may replace the error document. A listing still fails then, because a wrong address must not look empty. So
 * does the listing of a whole bucket, which cannot be a missing key, and a later page, whose objects would be omitted.
 */
function isMissing({ action, query }: S3Request, { status, name }: S3Refusal): boolean {
  if (status !== 404 || action === "write") return false;
  if (action === "list")
    return (
      name === "NoSuchKey" &&
      query?.["prefix"] !== "" &&
      query?.["continuation-token"] === undefined
    );
  return name === "NoSuchKey" || name === "";
}
