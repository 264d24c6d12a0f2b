/**
 * A Redis command reads its key and writes it back, so an ordinary bucket loses acknowledged commands whenever two
 * nodes run those of one key. The first Redis write therefore makes its bucket strong, unless someone has chosen its
 * kind (`buckets/kind-choice.ts`).
 *
 * Invariant: a cluster stores no Redis write in an ordinary bucket of no chosen kind.
 *
 * A bucket that is *occupied* by keys or tombstones cannot become strong. A single node goes on serving it, because no
 * other node can take over a key. A cluster refuses its Redis writes.
 */
import { SecondChanceCache } from "../../../base/collections/second-chance.ts";
import { HutchError, attempt, messageOf } from "../../../base/errors.ts";
import { UNCHOSEN_NAMED_MAX, choiceRemedy } from "../../../administration/unchosen-kind.ts";
import { unattended } from "../../../ports/logger.ts";
import type { RequestGate } from "../../keys/request/request-gate.ts";
import type { BucketEntry } from "../../local/buckets/bucket-entry.ts";
import { FENCES_MAX, kindIsChanging } from "../../local/buckets/bucket-fences.ts";
import { CONFIGURED_BUCKETS_MAX } from "../../local/buckets/bucket-limits.ts";
import type { LocalNode } from "../../local/node/local-node.ts";
import type { BucketAdmin } from "./bucket-admin.ts";

/** An occupied bucket is looked at again after this time, because its tombstones may have been collected. */
const OCCUPIED_MS = 60_000;

interface Occupation {
  /** Another entry ends it, such as the bucket's deletion. */
  readonly entry: BucketEntry | undefined;
  readonly untilMonoMs: number;
}

export class AutomaticKind {
  readonly #node: LocalNode;
  readonly #gate: RequestGate;
  readonly #admin: BucketAdmin;
  /** The writes that wait for one bucket share its change. Beyond `FENCES_MAX` buckets they wait for a place. */
  readonly #changes = new Map<string, Promise<void>>();
  readonly #occupations = new SecondChanceCache<string, Occupation>(CONFIGURED_BUCKETS_MAX);
  /** The first buckets to which Redis clients have written here, although they are unchosen and occupied. */
  readonly #written = new Set<string>();
  #hasWarnedOfJoin = false;

  constructor(node: LocalNode, gate: RequestGate, admin: BucketAdmin) {
    this.#node = node;
    this.#gate = gate;
    this.#admin = admin;
  }

  start(): void {
    const { events } = this.#node;
    for (const signal of [events.layoutsChanged, events.viewChanged])
      signal.on(() => this.#warnOfJoin());
  }

  /** Whether a Redis write may go to the bucket with the kind that it has now. */
  isDecided(name: string): boolean {
    if (!this.#isUnchosen(name)) return true;
    return this.#node.view.others.length === 0 && this.#isKnownOccupied(name);
  }

  /** Nodes that cannot have strong buckets were configured so by choice. */
  #isUnchosen(name: string): boolean {
    const { strong, kindChosen } = this.#node.buckets.served(name).properties;
    return !strong && kindChosen !== true && this.#admin.strongObstacle === undefined;
  }

  #isKnownOccupied(name: string): boolean {
    const { buckets, clock } = this.#node;
    const known = this.#occupations.get(name);
    return (
      known !== undefined &&
      known.entry === buckets.entryOf(name) &&
      clock.monoMs() < known.untilMonoMs
    );
  }

