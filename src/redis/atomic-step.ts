/**
 * Commands on one key that run as one step: no other command comes between them, and all or none of
 * their changes are stored. A step travels as one command that no client can send, so a coordinator
 * never splits it in two.
 *
 *   MULTI version count words... count words...    replies with a list, or with null where the version differs
 *   TAKE key version                               deletes the key; for `rename.ts`
 */
import type { KeyState } from "../quorum/operation.ts";
import { CommandError } from "./reply.ts";

export const STEP = "MULTI";
export const TAKE = "TAKE";
/** The step runs whatever the key holds. */
export const ANY_VERSION = "";

export interface Step {
  readonly version: string;
  readonly commands: readonly (readonly string[])[];
}

/** Changes with every write of the key, and when its newest or its last value expires. */
export function versionOf(state: Pick<KeyState, "siblings" | "context" | "etag">): string {
  if (state.siblings.some(({ isDeleted }) => !isDeleted)) {
    const { isDeleted, expiresAtMs } = state.siblings[0]!;
    return isDeleted && expiresAtMs !== 0 ? `~${state.context}` : liveVersion(state.context);
  }
  return state.etag === "" ? "-" : `-${state.context}`;
}

export const liveVersion = (context: string): string => `+${context}`;

export function wordsOfStep({ version, commands }: Step): readonly string[] {
  return [STEP, version, ...commands.flatMap((words) => [String(words.length), ...words])];
}

/** @throws CommandError for words that `wordsOfStep` has not made */
export function stepIn(words: readonly string[]): Step {
  const commands: (readonly string[])[] = [];
  for (let at = 2; at < words.length;) {
    const count = Number(words[at++]);
    if (!Number.isInteger(count) || count < 1 || at + count > words.length)
      throw new CommandError("ERR Cannot read the commands of the transaction");
    commands.push(words.slice(at, (at += count)));
  }
  return { version: words[1] ?? ANY_VERSION, commands };
}
