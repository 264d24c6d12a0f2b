/** Admits requests, and counts those in flight: a shutdown and a layout change wait for them. */
import { assert } from "../../../base/assert.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Waiter } from "../../../base/concurrency/waiter.ts";
import type { WriteRequest } from "../../../quorum/operation.ts";
import type { BucketKindName } from "../../../quorum/bucket-kind.ts";
import { kindIsChanging } from "../../local/buckets/bucket-fences.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { Epoch } from "../../local/node/operation-epochs.ts";
import { shuttingDown } from "./errors.ts";
import { misfitOf, raisedToStrong, refuseImpossibleWrite } from "./impossible-write.ts";
import { type PendingWrite, pendingWrite } from "./pending-write.ts";

type NodeParts = NodeWith<"config" | "clock" | "time" | "buckets" | "work" | "view">;

/** A node that has just been paused may have missed changes in the cluster. */
export interface PauseCheck {
  check(): void;
}

/** A node that is cut off may have to refuse writes that are meant to last. */
export interface WriteCheck {
  expectWritable(): void;
}

export class RequestGate {
  isClosed = false;
  readonly #node: NodeParts;
  readonly #guard: PauseCheck | undefined;
  readonly #lease: WriteCheck | undefined;

  /** @param guard omitted by a test without membership, as is `lease` */
  constructor(node: NodeParts, guard?: PauseCheck, lease?: WriteCheck) {
    this.#node = node;
    this.#guard = guard;
    this.#lease = lease;
  }

  /** Runs before every client request. */
  admit(): void {
    this.#guard?.check();
    if (this.isClosed) throw shuttingDown();
    this.#node.time.trusted.expectNotOutvoted();
    // A layout change does not wait for the requests of a node that is no member.
    if (!this.#node.view.isMember)
      throw new HutchError("unavailable", "Cannot take the request: the node is not a member yet");
  }

  /** Runs before a change of a bucket's properties. */
  admitChange(): void {
    this.admit();
    this.#lease?.expectWritable();
  }

  /** Admits a write, which is in flight until `leave` is called with the result. */
  enter(): Epoch {
    this.admit();
    const { foreground, writes } = this.#node.work;
    foreground.operations++;
    foreground.inFlight++;
    return writes.enter();
  }

  leave(epoch: Epoch): void {
    const { foreground, writes } = this.#node.work;
    foreground.inFlight--;
    writes.leave(epoch);
  }

  /** Runs `work` between `enter` and `leave`. */
  async counted<Result>(work: () => Promise<Result>): Promise<Result> {
    const epoch = this.enter();
    try {
      return await work();
    } finally {
      this.leave(epoch);
    }
  }

  /**
   * The place for a write that does not go through `pending`. It must be called between `enter` and `leave`.
   *
   * @param kind that the write was prepared for; the write is refused if the bucket has another one by now
   */
  placeForWrite(bucketName: string, key: Uint8Array, kind: BucketKindName): KeyPlace {
    const node = this.#node;
    node.buckets.fences.expectWritable(bucketName);
    const bucket = node.buckets.served(bucketName);
    if (bucket.kind.name !== kind) throw kindIsChanging(bucketName);
    if (kind === "replicated") this.#lease?.expectWritable();
    return node.buckets.placeOf(bucket, key);
  }

  /** A value from a backup for a strong key. The limits of the bucket do not apply to it. */
  pendingRestore(
    bucketName: string,
    key: Uint8Array,
    request: WriteRequest,
    mintWithinMs: number,
  ): PendingWrite {
    const place = this.placeForWrite(bucketName, key, "strong");
    return pendingWrite(this.#node.clock, place, key, request, mintWithinMs);
  }

  /** Throws for a write that can never succeed. */
  pending(
    bucketName: string,
    key: Uint8Array,
    given: WriteRequest,
    mintWithinMs: number,
  ): PendingWrite {
    const node = this.#node;
    node.buckets.fences.expectWritable(bucketName);
    const bucket = node.buckets.served(bucketName);
    const request = bucket.kind.name === "strong" ? raisedToStrong(given) : given;
    // A default that does not fit is that of the kind which the bucket had when the request arrived.
    if (request.consistency.isDefault && misfitOf(bucket.kind, request.consistency) !== undefined)
      throw kindIsChanging(bucketName);
    refuseImpossibleWrite(bucket.properties, request, node.config.isDurable);
    // A strong write needs a majority of the replicas in any case, and a cache may lose its entries.
    if (bucket.kind.name === "replicated") this.#lease?.expectWritable();
    return pendingWrite(node.clock, node.buckets.placeOf(bucket, key), key, request, mintWithinMs);
  }
}

/** A request of another node, between entering the gate and leaving it. */
export class AdmittedPeerRequest<Result> implements Waiter<Result> {
  readonly #gate: RequestGate;
  readonly #waiter: Waiter<Result>;
  #epoch: Epoch | undefined;

  /** Throws if the gate refuses the request. */
  constructor(gate: RequestGate, waiter: Waiter<Result>) {
    this.#gate = gate;
    this.#waiter = waiter;
    this.#epoch = gate.enter();
  }

  resolve(result: Result): void {
    this.#leave();
    this.#waiter.resolve(result);
  }

  reject(thrown: unknown): void {
    this.#leave();
    this.#waiter.reject(thrown);
  }

  #leave(): void {
    assert(this.#epoch !== undefined, "a request ends once");
    this.#gate.leave(this.#epoch);
    this.#epoch = undefined;
  }
}
