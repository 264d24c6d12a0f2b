/**
 * The entrance of all writes: REST, batches, imports, Redis, and those that other nodes forward. A client's write is
 * listed when it arrives. At the end of the turn it is admitted and handed to the protocol of its bucket.
 *
 * Invariant: a listed write has passed no check and holds nothing, as if it were still on the network. It enters the
 * gate together with the checks of pauses and fences, stays there through all detours, and leaves it once.
 */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Stage } from "../../../base/concurrency/stages.ts";
import { type Waiter, detour } from "../../../base/concurrency/waiter.ts";
import type { BucketKindName } from "../../../quorum/bucket-kind.ts";
import { rewrittenBytesOf } from "../../../quorum/large-rewrite.ts";
import type { Caller, WriteRequest, WriteResult } from "../../../quorum/operation.ts";
import { kindIsChanging } from "../../local/buckets/bucket-fences.ts";
import type { Epoch } from "../../local/node/operation-epochs.ts";
import { isStrongWrite } from "../../peers/forwarded-writes.ts";
import type { CoordinateMessage } from "../../peers/peer-messages.ts";
import type { Coordination } from "../../keys/replicated/coordination.ts";
import { MINT_MARGIN_MS } from "../../keys/request/forward-write.ts";
import type { KeyProtocol } from "../../keys/request/key-protocol.ts";
import type { CoordinatedWrite, PendingWrite } from "../../keys/request/pending-write.ts";
import { AdmittedPeerRequest, type RequestGate } from "../../keys/request/request-gate.ts";
import { expectSessions } from "../../keys/request/sessions.ts";
import { type QuotaParts, writeAboveQuota } from "../../whole-buckets/sizes/above-quota.ts";
import type { Quota } from "../../whole-buckets/sizes/quota.ts";
import type { BoundedReads } from "./bounded-reads.ts";
import type { LateWrites } from "./late-writes.ts";
import type { KeyReader, MissingBuckets } from "./missing-buckets.ts";

export interface WriteParts {
  readonly shared: Coordination;
  readonly protocols: Readonly<Record<BucketKindName, KeyProtocol>>;
  readonly gate: RequestGate;
  readonly late: LateWrites;
  readonly quota: Quota;
  readonly bounded: BoundedReads;
  readonly missing: MissingBuckets;
  readonly keys: QuotaParts["keys"] & KeyReader;
  readonly buckets: QuotaParts["buckets"];
}

export class WriteEntry {
  readonly #parts: WriteParts;
  readonly #routing: Stage<ClientWrite>;

  constructor(parts: WriteParts) {
    this.#parts = parts;
    this.#routing = parts.shared.node.work.stages.define("route", (writes) => {
      for (const write of writes) write.route();
    });
  }

  write(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    waiter: Waiter<WriteResult>,
  ): void {
    const { missing, keys } = this.#parts;
    if (request.needsBucket !== true || missing.existsHere(bucketName))
      return this.#list(bucketName, key, request, waiter);
    missing
      .intercept(keys, bucketName, key, request)
      .then((result) =>
        result === undefined
          ? this.#list(bucketName, key, request, waiter)
          : waiter.resolve(result),
      )
      .catch((thrown: unknown) => waiter.reject(thrown));
  }

  #list(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    waiter: Waiter<WriteResult>,
  ): void {
    const { quota, shared } = this.#parts;
    const { buckets } = shared.node;
    const write = new ClientWrite(this.#parts, bucketName, key, request, waiter);
    // An unlisted bucket has the defaults. The gate reports a bucket that cannot be served.
    const explicit = buckets.entryOf(bucketName)?.explicit;
    const estimate = explicit?.quotaBytes ? quota.whenKnown(buckets.get(bucketName)) : undefined;
    if (estimate !== undefined) detour(estimate, waiter, () => this.#routing.add(write));
    // A cache has no sync to share with other writes.
    else if (explicit?.cache) write.route();
    else this.#routing.add(write);
  }

  /** Coordinates a write that another node has received and forwarded here. */
  coordinate(message: CoordinateMessage, budgetMs: number, waiter: Waiter<CoordinatedWrite>): void {
    const { gate, protocols } = this.#parts;
    const { bucket, key, request, forwarder, savedHlc, isForCache, isLastResort, mayBeStored } =
      message;
    const admitted = new AdmittedPeerRequest(gate, waiter);
    try {
      const mintMs = isStrongWrite(request) ? budgetMs : Math.max(0, budgetMs - MINT_MARGIN_MS);
      const write =
        savedHlc === undefined
          ? gate.pending(bucket, key, request, mintMs)
          : gate.pendingRestore(bucket, key, request, mintMs);
      const kind = write.place.bucket.kind.name;
      if (isForCache && kind !== "cache") throw kindIsChanging(bucket);
      if (message.offeredHlc !== 0) this.#observeOffer(message.offeredHlc);
      write.offeredHlc = message.offeredHlc;
      write.doubted = message.doubted;
      write.routeId = message.routeId;
      write.savedHlc = savedHlc;
      write.isLastResort = isLastResort;
      write.mayBeStored = mayBeStored;
      write.forwarder = forwarder;
      protocols[kind].writeForwarded(write, admitted);
    } catch (thrown) {
      admitted.reject(thrown);
    }
  }

  /** The write's dot has to lie above the time of its offer (`replica/second-offer.ts`). */
  #observeOffer(hlc: number): void {
    const { config, data } = this.#parts.shared.node;
    if (data.replica.observe(hlc) !== "rejected") return;
    throw new HutchError(
      "clock-skew",
      `Cannot take the write: the clock of the node that has received it is more than ${config.driftMaxMs} ms ahead`,
    );
  }
}

