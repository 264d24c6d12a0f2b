/**
 * The route of a write to a cache. Its only candidate is the key's primary. If that node is silent or denies being the
 * primary, the write goes to the node that is the primary a moment later, until its time is over.
 */
import { equalBytes } from "../../../base/bytes.ts";
import { type Waiter, settle } from "../../../base/concurrency/waiter.ts";
import { HutchError } from "../../../base/errors.ts";
import type { Dotted } from "../../../causality/record.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import { mayBeOvertaken } from "../../local/replica/second-offer.ts";
import {
  type CoordinatedWrite,
  type PendingWrite,
  mayBeMintedTwice,
} from "../request/pending-write.ts";
import { WriteRoute } from "../request/write-route.ts";

/** The pause before a retry. */
export const AGAIN_MS = 25;

export interface Primaries {
  primaryOf(place: KeyPlace): NodeId | undefined;
  writeHere(write: PendingWrite): CoordinatedWrite | Promise<CoordinatedWrite>;
}

export class CacheRoute extends WriteRoute {
  readonly #keys: Primaries;
  #asked: NodeId | undefined = undefined;

  constructor(
    node: LocalNode,
    keys: Primaries,
    write: PendingWrite,
    waiter: Waiter<CoordinatedWrite>,
  ) {
    super(node, write, waiter);
    this.#keys = keys;
  }

  protected candidates(): readonly NodeId[] {
    const primary = this.#keys.primaryOf(this.write.place);
    this.#asked = primary ?? this.#asked;
    return primary === undefined ? [] : [primary];
  }

  protected decideHere(): void {
    let written: CoordinatedWrite | Promise<CoordinatedWrite>;
    try {
      written = this.#keys.writeHere(this.write);
    } catch (thrown) {
      return this.reject(thrown);
    }
    settle(this, written);
  }

  protected mayRepeat(_primary: NodeId, hasResponded: boolean): boolean {
    return !hasResponded && mayBeMintedTwice(this.write.request);
  }

  protected override goesOnAfter(error: HutchError, primary: NodeId): boolean {
    return isOutOfTurn(this.node, this.write.place, primary, error);
  }

  protected override get hasSuccessor(): boolean {
    return true;
  }

  protected override afterLast(): void {
    if (this.leftMs > AGAIN_MS) this.beginAfter(AGAIN_MS);
    else this.fail(noAnswer(this.node, this.#asked));
  }
}

/**
 * For a second offer (`replica/second-offer.ts`). A cache keeps neither write ids nor tombstones, so a put knows itself
 * by its value, and an absent key may have had it and a later value.
 *
 * @throws HutchError `write-indeterminate` if the write may have been applied and then replaced
 */
export function isAppliedAlready(
  { request, offeredHlc, doubted }: PendingWrite,
  held: Dotted | undefined,
  primary: NodeId,
): boolean {
  if (held === undefined ? request.kind === "delete" : held.counter <= offeredHlc) return false;
  const isOwnPut = request.kind === "put" && doubted.includes(primary);
  if (isOwnPut && held !== undefined && equalBytes(held.payload.value, request.value)) return true;
  throw mayBeOvertaken();
}

/** True if the refusal says that another node is the primary, or soon will be. */
export function isOutOfTurn(
  node: LocalNode,
  place: KeyPlace,
  asked: NodeId,
  thrown: unknown,
): boolean {
  if (!(thrown instanceof HutchError)) return false;
  if (thrown.code === "shutting-down") return asked !== node.id;
  // A change of kind waits for this request, so the request must not wait for that change.
  return thrown.code === "unavailable" && !node.buckets.fences.has(place.bucket.name);
}

export function noAnswer({ view }: LocalNode, asked: NodeId | undefined): HutchError {
  const why =
    asked === undefined
      ? "no node serves yet"
      : `node "${view.nameOf(asked)}" holds the key and does not respond`;
  return new HutchError("unavailable", `Cannot reach the cache: ${why}`);
}
