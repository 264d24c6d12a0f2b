/**
 * The entrance of all writes: REST, batches, imports, Redis, and those that other nodes forward. A client's write is
 * listed when it arrives. At the end of the turn it is admitted and handed to the protocol of its bucket.
 *
 * Invariant: a listed write has passed no check and holds nothing, as if it were still on the network. It enters the
 * gate together with the checks of pauses and fences, stays there through all detours, and leaves it once.
 */
import { HutchError } from "../../../base/errors.ts";
import type { Stage } from "../../../base/stages.ts";
import { type Waiter, detour, settle } from "../../../base/waiter.ts";
import type { BucketKindName } from "../../../quorum/bucket-kind.ts";
import type { WriteRequest, WriteResult } from "../../../quorum/operation.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { CoordinateMessage } from "../../peers/peer-messages.ts";
import type { Coordination } from "../../keys/replicated/coordination.ts";
import { MINT_MARGIN_MS } from "../../keys/request/forward-write.ts";
import type { KeyProtocol } from "../../keys/request/key-protocol.ts";
import type { CoordinatedWrite } from "../../keys/request/pending-write.ts";
import { AdmittedWrite, type RequestGate } from "../../keys/request/request-gate.ts";
import { expectSessions } from "../../keys/request/sessions.ts";
import { writeAboveQuota } from "../../whole-buckets/sizes/above-quota.ts";
import type { Quota } from "../../whole-buckets/sizes/quota.ts";
import type { BoundedReads } from "./bounded-reads.ts";

export interface WriteParts {
  readonly shared: Coordination;
  readonly protocols: Readonly<Record<BucketKindName, KeyProtocol>>;
  readonly gate: RequestGate;
  readonly quota: Quota;
  readonly bounded: BoundedReads;
  readonly keys: Parameters<typeof writeAboveQuota>[0];
}

export class WriteEntry {
  readonly #parts: WriteParts;
  readonly #routing: Stage<ClientWrite>;

  constructor(parts: WriteParts) {
    this.#parts = parts;
    this.#routing = parts.shared.node.stages.define("route", (writes) => {
      for (const write of writes) write.route();
    });
  }

  write(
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
  coordinate(
    { kind, bucket, key, request }: CoordinateMessage,
    budgetMs: number,
    waiter: Waiter<CoordinatedWrite>,
  ): void {
    const { gate, protocols } = this.#parts;
    const admitted = new AdmittedWrite(gate, waiter);
    try {
      const write = gate.pending(bucket, key, request, Math.max(0, budgetMs - MINT_MARGIN_MS));
      const protocol = protocols[write.place.bucket.kind.name];
      protocol.writeForwarded(
        kind === "insist" ? { ...write, isLastResort: true } : write,
        admitted,
      );
    } catch (thrown) {
      admitted.reject(thrown);
    }
  }
}

class ClientWrite implements Waiter<CoordinatedWrite> {
  readonly #parts: WriteParts;
  readonly #bucketName: string;
  readonly #key: Uint8Array;
  readonly #request: WriteRequest;
  #waiter: Waiter<WriteResult>;
  #place: KeyPlace | undefined = undefined;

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

  route(): void {
    const { gate, quota, protocols, shared } = this.#parts;
    const request = this.#request;
    try {
      this.#waiter = new AdmittedWrite(gate, this.#waiter);
      const write = gate.pending(this.#bucketName, this.#key, request, request.timeoutMs);
      const { bucket } = write.place;
      const allowed = quota.admitted(bucket, request);
      this.#place = write.place;
      if (request.session !== "") {
        expectSessions(bucket);
        shared.sessions.decode(request.session);
      }
      const protocol = protocols[bucket.kind.name];
      protocol.write(allowed === request ? write : { ...write, request: allowed }, this);
    } catch (thrown) {
      this.reject(thrown);
    }
  }

  resolve(written: CoordinatedWrite): void {
    this.#parts.bounded.written(this.#place!); // set before the protocol got the write
    this.#waiter.resolve(written);
  }

  reject(thrown: unknown): void {
    if (this.#place !== undefined) this.#parts.bounded.written(this.#place);
    const isAboveQuota = thrown instanceof HutchError && thrown.code === "quota-exceeded";
    if (isAboveQuota) settle(this.#waiter, this.#writeAboveQuota(thrown));
    else this.#waiter.reject(thrown);
  }

  async #writeAboveQuota(refusal: HutchError): Promise<WriteResult> {
    const result = await writeAboveQuota(
      this.#parts.keys,
      this.#bucketName,
      this.#key,
      this.#request,
    );
    if (result === undefined) throw refusal;
    return result;
  }
}
