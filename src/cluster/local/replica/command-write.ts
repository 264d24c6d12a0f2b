/**
 * A read-modify-write: a command computes the write from the currently stored value.
 *
 * A value or tombstone that a command wrote 20 ms or more after its arrival has the time of that arrival. A coordinator
 * that was replaced during its read would otherwise leave the newest sibling, and counts would repeat.
 */
import { readSent } from "../../../base/encoding/byte-reader.ts";
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { expectSmallRewrite } from "../../../quorum/large-rewrite.ts";
import type { BucketProperties, Expiry, WriteRequest } from "../../../quorum/operation.ts";
import { quotaExceeded } from "../../../quorum/quota-exceeded.ts";
import { versionOf } from "../../../redis/atomic-step.ts";
import { decodeCall } from "../../../redis/call-message.ts";
import { runCall } from "../../../redis/minted-call.ts";
import { liveOf, mayDropOthers, visibleOf } from "../../../redis/values/stored-entry.ts";
import type { TurnWork } from "../../../redis/limits/turn-work.ts";
import type { KeyAnswer } from "./key-state.ts";
import { expectRoomFor, wholeBytesMax } from "../../../quorum/whole-value.ts";
import { hlcOfWallMs } from "../../../causality/hlc.ts";
import type { WriteSetting } from "./write-decision.ts";

/** A more recent read counts as current, which spares the value a timestamp besides its dot. */
export const STALE_READ_MS = 20;

export interface CommandWrite {
  /** The write to apply, or `undefined` if nothing changes. */
  readonly change: WriteRequest | undefined;
  readonly result: Uint8Array;
}

/**
 * The write replaces all siblings (docs/internals/decisions/interfaces.md). @param seed for the command's random
 * choices
 */
export function runCommand(
  request: WriteRequest,
  current: KeyAnswer,
  properties: BucketProperties,
  nowMs: number,
  seed: string,
  turn: TurnWork,
): CommandWrite {
  const valueBytesMax = wholeBytesMax(properties);
  const before = visibleOf(current.siblings, properties);
  const mustBeSmall = request.isOnlyForSmall === true;
  if (mustBeSmall) expectSmallRewrite(before?.bytes.length ?? 0);
  const call = readSent(() => decodeCall(request.value));
  const setting = {
    nowMs,
    seed,
    bytesMax: valueBytesMax,
    ttlMs: properties.ttl * 1000,
    version: () => versionOf(current),
    hasHiddenValue: before === undefined && current.isLive,
  };
  const { change: entry, result } = runCall(call, before, setting, turn);
  if (entry === "none") return { change: undefined, result };
  if (entry === "deleted")
    return { change: { ...request, kind: "delete", value: EMPTY_BYTES }, result };
  const live = liveOf(current.siblings, properties);
  if (live[0]?.isMerged === true)
    throw new HutchError(
      "wrong-type",
      "Cannot run the command: the key holds a CRDT; use PATCH, or SET without options to make it a string",
    );
  if (entry.traits?.form === "siblings" && !mayDropOthers(live, entry))
    throw new HutchError(
      "wrong-type",
      "Cannot run the command: it would drop the siblings of the key; run SET or DEL first, or use an lww bucket",
    );
  const { bytes: value, contentType, expiresAtMs, traits } = entry;
  expectRoomFor(value.length, { valueBytesMax }, ", and a list, hash or set is one value");
  if (request.isOverQuota && value.length > (before?.bytes.length ?? -1))
    throw quotaExceeded(properties);
  if (mustBeSmall) expectSmallRewrite(value.length);
  const expiry: Expiry = { kind: "at", wallMs: expiresAtMs };
  const { contentEncoding, meta } = traits ?? request;
  return { change: { ...request, value, contentType, contentEncoding, meta, expiry }, result };
}

/**
 * A command's value is as old as the read on which it rests. Another coordinator may have taken over during a slow
 * read. The replicas then refuse this value, but it remains as a sibling, and as the newest one it would undo the
 * commands that the other coordinator has acknowledged since. So would its tombstone.
 */
export function datedByRead(setting: WriteSetting, readAgeMs = 0): WriteSetting {
  if (readAgeMs < STALE_READ_MS) return setting;
  return { ...setting, hlc: hlcOfWallMs(Math.floor(setting.nowMs - readAgeMs)) };
}
