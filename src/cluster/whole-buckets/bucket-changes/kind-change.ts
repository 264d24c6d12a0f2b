/**
 * Changes the kind of a bucket by an atomic commit of all members (docs/internals/decisions/buckets.md). One kind
 * cannot read the keys of another, so no write may be acknowledged under the old kind once the bucket was found empty.
 *
 *   1. fence     every member refuses writes to the bucket, and waits for those in flight
 *   2. inspect   every member checks its replicas, hints and caches; all are asked again until each has finished
 *   3. vote      every member checks what has arrived since, such as a hint, and stores the new entry as its vote
 *   4. lift      every member adopts the entry and serves the bucket again
 *
 * Invariant: the change is committed exactly when all members have voted for it. The voters can find that out without
 * the proposer (`kind-voter.ts`). The member with the lowest id is fenced first, which orders concurrent changes.
 *
 * A quorum scan precedes step 1, so a bucket in use is never fenced. The proposer votes first. Other changes of
 * properties wait, so that they cannot restore the old kind. Tombstones and expired values do not count as keys, unless
 * the bucket becomes strong. It then accepts only those of its own timeline, because a leader would overwrite any other
 * tombstone without superseding the deleted value.
 */
import { HutchError, messageOf } from "../../../base/errors.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { BucketEntry } from "../../local/buckets/bucket-entry.ts";
import type {
  AllowedContent,
  Attempt,
  Ballot,
  FenceQuestion,
} from "../../local/buckets/fence-messages.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { isExpected } from "../../peers/topics.ts";
import { type KindVoter, isStillScanning } from "./kind-voter.ts";

type NodeParts = NodeWith<"id" | "buckets" | "view" | "tick">;

/** A round of a long inspection takes a second. After the last one the change fails with `unavailable`. */
const INSPECTION_ROUNDS_MAX = 600;

export interface KindChange {
  readonly bucket: string;
  /** The entry against which the request was checked. */
  readonly base: BucketEntry | undefined;
  readonly allowed: AllowedContent;
  /** Makes the new entry. It is called while no member takes writes, and may throw to refuse the change. */
  propose(): Promise<BucketEntry> | BucketEntry;
}

/**
 * Returns false, with nothing changed, if a concurrent change has intervened.
 *
 * @throws HutchError `bucket-not-empty` or `unavailable` with nothing changed, and
 * `write-indeterminate` if a member stopped responding during the vote
 */
export async function changeKind(
  node: NodeParts,
  voter: KindVoter,
  change: KindChange,
): Promise<boolean> {
  return new Proposer(node, voter, change).run();
}

class Proposer {
  readonly #node: NodeParts;
  readonly #voter: KindVoter;
  readonly #change: KindChange;
  readonly #attempt: Attempt;
  readonly #members: readonly NodeId[];
  /** The members that may hold the fence, and have not failed to respond. */
  readonly #fenced = new Set<NodeId>();

  constructor(node: NodeParts, voter: KindVoter, change: KindChange) {
    this.#node = node;
    this.#voter = voter;
    this.#change = change;
    this.#attempt = { bucket: change.bucket, proposer: node.id, attempt: node.tick() };
    this.#members = [node.id, ...node.view.others].sort();
  }

