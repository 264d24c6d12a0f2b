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
import type { LinkedClusters } from "./linked-clusters.ts";

/** Call this before the route of a client's write begins. An `Idempotency-Key` names a write across routes. */
export function nameRoute({ ports }: LocalNode, write: PendingWrite): void {
  const { request } = write;
  if (request.idempotencyKey === "" && mayBeMintedTwice(request))
    write.routeId = ports.random.u32();
}

/** Under last write wins, the timestamps order all versions. */
export function attemptOf(
  linked: LinkedClusters | undefined,
  { place, request, routeId, mayBeStored = false }: PendingWrite,
  set: ReplicaSet,
): Attempt {
  const hasKey = request.idempotencyKey !== "";
  if ((!hasKey && routeId === 0) || !mayBeMintedTwice(request)) return ONLY_ATTEMPT;
  const { conflicts, links } = place.bucket.properties;
  if (conflicts === "lww" || set.holders.length === 1) return ONLY_ATTEMPT;
  if (links.length > 0 && linked?.readWriteIds(place.bucket) !== true) return ONLY_ATTEMPT;
  return { writeId: writeIdOf(hasKey ? hashOfKeyed(request) : routeId), isRepeat: mayBeStored };
}

/** A client that uses its `Idempotency-Key` with another body or context has made another write. */
function hashOfKeyed(request: WriteRequest): number {
  const name = crc32(utf8(`${request.idempotencyKey} ${request.context}`));
  return readU32(bodyDigest(request), 0) ^ name;
}
