/**
 * Applies a client's write to a key that has one value at a time and a single deciding node: a strong key at its
 * leader, or a cache key at its primary. A condition is an atomic compare-and-swap there, and a PATCH changes plain
 * JSON.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { dotText } from "../../../causality/actor.ts";
import { decodeChange, isReplacement } from "../../../causality/change.ts";
import type { Payload } from "../../../causality/payload.ts";
import { changedJson } from "../../../causality/plain-change.ts";
import { type Dotted, recordOf } from "../../../causality/record.ts";
import { contextOf } from "../../../causality/siblings.ts";
import {
  type BucketProperties,
  type EtagCondition,
  type Expiry,
  type Sibling,
  type WriteRequest,
  isNever,
} from "../../../quorum/operation.ts";
import { expectRoomFor } from "../../../quorum/whole-value.ts";
import { decodeValue, kindOf } from "../../../redis/values/typed-value.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { extendedTo } from "../../local/replica/change-decision.ts";
import { type CommandWrite, runCommand } from "../../local/replica/command-write.ts";
import { holds } from "../../local/replica/conditions.ts";
import type { KeyAnswer } from "../../local/replica/key-state.ts";
import { collectionBytes } from "../../local/replica/large-collections.ts";
import { refuseOversized } from "../../local/replica/replica-rules.ts";
import { payloadOf } from "../../local/replica/write-decision.ts";
import type { PendingWrite } from "./pending-write.ts";

type NodeParts = NodeWith<"time" | "data" | "work" | "nowMs" | "tick">;

export class ExactWrites {
  private readonly node: NodeParts;

  constructor(node: NodeParts) {
    this.node = node;
  }

  /**
   * A causal context acts like an ETag here, and also matches its value after the expiry. One that covers nothing was
   * read of an absent key, and acts like `If-None-Match: *`. In a cache it counts as none, because all requests that
   * have missed a key fill it. Clients add the context of an earlier read unasked, so a condition that names the state
   * overrides it. Throws `bad-context` for an invalid one.
   */
  allows({ request, place, savedHlc }: PendingWrite, current: KeyAnswer): boolean {
    if (savedHlc !== undefined)
      return current.siblings.every((held) => isBefore(held, savedHlc, request.expiry));
    const { condition, context } = request;
    if ("etags" in condition && !holds(condition, current)) return false;
    if (context === "" || context === current.context) return true;
    const { entries, dots } = this.node.data.tokens.decode(place.fingerprint, context);
    const [read, ...others] = [...entries, ...dots];
    const isCache = place.bucket.kind.name === "cache";
    if (read === undefined) return isCache || "etags" in condition || !current.isLive;
    if ("etags" in condition && namesState(condition)) return true;
    // The tombstone of an expiry has the dot of its value, and a timestamp of its own.
    return (
      current.isTombstone &&
      others.length === 0 &&
      dotText(read.actor, read.counter) === current.siblings[0]!.dot
    );
  }

  /** The write to apply. A Redis command computes it from the current value. */
  changeOf(write: PendingWrite, current: KeyAnswer): CommandWrite {
    const nowMs = this.node.nowMs();
    if (current.newestLive !== undefined) this.#noteSize(write, current.newestLive, nowMs);
    const made = this.#computed(write, current, nowMs);
    if (made.change !== undefined) this.#noteSize(write, made.change, nowMs);
    return made;
  }

  #noteSize({ request, place }: PendingWrite, held: Sibling | WriteRequest, nowMs: number): void {
    const bytes = request.kind === "patch" ? held.value.length : collectionBytes(held);
    this.node.data.replica.collections.note(place, bytes, nowMs);
  }

  #computed({ request, place }: PendingWrite, current: KeyAnswer, nowMs: number): CommandWrite {
    const { properties } = place.bucket;
    if (request.kind === "patch")
      return { change: patched(request, current, properties, nowMs), result: EMPTY_BYTES };
    if (request.condition.kind !== "command") return { change: request, result: EMPTY_BYTES };
    const seed = `${nowMs}/${this.node.tick()}`;
    return runCommand(request, current, properties, nowMs, seed, this.node.work.turnWork);
  }

  payloadOf(
    { place, savedHlc }: PendingWrite,
    change: WriteRequest,
    held: Dotted | undefined,
  ): Payload {
    const { node } = this;
    const before = recordOf(held);
    const hlc = savedHlc ?? node.tick();
    const { properties } = place.bucket;
    const nowMs = node.time.trusted.nowMsForWrite();
    refuseOversized(change.value.length, 0, 1);
    return payloadOf(before, contextOf(before), change, { properties, nowMs }, hlc);
  }
}

/** `If-Match: *` holds for any value, so the context beside it still has to prevent a lost update. */
function namesState({ kind, etags }: EtagCondition): boolean {
  return kind === "if-match" ? etags !== "*" : etags === "*";
}

/** A restored value follows an earlier one, and itself before a touch. */
function isBefore({ hlc, expiresAtMs }: Sibling, savedHlc: number, expiry: Expiry): boolean {
  if (hlc !== savedHlc) return hlc < savedHlc;
  return expiresAtMs !== 0 && expiry.kind === "at" && expiresAtMs < expiry.wallMs;
}

const JSON_TYPE = "application/json";
const JSON_TYPES = /^application\/(?:[^;]+\+)?json\s*(?:;|$)/i;

/** The PUT or DELETE that results from a PATCH. */
export function madeBy(patch: WriteRequest, value: Uint8Array | undefined): WriteRequest {
  if (value === undefined) return { ...patch, kind: "delete", value: EMPTY_BYTES };
  return { ...patch, kind: "put", value, contentType: JSON_TYPE };
}

function patched(
  request: WriteRequest,
  { newestLive }: KeyAnswer,
  properties: BucketProperties,
  nowMs: number,
): WriteRequest {
  const value = changedJson(newestLive?.value, decodeChange(request.value));
  if (value !== undefined) expectRoomFor(value.length, properties);
  const made = madeBy(request, value);
  if (newestLive === undefined) return made;
  const expiry = expiryAfter(newestLive, request, nowMs);
  return { ...made, ...(value !== undefined && describedAs(newestLive, value)), expiry };
}

/** A changed value keeps its metadata, and a JSON type of its own: `application/ld+json`, or that of a Redis hash. */
function describedAs(
  { contentType, meta }: Sibling,
  bytes: Uint8Array,
): Pick<WriteRequest, "contentType" | "meta"> {
  const kind = kindOf(contentType);
  if (kind !== "string" && decodeValue({ bytes, contentType }).kind !== kind)
    throw new HutchError(
      "wrong-type",
      `Cannot change the key: it would no longer be a Redis ${kind}; use a Redis command or a PUT`,
    );
  return { contentType: JSON_TYPES.test(contentType) ? contentType : JSON_TYPE, meta };
}

/** A key keeps its expiry, unless the PATCH names a later one. A replacement takes any that it names. */
function expiryAfter({ expiresAtMs }: Sibling, patch: WriteRequest, nowMs: number): Expiry {
  const { expiry, value } = patch;
  const wallMs = extendedTo(expiry, nowMs);
  if (isNever(expiry) || (wallMs !== 0 && isReplacement(value))) return expiry;
  return expiresAtMs > 0 && wallMs > expiresAtMs ? { kind: "at", wallMs } : { kind: "keep" };
}