  async run(): Promise<boolean> {
    expectAllUp(this.#node, this.#change.bucket);
    let ballot: Ballot | undefined;
    try {
      ballot = await this.#prepare();
    } finally {
      // No voter has been asked yet, so the proposer may abort alone.
      if (ballot === undefined)
        await this.#voter.announce([...this.#fenced], this.#attempt, undefined);
    }
    return ballot !== undefined && this.#decide(ballot);
  }

  /** Everything up to the proposer's own vote. */
  async #prepare(): Promise<Ballot | undefined> {
    const { id, buckets } = this.#node;
    const { bucket, base, allowed } = this.#change;
    const layoutVersion = this.#node.view.readLayout.version;
    const fence = { ...this.#attempt, kind: "fence" } as const;
    // A proposer that has lost to another one learns that from the first member, and does not fence the others.
    for (const members of [this.#members.slice(0, 1), this.#members.slice(1)]) {
      for (const member of members) this.#fenced.add(member);
      if (!(await this.#allAgree(members, fence)) || buckets.entryOf(bucket) !== base)
        return undefined;
    }
    if (!(await this.#inspect())) return undefined;
    // Keys may have moved to a member that was inspected before they arrived.
    if (this.#node.view.readLayout.version !== layoutVersion) return undefined;
    const voters = this.#members.filter((member) => member !== id);
    const ballot = { ...this.#attempt, entry: await this.#change.propose(), voters };
    return (await this.#allAgree([id], { ...ballot, kind: "vote", allowed })) ? ballot : undefined;
  }

  /** Each round renews the fences of the members that have finished, and shows that all still respond. */
  async #inspect(): Promise<boolean> {
    const inspect = { ...this.#attempt, kind: "inspect", allowed: this.#change.allowed } as const;
    for (let round = 1; ; round++) {
      try {
        return await this.#allAgree(this.#members, inspect);
      } catch (thrown) {
        if (!isStillScanning(thrown) || round === INSPECTION_ROUNDS_MAX) throw thrown;
      }
    }
  }

  async #decide(ballot: Ballot): Promise<boolean> {
    const vote = { ...ballot, kind: "vote", allowed: this.#change.allowed } as const;
    let isUnanimous = false;
    let failure: HutchError | undefined;
    try {
      isUnanimous = await this.#allAgree(ballot.voters, vote);
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
      failure = thrown;
    }
    if (isUnanimous) {
      await this.#voter.announce(this.#members, ballot, ballot.entry);
      return true;
    }
    const outcome = await this.#voter.resolve(ballot);
    if (outcome === "committed") return true;
    if (outcome === "aborted" && failure === undefined) return false;
    if (outcome === "aborted") throw failure;
    throw new HutchError(
      "write-indeterminate",
      `Cannot tell whether bucket "${ballot.bucket}" has changed its kind: a node did not respond in the vote; ` +
        "the bucket is unavailable until that node responds or is removed",
      { cause: failure },
    );
  }

  /** Waits for all responses, so that no request is overtaken by the abort. */
  async #allAgree(members: readonly NodeId[], question: FenceQuestion): Promise<boolean> {
    const results = await Promise.allSettled(members.map((id) => this.#ask(id, question)));
    const failures = results.filter((result) => result.status === "rejected");
    for (const { reason } of failures) if (!isStillScanning(reason)) throw reason;
    if (results.some((result) => result.status === "fulfilled" && !result.value)) return false;
    if (failures.length > 0) throw failures[0]!.reason;
    return true;
  }

  async #ask(member: NodeId, question: FenceQuestion): Promise<boolean> {
    const verdict = await this.#voter.ask(member, question).catch((thrown: unknown) => {
      throw this.#failureOf(member, thrown);
    });
    if (verdict !== "occupied") return verdict === "yes";
    const isStrong = question.kind === "vote" && question.entry.explicit.strong === true;
    const what = isStrong || this.#change.allowed === "nothing" ? "keys or tombstones" : "keys";
    throw new HutchError(
      "bucket-not-empty",
      refusalText(this.#node, this.#change.bucket, member, `holds ${what} of it; use a new bucket`),
    );
  }

  #failureOf(member: NodeId, thrown: unknown): unknown {
    if (!isExpected(thrown) || isStillScanning(thrown) || member === this.#node.id) return thrown;
    if (!(thrown instanceof HutchError)) this.#fenced.delete(member);
    return unavailable(
      this.#node,
      this.#change.bucket,
      member,
      `has failed to respond (${messageOf(thrown)})`,
    );
  }
}

/** @throws HutchError `unavailable` unless every member is up, as a change of kind needs */
export function expectAllUp(node: NodeParts, bucket: string): void {
  const down = [node.id, ...node.view.others].sort().find((id) => !node.view.isUp(id));
  if (down !== undefined) throw unavailable(node, bucket, down, "is down");
}

function unavailable(node: NodeParts, bucket: string, member: NodeId, state: string): HutchError {
  const text = refusalText(node, bucket, member, `${state}; retry when every node is up`);
  return new HutchError("unavailable", text);
}

function refusalText({ view }: NodeParts, bucket: string, member: NodeId, state: string): string {
  return `Cannot change the kind of bucket "${bucket}": node "${view.nameOf(member)}" ${state}`;
}
