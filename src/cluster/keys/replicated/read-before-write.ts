/** The quorum read before a write that depends on more than the coordinator's own replica may hold. */
import { equalBytes } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { decodeChange, takesAway } from "../../../causality/change.ts";
import { type Dots, satisfies, seenOf } from "../../../causality/session-token.ts";
import { decodeAbridged } from "../../../causality/abridged-record.ts";
import type { Record } from "../../../causality/record.ts";
import { deathOf } from "../../../causality/retention.ts";
import { knowsAll } from "../../../causality/siblings.ts";
import { type WriteRequest, dependsOnStored } from "../../../quorum/operation.ts";
import { quorumOf } from "../../../quorum/parse-consistency.ts";
import { unavailable } from "../request/errors.ts";
import type { Coordination } from "./coordination.ts";
import { isReadAlready } from "./forwarding-replica.ts";
import { gatherQuorum } from "./coordinate-get.ts";
import type { KeyPlace } from "../../local/buckets/bucket-properties.ts";
import { type PendingWrite, inTime } from "../request/pending-write.ts";
import { isRefusal, isSuspectState } from "../../local/replica/replica-rules.ts";
import { decodeStored } from "../../local/keyspace/replica-store.ts";
import type { ReplicaSet } from "../../local/view/replica-set.ts";
import type { NodeWith } from "../../local/node/local-node.ts";

type NodeParts = NodeWith<"store" | "clock" | "cluster" | "data" | "work" | "nowMs">;

const AGAIN_MS = 25;

export class ReadBeforeWrite {
  readonly #shared: Coordination;
  readonly #node: NodeParts;

  constructor(shared: Coordination) {
    this.#shared = shared;
    this.#node = shared.node;
  }

  /**
   * Decides whether the write needs a quorum read first. A condition is evaluated against a quorum, and a delete
   * without a context deletes the values that a quorum holds. Neither a session's earlier writes nor the single dots of
   * the context may become siblings of this write.
   */
  isNeeded(write: PendingWrite, set: ReplicaSet): boolean {
    if (alwaysReadsFirst(write.request) || this.#mayBeTouched(write)) return true;
    if (isSecondOffer(write)) return true;
    return this.#mayLackReplaced(write, set) || this.#lacksDots(write);
  }

  /**
   * A blind put replaces what its coordinator holds. The first replica has coordinated the earlier ones itself, unless
   * it has been away. Any other coordinator may lack the last acknowledged value, which would stay as a sibling.
   */
  #mayLackReplaced(write: PendingWrite, { owners, view }: ReplicaSet): boolean {
    if (!replacesBlindly(write)) return false;
    const isFirst = owners[0] === view.self && write.mayBeStored !== true;
    return !isFirst || !this.#node.cluster.steadiness.isSteadyCoordinator(view);
  }

  #lacksDots(write: PendingWrite): boolean {
    const { request, place } = write;
    if (request.session === "" && request.context === "") return false;
    const { tokens } = this.#node.data;
    const seen = this.#seenBefore(write);
    // A memo records the totals of the counters that a write removes (`causality/memos.ts`). Any version that the
    // local replica lacks may be a counter, so it has to hold everything that the context covers.
    const { context } = request;
    const counts = context === "" ? [] : tokens.decode(place.fingerprint, context).entries;
    const dots = [...seen, ...counts];
    return dots.length > 0 && !satisfies(this.#held(place), dots);
  }

