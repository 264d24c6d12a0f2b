/**
 * Scripts that write one key and read others. Those are read before the write, so two scripts could each act on the
 * absence of the other's write. The other keys are therefore read again after a write.
 *
 * Invariant: a script that has written gets its reply only if it writes the same with its other keys as they are after
 * the write. Of two scripts that have each missed the other's write, at least one finds it then.
 *
 * If a key has changed, the scripts run again here, on the basis that their coordinator has sent. Nothing is stored.
 */
import { equalBytes } from "../base/bytes.ts";
import { HutchError, messageOf } from "../base/errors.ts";
import type { Call, OtherKey } from "./call-message.ts";
import { Meter } from "./limits/meter.ts";
import { Room, type RoomSetting } from "./limits/room.ts";
import type { TurnWork } from "./limits/turn-work.ts";
import { type Basis, decodeOutcome, entriesOf, runCall } from "./minted-call.ts";
import type { Reply } from "./reply.ts";
import { runWords } from "./run-words.ts";
import { type StoredEntry, entryOf, storedOf } from "./values/stored-entry.ts";

/** The reply of a command, or the reason why it has none. */
export type Answer = Reply | HutchError;

/** A call of scripts that has written, with one command for each reply. */
interface Written {
  readonly call: Call;
  readonly replies: readonly Reply[];
  readonly basis: Basis;
  readonly limits: Pick<RoomSetting, "bytesMax" | "ttlMs">;
}

/** It never rejects, because no failure after the write may pass for a refusal. */
export async function confirmed(
  written: Written,
  readAgain: () => Promise<readonly OtherKey[]>,
  turn: TurnWork,
): Promise<readonly Answer[]> {
  const { call, replies, basis } = written;
  try {
    const now = await readAgain();
    if (now.every(({ entry }, at) => isSame(entry, call.others[at]!.entry))) return replies;
    return basis.isKnown ? await replayed(written, now, turn) : replies.map(otherKeyChanged);
  } catch (thrown) {
    const failure = unconfirmed(`its other keys could not be checked (${messageOf(thrown)})`);
    return replies.map(() => failure);
  }
}

/** Repeats the call, and tries each script that writes on the value that it found, with the other keys of `now`. */
async function replayed(
  { call, replies, basis, limits }: Written,
  now: readonly OtherKey[],
  turn: TurnWork,
): Promise<readonly Answer[]> {
  const { key } = call;
  const setting = { ...limits, nowMs: basis.nowMs, seed: basis.seed };
  const meter = new Meter(limits.bytesMax, turn);
  const entries = entriesOf(call.others, meter).set(key, entryOf(basis.before));
  const room = new Room(entries, key, setting, meter);
  const held = (): StoredEntry | undefined => {
    const entry = room.finalEntry(key);
    return entry && storedOf(entry);
  };
  const answers: Answer[] = [];
  let before = held();
  for (const [at, words] of call.commands.entries()) {
    while (turn.isOver) await turn.next(call);
    const { spent } = meter;
    runWords(words, room);
    const after = held();
    turn.add(meter.spent - spent + (after?.bytes.length ?? 0));
    const again = { key, commands: [words], others: now };
    answers.push(isSame(before, after) ? replies[at]! : tried(again, before, after, setting, turn));
    before = after;
  }
  return answers;
}

/** The script's new reply, if it still turns `before` into `after`. */
function tried(
  call: Call,
  before: StoredEntry | undefined,
  after: StoredEntry | undefined,
  setting: RoomSetting,
  turn: TurnWork,
): Answer {
  const { change, result } = runCall(call, before, setting, turn);
  const outcome = decodeOutcome(result);
  if (change === "none" || !("replies" in outcome)) return otherKeyChanged();
  return isSame(change === "deleted" ? undefined : change, after)
    ? outcome.replies[0]!
    : otherKeyChanged();
}

function isSame(one: StoredEntry | undefined, other: StoredEntry | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return (
    one.contentType === other.contentType &&
    one.expiresAtMs === other.expiresAtMs &&
    equalBytes(one.bytes, other.bytes)
  );
}

function otherKeyChanged(): HutchError {
  return unconfirmed("another of its keys has changed meanwhile");
}

function unconfirmed(why: string): HutchError {
  return new HutchError(
    "write-indeterminate",
    `Cannot confirm the script: it has written one key, but ${why}; ` +
      "read the keys, and undo the write if it is wrong, or keep the data in one key",
  );
}
