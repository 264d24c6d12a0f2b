/** Names a write that two coordinators may store, so that its replacement covers both (`causality/duplicates.ts`). */
import { readU32 } from "../../../base/encoding/byte-reader.ts";
import { utf8 } from "../../../base/bytes.ts";
import { type Attempt, ONLY_ATTEMPT, writeIdOf } from "../../../causality/duplicates.ts";
import { crc32 } from "../../../kernels/kernels.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { bodyDigest } from "../../local/replica/idempotency.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import { type PendingWrite, mayBeMintedTwice } from "../request/pending-write.ts";

/** Call this before the route of a client's write begins. An `Idempotency-Key` names a write across routes. */
export function nameRoute({ ports }: LocalNode, write: PendingWrite): void {
  const { request } = write;
  if (request.idempotencyKey === "" && mayBeMintedTwice(request))
    write.routeId = ports.random.u32();
}

/** Under last write wins, the timestamps order all versions, so only a second offer needs an id. */
export function attemptOf(write: PendingWrite, set: ReplicaSet): Attempt {
  const { place, request, routeId, offeredHlc, mayBeStored = false } = write;
  const hasKey = request.idempotencyKey !== "";
  if ((!hasKey && routeId === 0) || !mayBeMintedTwice(request)) return ONLY_ATTEMPT;
  const { conflicts } = place.bucket.properties;
  if (set.holders.length === 1 || (conflicts === "lww" && offeredHlc === 0)) return ONLY_ATTEMPT;
  const isRepeat = conflicts !== "lww" && (mayBeStored || (hasKey && hasSilentReplica(set)));
  return { writeId: writeIdOf(nameOf(write)), isRepeat };
}

/**
 * A balancer resends a request with all its headers, so a first attempt may have been stored by a replica that has died
 * since. A coordinator that is not the first replica has passed over one.
 */
function hasSilentReplica(set: ReplicaSet): boolean {
  return set.owners[0] !== set.view.self || !set.owners.every((owner) => set.isReachable(owner));
}

/** The word from which the write's id follows. */
export function nameOf({ request, routeId }: PendingWrite): number {
  return request.idempotencyKey === "" ? routeId : hashOfKeyed(request) >>> 0 || 1;
}

/** A client that uses its `Idempotency-Key` with another body or context has made another write. */
function hashOfKeyed(request: WriteRequest): number {
  const name = crc32(utf8(`${request.idempotencyKey} ${request.context}`));
  return readU32(bodyDigest(request), 0) ^ name;
}
