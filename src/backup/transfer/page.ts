/** Sends one page of lines, and retries only those that have failed for a transient reason. */
import type { RestoreAnswer } from "../../administration/restore-report.ts";
import { type RestoreOutcome, noCounts } from "../../administration/restore.ts";
import { type ErrorCode, HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { isPassing } from "../../client/transport/retry.ts";
import { withRetries } from "./with-retries.ts";
import type { Coordinators } from "./coordinators.ts";
import { addCounts } from "./report.ts";

export interface Line {
  readonly bytes: number;
  /** It is idempotent, and has the same effect through any coordinator. */
  readonly isForAnyNode: boolean;
  /** Given where the source may have several lines of one key. */
  readonly key?: string | undefined;
  readonly isIncrement?: boolean;
  /** It needs a request of its own. */
  readonly isAlone?: boolean;
  /** The source could not read it, so it is reported and not sent. */
  readonly refusal?: HutchError | undefined;
}

/** The response of either route. An import also counts failures, expired records and dropped siblings. */
export type PageAnswer = Partial<RestoreAnswer & Record<"failed" | "expired" | "dropped", number>>;

export interface Route<Item> {
  /** The error codes of a line that would meet all further lines too, and end the transfer. */
  readonly fatal: readonly string[];
  readonly shouldRetry?: (error: unknown) => boolean;
  post(client: Client, lines: readonly Item[]): Promise<PageAnswer>;
  /** Where a person finds the line. */
  nameOf(line: Item): string;
}

export class Page<Item extends Line> {
  readonly lines: readonly Item[];
  readonly bytes: number;
  readonly keys = new Set<string>();
  readonly hasIncrement: boolean;
  readonly counts = noCounts();
  readonly outcomes = new Map<Item, RestoreOutcome>();
  readonly failures = new Map<Item, { readonly code: string; readonly detail: string }>();
  /** Failures that the node has only counted. */
  unlistedCount = 0;
  droppedCount = 0;
  expiredCount: number | undefined;
  /** The error that ended the sending. The other fields cover the lines that are not `open`. */
  error: unknown;
  /** The lines that are still to be sent. */
  open: readonly Item[];

  constructor(lines: readonly Item[], bytes: number) {
    this.lines = lines;
    this.bytes = bytes;
    this.hasIncrement = lines.some(({ isIncrement }) => isIncrement);
    this.open = lines.filter(({ refusal }) => refusal === undefined);
    for (const line of lines) {
      const { key, refusal } = line;
      if (key !== undefined) this.keys.add(key);
      if (refusal) this.failures.set(line, { code: refusal.code, detail: refusal.message });
    }
  }

  /** The lines that the cluster has accepted. */
  get taken(): readonly Item[] {
    const open = new Set(this.open);
    return this.lines.filter((line) => !open.has(line) && !this.failures.has(line));
  }

  /** Never rejects. Whatever fails at another `node` is sent to the given address, whose response counts. */
  async send(route: Route<Item>, nodes: Coordinators, node: Client): Promise<void> {
    if (node !== nodes.given)
      await this.#attempt(route, node, () => true).catch(() => nodes.drop(node));
    const isOpen = (code: string): boolean => isPassing(code) || route.fatal.includes(code);
    await withRetries(
      () => this.#attempt(route, nodes.given, isOpen),
      "trying again",
      route.shouldRetry,
    ).catch((error: unknown) => (this.error = error));
  }

  /** Rejects if lines stay open. */
  async #attempt(
    route: Route<Item>,
    node: Client,
    isOpen: (code: string) => boolean,
  ): Promise<void> {
    const sent = this.open;
    if (sent.length === 0) return;
    const answer = await route.post(node, sent);
    const { counts = noCounts(), outcomes = [], errors = [], failed = errors.length } = answer;
    addCounts(this.counts, counts);
    for (const [at, outcome] of outcomes.entries())
      if (outcome) this.outcomes.set(sent[at]!, outcome);
    this.unlistedCount += failed - errors.length;
    this.droppedCount += answer.dropped ?? 0;
    // A retry repeats records that were left out before.
    this.expiredCount ??= answer.expired ?? 0;
    for (const error of errors) this.failures.set(sent[error.line - 1]!, error);
    this.open = errors.length === 0 ? [] : this.#linesToRetry(sent, isOpen);
    const [first] = this.open;
    if (first === undefined) return;
    const fatal = errors.find(({ code }) => route.fatal.includes(code));
    const { code, detail } = fatal ?? this.failures.get(first)!;
    for (const line of this.open) this.failures.delete(line);
    // The code is one of the REST interface.
    throw new HutchError(code as ErrorCode, fatal ? detail : `${route.nameOf(first)}: ${detail}`);
  }

  /**
   * The records of a key keep their order, so the first transient failure is retried with all later records of its key.
   * A key is not retried if one of these is an increment that may have been applied.
   */
  #linesToRetry(sent: readonly Item[], isOpen: (code: string) => boolean): readonly Item[] {
    const failsWith = (line: Item, test: (code: string) => boolean): boolean =>
      this.failures.has(line) && test(this.failures.get(line)!.code);
    const mayRepeat = (line: Item): boolean =>
      !line.isIncrement || failsWith(line, (code) => code !== "write-indeterminate");
    return [...Map.groupBy(sent, (line) => line.key ?? line).values()].flatMap((ofKey) => {
      const first = ofKey.findIndex((line) => failsWith(line, isOpen));
      const rest = first < 0 ? [] : ofKey.slice(first);
      return rest.every(mayRepeat) ? rest : [];
    });
  }
}
