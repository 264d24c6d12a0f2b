/**
 * The checks before a client's commands: token, rate limit, admission, memory guard, metrics and
 * audit log.
 *
 * The Redis port shares them with HTTP, so installed alerts and dashboards cover it. Every alert and panel would have
 * to add up separate metrics.
 */
import type { Slots } from "../../quorum/rewrite-budget.ts";
import type { CommandCaller } from "../command-caller.ts";
import { isReading, isWriting } from "../commands/command-table.ts";

/** The gate of one connection. `http/gate/command-gate.ts` builds it from the guards of HTTP. */
export interface ClientGate {
  /** @throws HutchError `unauthenticated`; the former token stays then */
  logIn(token: string): void;
  logOut(): void;
  /**
   * Once for each command.
   *
   * @param name in capitals
   * @throws HutchError `unauthenticated`, `rate-limited`, `overloaded`
   */
  admit(name: string): void;
  /** Admission control lets a command begin at once. */
  readonly isOpen: boolean;
  /**
   * Calls `onTurn` once, when some commands may begin although the node is overloaded, unless `signal` aborts. This
   * wait and that of `mayBegin` have a deadline, at which `admit` refuses the commands that `onTurn` begins.
   */
  waitForTurn(bucket: string, onTurn: () => void, signal: AbortSignal): void;
  /**
   * Returns false if commands of this name are expensive, and it is not their turn. `onTurn` is then called once, and
   * the commands that it begins count as one call. After `signal` has aborted, the connection must not ask again.
   */
  mayBegin(bucket: string, name: string, onTurn: () => void, signal: AbortSignal): boolean;
  /** A command is in flight until the result is called. */
  begin(): () => void;
  /** Those of the commands in flight. */
  readonly slots: Slots;
  /** It follows the token, also where that is replaced or revoked while a command runs. */
  callerOf(bucket: string): CommandCaller;
  /** @throws HutchError `forbidden` where the token may touch no key of the bucket */
  requireBucket(bucket: string): void;
  /**
   * Says how many bytes of commands the connection keeps from now on.
   *
   * @param isBacklog the further ones wait until the client reads its replies, so they leave memory to others
   * @throws HutchError `overloaded`, only where they are more than before
   */
  hold(bytes: number, isBacklog?: boolean): void;
  /** Bytes from the socket. Those of refused commands are garbage, which the memory guard has to count. */
  received(bytes: number): void;
  /** The socket is no longer read, because its client reads no replies, and `bytes` of its commands wait. */
  noteStall(bytes: number, limit: "backlog" | "memory-limit"): void;
  /** @param operation left out for a command that is no operation on keys */
  observe(name: string, operation: KeyOperation | undefined): ObservedCommand;
  close(): void;
}

export interface ObservedCommand {
  readonly hasFailed: boolean;
  /** A transaction may report several errors. The `cause` of a `CommandError` counts in its place. */
  fail(thrown: unknown): void;
  end(): void;
}

export type KeyOperation = "read" | "write" | "delete";

/** Beside the commands of the table. Listings and flushes are left out, as they are for HTTP: they may take long. */
const OPERATIONS = new Map<string, KeyOperation>([
  ...["EVAL_RO", "EVALSHA_RO", "WATCH"].map((name) => [name, "read"] as const),
  ...["EVAL", "EVALSHA", "EXEC", "RENAME", "RENAMENX", "SMOVE", "LMOVE", "RPOPLPUSH"].map(
    (name) => [name, "write"] as const,
  ),
  ...["DEL", "UNLINK"].map((name) => [name, "delete"] as const),
]);

/** How the metrics count a command. @param name in capitals */
export function operationOf(name: string): KeyOperation | undefined {
  if (isReading(name)) return "read";
  return OPERATIONS.get(name) ?? (isWriting(name) ? "write" : undefined);
}

/**
 * These commands do not count against a rate limit. Clients send them without waiting for the reply, so after a refusal
 * their next commands would run outside of the transaction, or in another database.
 */
export const UNMETERED: ReadonlySet<string> = new Set(
  "MULTI EXEC DISCARD UNWATCH SELECT".split(" "),
);