  /**
   * The local replica may have missed an extension of the expiry. An update would then take a live CRDT for an expired
   * one, and remove its parts.
   */
  #mayBeTouched({ request, place }: PendingWrite): boolean {
    if (request.kind !== "patch") return false;
    const stored = this.#node.data.replica.read(place);
    return stored !== undefined && deathOf(stored.value) <= this.#node.nowMs();
  }

  /** The local replica's state. Its values are views, valid until the next `await`. */
  #held(place: KeyPlace): Record {
    const stored = this.#node.data.replica.read(place);
    return stored === undefined ? [] : decodeStored(stored.value);
  }

  /**
   * The dots that the write must know. The vector of a context is applied with the write, but its single dots can be
   * replaced only if they are stored here.
   */
  #seenBefore({ request: { session, context }, place }: PendingWrite): Dots {
    const { sessions } = this.#shared;
    const seen = session === "" ? [] : seenOf(sessions.decode(session), place)?.dots;
    const named =
      context === "" ? [] : this.#node.data.tokens.decode(place.fingerprint, context).dots;
    return [...(seen ?? []), ...named];
  }

  /** Whether the replica that has forwarded the write has made its read unnecessary. */
  isDone(write: PendingWrite): boolean {
    return isReadAlready(this.#shared.node, write) && !this.#lacksDots(write);
  }

  /** Merges the state of a quorum into the local replica, so that the write is decided on both. */
  async read(write: PendingWrite): Promise<void> {
    const halfTimeMs = (this.#node.clock.monoMs() + write.mintByMonoMs) / 2;
    const value = await this.#readQuorum(write, halfTimeMs);
    if (value === undefined) return;
    // Blind puts can be most of the load, and their coordinator nearly always has that state.
    const stored = replacesBlindly(write) ? this.#node.data.replica.read(write.place) : undefined;
    if (stored === undefined || !equalBytes(stored.value, value)) await this.#join(write, value);
  }

  /**
   * Conditions and strict deletes require the quorum. Other writes continue without it.
   *
   * @param halfTimeMs a read whose replicas are up but have no link is repeated until then
   */
  async #readQuorum(write: PendingWrite, halfTimeMs: number): Promise<Uint8Array | undefined> {
    const { place, request } = write;
    const isOptional = this.#isOptional(write);
    const deadlineMonoMs = isOptional ? halfTimeMs : write.deadlineMonoMs;
    const { n, isSloppy } = request.consistency;
    const r = quorumOf(n);
    const pr = isSloppy && !dependsOnStored(request) ? 0 : r;
    const consistency = { ...request.consistency, r, pr, level: "" } as const;
    const { timeoutMs, trace, waits } = request;
    const dots = this.#seenBefore(write);
    const outlivedHlc = pr === r ? this.#shared.sessions.outlivedHlc() : 0;
    const isSatisfied = (record: Record): boolean => satisfies(record, dots, outlivedHlc);
    const isEager = isOptional;
    const options = { consistency, deadlineMonoMs, timeoutMs, isSatisfied, isEager, trace, waits };
    try {
      return (await gatherQuorum(this.#shared, place, options)).value;
    } catch (thrown) {
      const needsQuorum = dependsOnStored(request) || (!isSloppy && request.consistency.w >= r);
      if ((needsQuorum && !isOptional) || !(thrown instanceof HutchError)) throw thrown;
      if (thrown.code !== "read-timeout" || request.consistency.w === 1) return undefined;
    }
    // The write would wait for the same links, and then succeed without having read.
    const { clock } = this.#node;
    if (clock.monoMs() + AGAIN_MS >= halfTimeMs) return undefined;
    await clock.sleep(AGAIN_MS);
    return this.#readQuorum(write, halfTimeMs);
  }

  /** True if the read only spares the key a sibling. */
  #isOptional(write: PendingWrite): boolean {
    const { request } = write;
    if (!replacesBlindly(write) && !isSecondOffer(write)) return false;
    return !(alwaysReadsFirst(request) || this.#lacksDots(write));
  }

  /**
   * No version may be assigned before this settles. A new local dot would imply that this replica had seen `value`, and
   * the others would drop it.
   */
  async #join(write: PendingWrite, value: Uint8Array): Promise<void> {
    const { place, request } = write;
    const shown = decodeAbridged(value);
    const { store } = this.#node;
    // Most commands are no deletes, and must not fetch missed values into the reserve. Another replica runs them.
    const isShort = request.condition.kind === "command" && !store.hasRoomFor("put");
    if (isShort && !knowsAll(this.#held(place), shown)) store.expectRoomFor("put");
    const options = { encoded: value, isFromPeer: true };
    const merging = this.#node.data.replica.mergeAhead(place, shown, options);
    try {
      const { durable } = await inTime(this.#node, merging, write);
      durable?.catch(() => undefined); // the write itself follows it in the log
    } catch (thrown) {
      if (mayGoOnWithout(thrown, request)) return;
      throw thrown;
    }
    // A replica may know a version that has replaced it, and that has not arrived here yet.
    if (dependsOnStored(request) && !knowsAll(this.#held(place), shown))
      throw unavailable("write", 0, request.consistency.w);
  }
}

/** Another replica may have the first version (`replica/second-offer.ts`). A write at `ONE` waits for none. */
function isSecondOffer({ doubted, request }: PendingWrite): boolean {
  return doubted.length > 0 && request.consistency.w > 1;
}

/** True for a put that is meant to replace all acknowledged values without naming them. */
export function replacesBlindly({ request, place }: PendingWrite): boolean {
  const { kind, context, condition, consistency } = request;
  if (kind !== "put" || context !== "" || condition.kind !== "none") return false;
  const { conflicts, blindPut } = place.bucket.properties;
  return consistency.w > 1 && conflicts === "siblings" && blindPut === "supersede";
}

/** True whatever the coordinator holds. A put with `keep` would copy an expiry that a missed touch has extended. */
export function alwaysReadsFirst(request: WriteRequest): boolean {
  if (dependsOnStored(request) || (request.context === "" && isTakingAway(request))) return true;
  return request.kind !== "patch" && request.expiry.kind === "keep";
}

/**
 * True for a delete, or a PATCH that removes something. Without a context, these remove the state that a quorum holds.
 */
function isTakingAway({ kind, value }: WriteRequest): boolean {
  return kind === "delete" || (kind === "patch" && takesAway(decodeChange(value)));
}

/** True if a write may be decided without the state from its quorum read, which `thrown` has kept from being merged. */
function mayGoOnWithout(thrown: unknown, request: WriteRequest): boolean {
  // A quorum of the replicas lacks the state and none vouches for it, so it is quarantined.
  if (isSuspectState(thrown)) return true;
  // A temporary or local error does not justify leaving values behind that a delete should remove.
  return thrown instanceof HutchError && !dependsOnStored(request) && !isRefusal(thrown);
}
