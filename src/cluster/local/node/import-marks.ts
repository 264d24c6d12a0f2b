/**
 * The times until which an import of an export or a restore may have written each bucket. Their keys keep old
 * timestamps. A waiting deletion must not take them for keys from hints (`deletion/late-pass.ts`), and a watch must not
 * take them for keys that have only moved (`watching/change-feed.ts`).
 *
 *   key     system key `import/<bucket>`       value   u8 1 | hybrid timestamp u64
 *
 * Invariants:
 * - The import of a key begins only when half of the members have stored a mark that is later than that moment.
 * - A node's mark never falls, unless its entry `FORGOTTEN` has risen to the lost mark or to the time of the loss.
 */
import { utf8Text } from "../../../base/bytes.ts";
import { DecodeError } from "../../../base/encoding/byte-reader.ts";
import { type Message, message, struct, text, u64 } from "../../../base/encoding/message-table.ts";
import { HutchError, attempt } from "../../../base/errors.ts";
import { HLC_STEPS_PER_MS, wallMsOfHlc } from "../../../causality/hlc.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { WriteBatch } from "../../../storage/store.ts";
import { hear, isExpected, survey } from "../../peers/topics.ts";
import { OwnTable } from "../keyspace/own-table.ts";
import type { LocalNode } from "./local-node.ts";

export const IMPORT_MARKS = new OwnTable("import/", {
  afterDamage: "rewritten",
  afterRestore: "amended",
});
/** A further bucket displaces the oldest mark, which counts as forgotten. */
export const IMPORT_MARKS_MAX = 1000;
/** A mark covers this time, so a long import costs each member one message and one sync in it. */
export const MARK_MS = 10_000;
const CALL_TIMEOUT_MS = 5000;
/** The watches of a bucket share the responses of the members for this long. */
const HEARD_MS = 1000;
/** No bucket has this name. */
const FORGOTTEN = "*";

export interface KnownImports {
  /** The bucket's mark; 0 for none. */
  readonly untilHlc: number;
  /** Marks up to this time may be missing. */
  readonly forgottenHlc: number;
}

type Heard = Promise<ReadonlyMap<NodeId, KnownImports>>;

export const IMPORT_MARK: Message<number> = message(u64, 1);
/** The receiver raises its mark to `untilHlc`, which is 0 in a mere question. */
export const IMPORTS_QUESTION = message(struct({ bucket: text(63), untilHlc: u64 }), 1);
export const IMPORTS_ANSWER: Message<KnownImports> = message(
  struct({ untilHlc: u64, forgottenHlc: u64 }),
  1,
);

export class ImportMarks {
  readonly #node: LocalNode;
  readonly #marks = new Map<string, number>();
  /** The marks that this node has sent for its own imports. */
  readonly #sent = new Map<string, { readonly untilHlc: number; readonly stored: Promise<void> }>();
  readonly #heard = new Map<string, { readonly untilMonoMs: number; readonly answers: Heard }>();

  constructor(node: LocalNode) {
    this.#node = node;
    let isReadable = true;
    const isWhole = IMPORT_MARKS.read(node.store, (rest, value) => {
      const hlc = attempt(DecodeError, () => IMPORT_MARK.decode(value));
      if (hlc === undefined) isReadable = false;
      else this.#marks.set(utf8Text(rest) ?? FORGOTTEN, hlc);
    });
    if (!isWhole || !isReadable) this.#noteLoss();
    node.data.state.afterDamage(IMPORT_MARKS, () => this.#rewrite());
    node.data.state.afterRestore(IMPORT_MARKS, () => {
      this.#noteLoss();
      return this.#rewrite();
    });
  }

  /** Precedes the import of each key. Throws `unavailable`. */
  announce(bucket: string): Promise<void> {
    const nowHlc = this.#node.tick();
    const sent = this.#sent.get(bucket);
    if (sent !== undefined && nowHlc < sent.untilHlc) return sent.stored;
    if (this.#sent.size >= IMPORT_MARKS_MAX) this.#sent.clear();
    const untilHlc = nowHlc + MARK_MS * HLC_STEPS_PER_MS;
    const stored = this.#storeAtHalf(bucket, untilHlc).catch((thrown: unknown) => {
      this.#sent.delete(bucket);
      throw thrown;
    });
    this.#sent.set(bucket, { untilHlc, stored });
    return stored;
  }