  #noteOccupied(name: string): void {
    const { buckets, clock } = this.#node;
    const occupation = { entry: buckets.entryOf(name), untilMonoMs: clock.monoMs() + OCCUPIED_MS };
    this.#occupations.set(name, occupation, 1);
  }

  /**
   * Resolves when `isDecided` holds. The change goes on after the deadline.
   *
   * @throws HutchError `kind-not-chosen`, `too-many-buckets` or `unavailable`
   */
  async decide(name: string, deadlineMonoMs: number): Promise<void> {
    // This node has the new kind before the others have lifted their fences.
    if (this.isDecided(name) && !this.#changes.has(name)) return;
    if (!this.#isKnownOccupied(name))
      await this.#node.work.deadlines.within(this.#sharedChange(name), deadlineMonoMs, () =>
        kindIsChanging(name),
      );
    const isOccupied = this.#isUnchosen(name) && this.#isKnownOccupied(name);
    if (isOccupied && this.#written.size < UNCHOSEN_NAMED_MAX) this.#written.add(name);
    if (this.isDecided(name)) return;
    if (!isOccupied) throw kindIsChanging(name);
    throw new HutchError(
      "kind-not-chosen",
      `Cannot run a Redis write in bucket "${name}": it is an ordinary bucket with keys or tombstones, ` +
        `which can lose acknowledged commands in a cluster; ${choiceRemedy(name)}`,
    );
  }

  #sharedChange(name: string): Promise<void> {
    if (this.#changes.size >= FENCES_MAX && !this.#changes.has(name)) throw kindIsChanging(name);
    return this.#changes.getOrInsertComputed(name, () =>
      this.#change(name).finally(() => this.#changes.delete(name)),
    );
  }

  async #change(name: string): Promise<void> {
    this.#gate.admitChange();
    try {
      if ((await this.#admin.makeStrongUnlessChosen(name)) === "occupied") this.#noteOccupied(name);
    } catch (thrown) {
      if (!this.isDecided(name)) throw this.#refusalOf(name, thrown);
    }
  }

  /** The command itself has not been sent, so its retry is safe whatever has become of the change. */
  #refusalOf(name: string, thrown: unknown): unknown {
    if (!(thrown instanceof HutchError) || thrown.retry === "no") return thrown;
    const { view } = this.#node;
    const [down] = view.down;
    if (down === undefined && thrown.retry === "safe") return thrown;
    const why =
      down === undefined
        ? messageOf(thrown)
        : `node "${view.nameOf(down)}" is down; start it, or remove it`;
    return new HutchError(
      "unavailable",
      `Cannot run the first Redis write in bucket "${name}", which makes it strong and needs all nodes: ${why}`,
      { cause: thrown },
    );
  }

  /** The buckets that this node knows to be Redis databases, and that have no chosen kind. */
  unchosenDatabases(): readonly string[] {
    const { buckets, config } = this.#node;
    return [...new Set([...this.#written, ...config.redisDatabases])]
      .filter((name) => buckets.isKnown(name) && this.#isServedUnchosen(name))
      .slice(0, UNCHOSEN_NAMED_MAX);
  }

  /** A bucket that this node cannot serve has a finding of its own. */
  #isServedUnchosen(name: string): boolean {
    return attempt(HutchError, () => this.#isUnchosen(name)) === true;
  }

  /** Those of the buckets whose Redis writes a cluster refuses. One that cannot be looked at now counts among them. */
  async refusedAmong(names: readonly string[]): Promise<readonly string[]> {
    const refused: string[] = [];
    for (const name of names
      .filter((each) => this.#isServedUnchosen(each))
      .slice(0, UNCHOSEN_NAMED_MAX))
      if (await this.#mayBeOccupied(name)) refused.push(name);
    return refused;
  }

  async #mayBeOccupied(name: string): Promise<boolean> {
    if (this.#isKnownOccupied(name)) return true;
    try {
      if (!(await this.#admin.isOccupied(name))) return false;
      this.#noteOccupied(name);
    } catch (thrown) {
      if (!(thrown instanceof HutchError)) throw thrown;
    }
    return true;
  }

  /** Both nodes log this, because the operator may be watching either. Upstash clients may use any bucket. */
  #warnOfJoin(): void {
    const { view, buckets, logger } = this.#node;
    const isFirstJoin = view.layouts[0]!.members.length === 1 && view.planned.size > 1;
    this.#hasWarnedOfJoin &&= isFirstJoin;
    if (!isFirstJoin || buckets.isUnfetched || this.#hasWarnedOfJoin) return;
    this.#hasWarnedOfJoin = true;
    void unattended(logger, "redis_databases_not_checked", async () => {
      const names = new Set([...this.unchosenDatabases(), ...buckets.names()]);
      const refused = await this.refusedAmong([...names]);
      if (refused.length === 0) return;
      const remedy = `if Redis clients write to one of them, ${choiceRemedy(refused[0]!)}`;
      logger.warn("redis_writes_refused", { buckets: refused.join(), remedy });
    });
  }
}
