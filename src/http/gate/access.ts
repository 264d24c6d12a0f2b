/**
 * Authenticates and authorises requests: checks `Authorization: Bearer <token>` against the table
 * of tokens.
 *
 *   no token, a malformed, unknown or expired one      401, the same response after the same work
 *   one without the role, or for another scope         403
 *   one that asks too often                            429
 *
 * A token is hashed and compared once; then its header is cached by its text. The lookup by text
 * leaks nothing useful: it compares only headers whose hashes are equal already, and the token is
 * 256 random bits. `replace` clears the cache, so a revoked token is gone with the next request.
 */
import { HutchError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import type { RequestContext } from "../request/request-context.ts";
import type { RequestHead } from "../request/request-head.ts";
import { type AccessRule, type Grant, type Role, forbidden } from "../tokens/grant.ts";
import type { TokenTable } from "../tokens/token-table.ts";

/** The limit on cached headers. One more clears the cache. */
const KNOWN_MAX = 1024;
/** A longer header is no token of ours. */
const HEADER_CHARACTERS_MAX = 512;

export class Access {
  readonly digest: (text: string) => Uint8Array;
  readonly #clock: Clock;
  readonly #known = new Map<string, Grant>();
  #table: TokenTable;
  #tableDigest: Uint8Array | undefined;

  /** @param digest SHA-256 of a text */
  constructor(table: TokenTable, digest: (text: string) => Uint8Array, clock: Clock) {
    this.#table = table;
    this.digest = digest;
    this.#clock = clock;
  }

  /** Takes effect with the next request. */
  replace(table: TokenTable): void {
    this.#table = table;
    this.#tableDigest = undefined;
    this.#known.clear();
  }

  /** Identifies the current tokens and their permissions. It could confirm a guess, so it never leaves the node. */
  get tableDigest(): Uint8Array {
    return (this.#tableDigest ??= this.digest(this.#table.canonicalText()));
  }

  /**
   * Whether the shared response cache may be used: only for tokens that may read everything without
   * a rate limit.
   */
  readsFreely({ authorization }: RequestHead): boolean {
    const grant = authorization === null ? undefined : this.#known.get(authorization);
    if (grant === undefined || grant.isScoped || grant.meter !== undefined) return false;
    return grant.has("read") && !this.#isOver(grant);
  }

  /**
   * Sets the grant of the exchange; does nothing on a public route.
   *
   * @throws HutchError `unauthenticated`, `forbidden`, `rate-limited`
   */
  admit(exchange: RequestContext, rule: AccessRule): void {
    if (rule.role === "none") return;
    const grant = this.grantOf(exchange.head.authorization ?? "");
    this.charge(grant);
    exchange.grant = grant;
    exchange.rule = rule;
    requireRule(grant, rule);
  }

  /** Counts one request, or one command of Redis, against the token's rate. @throws HutchError `rate-limited` */
  charge(grant: Grant): void {
    const waitMs = grant.meter === undefined ? 0 : grant.meter.take(this.#clock.monoMs());
    if (waitMs > 0) throw tooOften(grant, waitMs);
  }

  /**
   * Revalidates the token of a long-running request. This does not count as another request.
   *
   * @throws HutchError `unauthenticated`, `forbidden`
   */
  renew(exchange: RequestContext): void {
    const { rule, bucket } = exchange;
    if (rule === undefined) return;
    const grant = this.grantOf(exchange.head.authorization ?? "");
    requireRule(grant, rule);
    if (bucket !== "") grant.requireBucket(bucket);
    exchange.grant = grant;
  }

  /** @param header `Bearer TOKEN` @throws HutchError `unauthenticated` */
  grantOf(header: string): Grant {
    const known = this.#known.get(header);
    const grant = known ?? this.#find(tokenOf(header));
    if (grant === undefined || this.#isOver(grant)) throw unauthenticated();
    if (known === undefined) this.#remember(header, grant);
    return grant;
  }

  /**
   * A malformed token is looked up like any other and never found, so that a table with the digest
   * of "" does not admit all.
   */
  #find(token: string): Grant | undefined {
    const grant = this.#table.find(this.digest(token));
    return token === "" ? undefined : grant;
  }

  #remember(header: string, grant: Grant): void {
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.set(header, grant);
  }

  #isOver({ expiresAtMs }: Grant): boolean {
    return expiresAtMs !== 0 && this.#clock.wallMs() >= expiresAtMs;
  }
}

function requireRule(grant: Grant, { role, checksScopes }: AccessRule): void {
  grant.requireRole(role);
  if (grant.isScoped && !checksScopes)
    throw forbidden("the token is good for some places only, and this is about all");
}

/** Handlers of routes with a bucket in the path check it when they decode it (`key-path.ts`); others say so. */
export function accessRuleOf(route: {
  readonly role: Role;
  readonly path: string;
  readonly checksScopes?: boolean;
}): AccessRule {
  const { role, path, checksScopes = path.includes("{bucket}") } = route;
  return { role, checksScopes };
}

/** Returns "" for a malformed header, which is still hashed and looked up. */
function tokenOf(header: string): string {
  if (header.length > HEADER_CHARACTERS_MAX) return "";
  return /^bearer +([!-~]+)$/i.exec(header)?.[1] ?? "";
}

function unauthenticated(): HutchError {
  return new HutchError(
    "unauthenticated",
    'Cannot let the request in; send the header "Authorization: Bearer TOKEN" ' +
      "with a token that is known and not expired",
  );
}

function tooOften(grant: Grant, waitMs: number): HutchError {
  return new HutchError(
    "rate-limited",
    `Cannot serve token "${grant.id}" that often: its requests per second are used up`,
    { data: { retryAfterSeconds: Math.max(1, Math.ceil(waitMs / 1000)) } },
  );
}