  /** What the serving members know. Any other one may not have noticed yet that its disk went back. */
  everywhere(bucket: string, timeoutMs: number = CALL_TIMEOUT_MS): Heard {
    const { view } = this.#node;
    const serving = [...view.planned.keys()].filter((member) => view.isServing(member));
    return survey(serving, (member) => this.#ask(member, bucket, 0, timeoutMs));
  }

  /**
   * A node lacks the marks of the time when it was down or no member, so it asks the others. Only a majority that has
   * forgotten nothing since then can rule an import out.
   */
  async mayHaveImported(bucket: string, sinceMs: number): Promise<boolean> {
    const isSince = (hlc: number): boolean => wallMsOfHlc(hlc) >= sinceMs;
    if (isSince(this.#marks.get(bucket) ?? 0)) return true;
    const answers = [...(await this.#heardLately(bucket)).values()];
    if (answers.some(({ untilHlc }) => isSince(untilHlc))) return true;
    const witnesses = answers.filter(({ forgottenHlc }) => !isSince(forgottenHlc));
    return 2 * witnesses.length <= this.#node.view.planned.size;
  }

  #heardLately(bucket: string): Heard {
    const { clock, config } = this.#node;
    const heard = this.#heard.get(bucket);
    if (heard !== undefined && clock.monoMs() < heard.untilMonoMs) return heard.answers;
    if (this.#heard.size >= IMPORT_MARKS_MAX) this.#heard.clear();
    // The watcher waits for a whole `replica-timeout`.
    const answers = this.everywhere(bucket, config.replicaTimeoutMs / 2);
    this.#heard.set(bucket, { untilMonoMs: clock.monoMs() + HEARD_MS, answers });
    return answers;
  }

  /** Handles the topic `imports`. */
  async answer(body: Uint8Array): Promise<Uint8Array> {
    const { bucket, untilHlc } = IMPORTS_QUESTION.decode(body);
    return IMPORTS_ANSWER.encode(await this.#answerHere(bucket, untilHlc));
  }

  /** Does not wait for the slower half. */
  #storeAtHalf(bucket: string, untilHlc: number): Promise<void> {
    const { id, view } = this.#node;
    const members = [id, ...view.others];
    const asked = members.filter((member) => view.isUp(member));
    const neededCount = Math.ceil(members.length / 2);
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let storedCount = 0;
    survey(asked.length < neededCount ? [] : asked, async (member) => {
      const answer = await this.#ask(member, bucket, untilHlc, CALL_TIMEOUT_MS);
      if (answer !== undefined && ++storedCount === neededCount) resolve();
    }).then(() => reject(tooFew(bucket, members.length)), reject);
    return promise;
  }

  async #ask(
    member: NodeId,
    bucket: string,
    untilHlc: number,
    timeoutMs: number,
  ): Promise<KnownImports | undefined> {
    const { id, cluster } = this.#node;
    if (member === id)
      return this.#answerHere(bucket, untilHlc).catch((thrown: unknown) => {
        // A node without others has only its own error to report.
        if (!isExpected(thrown) || this.#node.view.others.length === 0) throw thrown;
        return undefined;
      });
    const body = IMPORTS_QUESTION.encode({ bucket, untilHlc });
    const question = { topic: "imports", body } as const;
    return hear(cluster.relay, member, question, IMPORTS_ANSWER, timeoutMs, "replica");
  }

  async #answerHere(bucket: string, untilHlc: number): Promise<KnownImports> {
    if (untilHlc > 0) await this.#store(bucket, untilHlc);
    return {
      untilHlc: this.#marks.get(bucket) ?? 0,
      forgottenHlc: this.#marks.get(FORGOTTEN) ?? 0,
    };
  }

  /** Writes the mark even if it does not rise, because the batch that raised it may not be durable. */
  async #store(bucket: string, untilHlc: number): Promise<void> {
    const batch = new WriteBatch();
    if (!this.#marks.has(bucket) && this.#marks.size >= IMPORT_MARKS_MAX) {
      const [name, hlc] = this.#marks
        .entries()
        .filter(([each]) => each !== FORGOTTEN)
        .reduce((oldest, other) => (other[1] < oldest[1] ? other : oldest));
      this.#marks.delete(name);
      batch.delete(IMPORT_MARKS.key(name));
      this.#raiseIn(batch, FORGOTTEN, hlc);
    }
    this.#raiseIn(batch, bucket, untilHlc);
    await this.#node.store.apply(batch);
  }

  #raiseIn(batch: WriteBatch, name: string, hlc: number): void {
    batch.put(IMPORT_MARKS.key(name), IMPORT_MARK.encode(this.#raise(name, hlc)));
  }

  #raise(name: string, hlc: number): number {
    const raised = Math.max(hlc, this.#marks.get(name) ?? 0);
    this.#marks.set(name, raised);
    return raised;
  }

  /** A lost mark may have reached into the future. */
  #noteLoss(): void {
    this.#raise(FORGOTTEN, this.#node.tick() + MARK_MS * HLC_STEPS_PER_MS);
  }

  async #rewrite(): Promise<void> {
    const batch = new WriteBatch();
    for (const name of this.#marks.keys()) this.#raiseIn(batch, name, 0);
    if (batch.count > 0) await this.#node.store.apply(batch);
  }
}

function tooFew(bucket: string, memberCount: number): HutchError {
  return new HutchError(
    "unavailable",
    `Cannot import or restore into bucket "${bucket}": fewer than half of the ${memberCount} members can record ` +
      "that; start the nodes that are down, free their disks, or `hutch remove` lost ones",
  );
}
