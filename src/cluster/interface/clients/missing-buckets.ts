/**
 * Creating a bucket takes the role `admin`. The write of another token needs a bucket that *exists*: it is listed, or
 * is a database of the Redis port, or the table is too full to tell.
 *
 * Invariants:
 * - A write to a bucket that exists here waits for nothing, whichever members are down.
 * - `no-such-bucket` follows a round in which a majority of the members has compared its table with this node's.
 *   Without a majority the error is `unavailable`, so that the client tries another node.
 * - A node begins a round only after a pause that grows with the members. Meanwhile the last round counts.
 * - A delete depends on no round, because an old one could hide its key. It reads the key at a quorum instead.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { HutchError } from "../../../base/errors.ts";
import { preconditionFailed } from "../../../quorum/failed-condition.ts";
import type { WriteRequest, WriteResult } from "../../../quorum/operation.ts";
import { quorumOf, strictDefault } from "../../../quorum/parse-consistency.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";
import type { BucketExchange } from "../../local/node/bucket-exchange.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import type { QuotaParts } from "../../whole-buckets/sizes/above-quota.ts";

type NodeParts = NodeWith<"buckets" | "clock" | "config" | "view">;
export type KeyReader = Pick<QuotaParts["keys"], "read"> & { effectiveN(bucket: string): number };

export const ROUND_PAUSE_MS_MIN = 100;
/** So a node asks at most 50 members a second. */
export const ROUND_PAUSE_MS_A_MEMBER = 20;
export const NO_ACKS = { n: 0, ok: 0, primary: 0, hinted: 0, durable: 0 };

export class MissingBuckets {
  readonly #node: NodeParts;
  readonly #gate: RequestGate;
  readonly #exchange: BucketExchange;
  /** The running or the last round. It yields the number of other members that have responded. */
  #round: Promise<number> = Promise.resolve(0);
  #nextRoundMonoMs = -Infinity;

  constructor(node: NodeParts, gate: RequestGate, exchange: BucketExchange) {
    this.#node = node;
    this.#gate = gate;
    this.#exchange = exchange;
  }

  /** False may be out of date. */
  existsHere(name: string): boolean {
    const { buckets, config } = this.#node;
    return buckets.mayHoldKeys(name) || config.redisDatabases.includes(name);
  }

  /** Like `existsHere`, with what the members that are up know. */
  async exists(name: string): Promise<boolean> {
    if (!this.existsHere(name)) await this.#askMembers();
    return this.existsHere(name);
  }

  /** @throws HutchError `no-such-bucket`, or `unavailable` if this node cannot tell */
  async expect(name: string): Promise<void> {
    const { buckets, view } = this.#node;
    if (this.existsHere(name)) return;
    this.#gate.admit();
    const heardCount = 1 + (await this.#askMembers());
    if (this.existsHere(name)) return;
    // The entry may be damaged, or on its way with a change of kind.
    buckets.served(name);
    buckets.fences.expectWritable(name);
    const memberCount = 1 + view.others.length;
    if (heardCount >= quorumOf(memberCount))
      throw noSuchBucket(name, buckets.entryOf(name)?.isDeleted === true);
    throw new HutchError(
      "unavailable",
      `Cannot tell whether bucket "${name}" exists: this node does not know it, and reaches only ` +
        `${heardCount} of ${memberCount} members; check the name, or use another node`,
    );
  }

  /**
   * Stands before a write whose bucket does not exist here. Returns the result of a delete that has nothing to store,
   * or `undefined` if the write may go on. Throws as `expect`.
   */
  async intercept(
    keys: KeyReader,
    name: string,
    key: Uint8Array,
    request: WriteRequest,
  ): Promise<WriteResult | undefined> {
    if (request.kind !== "delete") return void (await this.expect(name));
    const { kind } = this.#node.buckets.served(name);
    const consistency = strictDefault(kind, keys.effectiveN(name));
    const { timeoutMs, session, condition } = request;
    const state = await keys.read(name, key, { consistency, timeoutMs, session });
    if (state.siblings.some(({ isDeleted }) => !isDeleted)) return undefined;
    if (condition.kind === "if-match") throw preconditionFailed(state);
    return {
      context: state.context,
      state,
      acks: NO_ACKS,
      session: state.session,
      isReplay: false,
      result: EMPTY_BYTES,
    };
  }

  #askMembers(): Promise<number> {
    const { clock, view } = this.#node;
    if (clock.monoMs() < this.#nextRoundMonoMs) return this.#round;
    this.#nextRoundMonoMs = Infinity;
    const pauseMs = Math.max(ROUND_PAUSE_MS_MIN, ROUND_PAUSE_MS_A_MEMBER * view.others.length);
    return (this.#round = this.#exchange
      .learnFromAll()
      .finally(() => (this.#nextRoundMonoMs = clock.monoMs() + pauseMs)));
  }
}

function noSuchBucket(name: string, isDeleted: boolean): HutchError {
  const create = `\`hutch buckets set ${name}\` and the properties that it needs`;
  const restore = `hutch snapshot restore PLACE --bucket ${name}`;
  const why = isDeleted
    ? `it was deleted; as an admin, restore it with \`${restore} --undelete\`, or create it again with ${create}`
    : `it does not exist; check the name, or as an admin create it with ${create}, ` +
      `or restore it from a backup with \`${restore}\``;
  return new HutchError("no-such-bucket", `Cannot write to bucket "${name}": ${why}`);
}
