/** The permissions of one token: roles, scopes, expiry and rate limit. Immutable except for its meter. */
import { startsWith, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { parseInstant } from "../../base/text/dates.ts";
import type { TokenHolder } from "../api/live-api.ts";
import type { TokenEntry, TokenRole } from "./token-file.ts";

const BITS: Readonly<Record<TokenRole, number>> = {
  read: 1,
  write: 2,
  admin: 31,
  metrics: 8,
  link: 16,
};

/** The role that a token must have; `none` is public. */
export type Role = "none" | TokenRole;

/** The requirements of a route on a token. */
export interface AccessRule {
  readonly role: Role;
  /** If false, a token with scopes is refused, because the handler would not check them. */
  readonly checksScopes: boolean;
}

interface Scope {
  readonly bucket: string;
  readonly prefix: Uint8Array;
}

export class Grant {
  readonly id: string;
  /** What the holder of the token may learn about it. */
  readonly holder: TokenHolder;
  readonly isScoped: boolean;
  /** 0 for never. */
  readonly expiresAtMs: number;
  readonly meter: Meter | undefined;
  readonly #roles: number;
  readonly #scopes: readonly Scope[];

  constructor(entry: TokenEntry) {
    const { id, roles, scopes = [], expiresAt, requestsPerSecond } = entry;
    this.id = id;
    this.#roles = roles.reduce((bits, role) => bits | BITS[role], 0);
    this.#scopes = scopes.map(({ bucket, prefix = "" }) => ({ bucket, prefix: utf8(prefix) }));
    this.isScoped = scopes.length > 0;
    const places = scopes.map(({ bucket, prefix = "" }) => ({ bucket, prefix }));
    this.holder = { id, roles, ...(this.isScoped && { scopes: places }) };
    // The schema of the file has read the instant once.
    this.expiresAtMs = expiresAt === undefined ? 0 : parseInstant(expiresAt)!;
    this.meter = requestsPerSecond === undefined ? undefined : new Meter(requestsPerSecond);
  }

  has(role: Role): boolean {
    if (role === "none") return true;
    const bits = BITS[role];
    return (this.#roles & bits) === bits;
  }

  /** Whether some key of the bucket may be touched. */
  allowsBucket(bucket: string): boolean {
    return !this.isScoped || this.#scopes.some((scope) => scope.bucket === bucket);
  }

  /** @throws HutchError `forbidden` */
  requireRole(role: Role): void {
    if (!this.has(role)) throw forbidden(`the token does not have the role ${role}`);
  }

  /** @throws HutchError `forbidden` */
  requireBucket(bucket: string): void {
    if (!this.allowsBucket(bucket)) throw outside();
  }

  /** For every key that starts with `prefix`; a key is the prefix of itself. @throws HutchError `forbidden` */
  requirePrefix(bucket: string, prefix: Uint8Array): void {
    if (!this.allowsPrefix(bucket, prefix)) throw outside();
  }

  allowsPrefix(bucket: string, prefix: Uint8Array): boolean {
    const isInside = (scope: Scope): boolean =>
      scope.bucket === bucket && startsWith(prefix, scope.prefix);
    return !this.isScoped || this.#scopes.some(isInside);
  }
}

/** Requests per second, a second's worth of them at once (a token bucket). */
export class Meter {
  readonly #perSecond: number;
  #left: number;
  #atMs = 0;

  constructor(perSecond: number) {
    this.#perSecond = perSecond;
    this.#left = perSecond;
  }

  /** Takes one request and returns 0. If none is left, returns the milliseconds until the next. */
  take(nowMs: number): number {
    const earned = ((nowMs - this.#atMs) * this.#perSecond) / 1000;
    this.#left = Math.min(this.#perSecond, this.#left + Math.max(0, earned));
    this.#atMs = nowMs;
    if (this.#left < 1) return ((1 - this.#left) * 1000) / this.#perSecond;
    this.#left--;
    return 0;
  }
}

/** The same error in every case, because a response must not reveal whether a key exists. */
function outside(): HutchError {
  return forbidden("the token is not good for this place");
}

export function forbidden(why: string): HutchError {
  return new HutchError("forbidden", `Cannot allow the request: ${why}`);
}
