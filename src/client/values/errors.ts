/**
 * The client's errors: `HutchError` with a stable `code`, and three classes for cases that callers
 * handle differently.
 *
 *   RequestError    a node refused or failed, or none responded in time (`status` 0)
 *   SiblingsError   the key has several concurrent values and no resolver was given
 *   ValueError      a value cannot be encoded, decoded, or does not match the schema
 */

import type { ErrorCode, Retry } from "../../base/errors.ts";
import { HutchError } from "../../base/errors.ts";
import type { Sibling } from "./types.ts";

export interface RequestErrorOptions {
  readonly status?: number;
  readonly requestId?: string;
  readonly retry?: Retry;
  readonly retryAfterMs?: number;
  readonly context?: string;
  readonly etag?: string;
  readonly data?: Readonly<Record<string, unknown>>;
  readonly cause?: unknown;
}

export class RequestError extends HutchError {
  override readonly name = "RequestError";
  /** HTTP status; 0 where there was no response. */
  declare readonly status: number;
  /** The node's log has more under this id; "" where no node responded. */
  declare readonly requestId: string;
  /** The minimum delay before a retry that the node requests; 0 if it gave none. */
  declare readonly retryAfterMs: number;
  /** The causal context of the stored version, if the node sends it (404, 409, 412); else "". */
  declare readonly context: string;
  declare readonly etag: string;

  constructor(code: ErrorCode, detail: string, options: RequestErrorOptions = {}) {
    const { status = 0, retry = "no", data = {}, cause } = options;
    super(code, detail, { retry, data: { status, ...data }, cause });
    this.status = status;
    this.requestId = options.requestId ?? "";
    this.retryAfterMs = options.retryAfterMs ?? 0;
    this.context = options.context ?? "";
    this.etag = options.etag ?? "";
  }

  get detail(): string {
    return this.message;
  }
}

/** Whether the write was refused because another client has written since. */
export function isRefused(thrown: unknown): boolean {
  return thrown instanceof RequestError && thrown.code === "precondition-failed";
}

export class SiblingsError<Value = unknown> extends HutchError {
  override readonly name = "SiblingsError";
  declare readonly key: string;
  declare readonly siblings: readonly Sibling<Value>[];
  /** A write with it replaces all of them. */
  declare readonly context: string;

  constructor(key: string, siblings: readonly Sibling<Value>[], context: string) {
    super(
      "siblings",
      `Cannot read "${key}" as one value: it has ${siblings.length} concurrent values; pass ` +
        `"resolve", write one with their context, or give the bucket conflicts: "lww"`,
    );
    this.key = key;
    this.siblings = siblings;
    this.context = context;
  }
}

/** One validation error of a schema. */
export interface ValueIssue {
  readonly message: string;
  /** Where in the value, as `items.0.price`; "" for the value itself. */
  readonly path: string;
}

export class ValueError extends HutchError {
  override readonly name = "ValueError";
  declare readonly issues: readonly ValueIssue[];

  constructor(message: string, issues: readonly ValueIssue[] = [], cause?: unknown) {
    super("bad-value", message, { cause });
    this.issues = issues;
  }
}
