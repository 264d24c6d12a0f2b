/**
 * The current credentials for object storage. Those of a role last about an hour, which is less than a long backup, so
 * they are renewed at half of their remaining life. Concurrent requests share one renewal.
 */
import type { Credentials, RoleSource } from "./s3-credential-source.ts";
import type { S3Failure } from "./s3-failures.ts";
import { type Issued, issue } from "./s3-issuers.ts";
import type { S3Settings } from "./s3-settings.ts";

/** STS refuses a valid token now and then, when it cannot fetch the keys of the identity provider. */
const TOKEN_ATTEMPTS_MAX = 3;
const TOKEN_PAUSE_MS = 300;

export class S3Credentials {
  readonly #settings: S3Settings;
  #issued: Issued | undefined;
  #renewAtMs = 0;
  #renewal: Promise<Credentials | S3Failure> | undefined;

  constructor(settings: S3Settings) {
    this.#settings = settings;
  }

  async current(): Promise<Credentials | S3Failure> {
    const source = this.#settings.credentials;
    if (source.kind === "keys") return source.keys;
    if (this.#issued !== undefined && Date.now() < this.#renewAtMs) return this.#issued.keys;
    this.#renewal ??= this.#renew(source).finally(() => (this.#renewal = undefined));
    return this.#renewal;
  }

  /** Forgets credentials that the storage has refused as expired. Returns false if there can be no others. */
  discard(): boolean {
    this.#issued = undefined;
    return this.#settings.credentials.kind !== "keys";
  }

  /** If the renewal fails, the old credentials serve until they expire. */
  async #renew(source: RoleSource): Promise<Credentials | S3Failure> {
    let outcome = await issue(source, this.#settings);
    for (let attempts = 1; attempts < TOKEN_ATTEMPTS_MAX && isTokenRefused(outcome); attempts++) {
      await Bun.sleep(attempts * TOKEN_PAUSE_MS);
      outcome = await issue(source, this.#settings);
    }
    if ("keys" in outcome) this.#issued = outcome;
    else if (this.#issued === undefined || Date.now() >= this.#issued.expiresAtMs) return outcome;
    this.#renewAtMs = (Date.now() + this.#issued.expiresAtMs) / 2;
    return this.#issued.keys;
  }
}

function isTokenRefused(outcome: Issued | S3Failure): boolean {
  return "said" in outcome && outcome.said.includes(": InvalidIdentityToken");
}