/** A client's write, from its arrival to its response. */
class ClientWrite implements Waiter<CoordinatedWrite> {
  readonly #parts: WriteParts;
  readonly #bucketName: string;
  readonly #key: Uint8Array;
  readonly #request: WriteRequest;
  readonly #waiter: Waiter<WriteResult>;
  /** Set while the write is in the gate. */
  #epoch: Epoch | undefined = undefined;
  #hasEnded = false;
  #write: PendingWrite | undefined = undefined;

  constructor(
    parts: WriteParts,
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    waiter: Waiter<WriteResult>,
  ) {
    this.#parts = parts;
    this.#bucketName = bucketName;
    this.#key = key;
    this.#request = request;
    this.#waiter = waiter;
  }

  /** @param hasWaited for the news of its client after a stall */
  route(hasWaited = false): void {
    const { gate, late, quota, protocols, shared } = this.#parts;
    const request = this.#request;
    try {
      this.#epoch = gate.enter();
      late.expectAwake();
      if (late.isAfterStall && !hasWaited && request.caller !== undefined)
        return this.#routeIfAttended(request.caller, this.#epoch);
      const write = gate.pending(this.#bucketName, this.#key, request, request.timeoutMs);
      const { bucket } = write.place;
      const allowed = quota.admitted(bucket, this.#key, write.request);
      this.#write = allowed === write.request ? write : { ...write, request: allowed };
      if (request.session !== "") {
        expectSessions(bucket);
        shared.sessions.decode(request.session);
      }
      protocols[bucket.kind.name].write(this.#write, this);
    } catch (thrown) {
      this.reject(thrown);
    }
  }

  /** The write waits outside the gate, and passes all checks again. */
  #routeIfAttended(caller: Caller, epoch: Epoch): void {
    const { gate, late } = this.#parts;
    gate.leave(epoch);
    this.#epoch = undefined;
    detour(late.expectCaller(caller), this, () => this.route(true));
  }

  resolve(written: CoordinatedWrite): void {
    this.#parts.bounded.written(this.#write!.place); // set before the protocol got the write
    this.#end().resolve(written);
  }

  reject(thrown: unknown): void {
    if (this.#write !== undefined) {
      this.#parts.bounded.written(this.#write.place);
      if (rewrittenBytesOf(thrown) !== undefined)
        this.#parts.quota.takeBack(this.#write, this.#key);
    }
    const isAboveQuota = thrown instanceof HutchError && thrown.code === "quota-exceeded";
    if (!isAboveQuota) return this.#end().reject(thrown);
    this.#writeAboveQuota(thrown).then(
      (result) => this.#end().resolve(result),
      (refusal: unknown) => this.#end().reject(refusal),
    );
  }

  /** Leaves the gate, and returns the waiter for the response. */
  #end(): Waiter<WriteResult> {
    assert(!this.#hasEnded, "a write ends once");
    this.#hasEnded = true;
    if (this.#epoch !== undefined) this.#parts.gate.leave(this.#epoch);
    return this.#waiter;
  }

  async #writeAboveQuota(refusal: HutchError): Promise<WriteResult> {
    const result = await writeAboveQuota(this.#parts, this.#bucketName, this.#key, this.#request);
    if (result === undefined) throw refusal;
    return result;
  }
}
