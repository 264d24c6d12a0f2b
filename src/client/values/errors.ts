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
import { REPEAT_ADVICE } from "../../base/text/repeat-advice.ts";
import type { Sibling } from "./types.ts";

export interface RequestErrorOptions {
  readonly status?: number;
  readonly requestId?: string;
  readonly retry?: Retry;
  readonly retryAfterMs?: number;
  readonly context?: string;
  readonly etag?: string;
  readonly idempotencyKey?: string;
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
  /** The option with which to repeat a write that may have been applied, or has failed temporarily; else "". */
  declare readonly idempotencyKey: string;

  constructor(code: ErrorCode, detail: string, options: RequestErrorOptions = {}) {
    const { status = 0, retry = "no", data = {}, cause } = options;
    super(code, detail, { retry, data: { status, ...data }, cause });
    this.status = status;
    this.requestId = options.requestId ?? "";
    this.retryAfterMs = options.retryAfterMs ?? 0;
    this.context = options.context ?? "";
    this.etag = options.etag ?? "";
    this.idempotencyKey = options.idempotencyKey ?? "";
  }

  get detail(): string {
    return this.message;
  }
}

/**
 * Returns the error of a write with its key, as a copy, because coalesced calls may share one error. A temporary
 * refusal has the key too: the refused call may itself repeat an uncertain one.
 */
export function withKey(error: RequestError, idempotencyKey: string): RequestError {
  const { code, retry, message, cause } = error;
  if (retry === "no" && code !== "write-indeterminate" && code !== "internal") return error;
  const advice = retry === "safe-with-idempotency-key" ? REPEAT_ADVICE : "";
  return new RequestError(code, message + advice, { ...error, cause, idempotencyKey });
}

/** Rethrows the failure of a write. The reason of a signal may end many calls, so it gets the key of none. */
export function throwWithKey(
  idempotencyKey: string,
  signal: AbortSignal | undefined,
): (thrown: unknown) => never {
  return (thrown) => {
    const isOwn = thrown instanceof RequestError && thrown !== signal?.reason;
    throw isOwn && idempotencyKey !== "" ? withKey(thrown, idempotencyKey) : thrown;
  };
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
