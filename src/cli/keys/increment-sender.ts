/**
 * Sends the pages of an import that have increments, which a plain retry would count twice.
 *
 * Such a page has one `Idempotency-Key`, under which a node knows each record by its line in the body. A record keeps
 * that line in every attempt: those that are done leave an empty one. The key is saved before the page leaves, so it
 * also holds for the run that resumes.
 *
 * Invariant: a page with an unknown outcome is sent again only while the nodes recognise it. Else the import stops.
 */
import type { Client } from "../../client/client.ts";
import { RETRY_MS_MAX } from "../../client/transport/transport.ts";
import { RequestError } from "../../client/values/errors.ts";
import { takesIdempotencyKey } from "../../client/transport/recognition.ts";
import type { Row } from "../../records/row.ts";
import { TypingMistake } from "../console/terminal.ts";
import type { PageAnswer } from "../../backup/transfer/page.ts";
import { importRequest, readPageAnswer } from "./import-request.ts";

/** A page of which a node may have applied increments without saying so. */
export interface UnsettledPage {
  readonly idempotencyKey: string;
  /** The number of the record on the first line of the body. */
  readonly firstRecord: number;
  /** The Unix time from which a repeat could count twice. */
  readonly untilMs: number;
}

interface NumberedRow {
  readonly row: Row;
  readonly record: number;
}

/** The pipeline has only one such page in flight. */
export class IncrementSender {
  readonly #bucket: string;
  readonly #mode: string | undefined;
  /** The page in flight. */
  #page: UnsettledPage | undefined;
  /** One of its attempts has an unknown outcome. */
  #isInDoubt: boolean;
  #recognisesKeys: boolean | undefined;

  /** @param unsettled that of an interrupted run, whose records are the first of this one */
  constructor(bucket: string, mode: string | undefined, unsettled: UnsettledPage | undefined) {
    this.#bucket = bucket;
    this.#mode = mode;
    this.#page = unsettled;
    this.#isInDoubt = unsettled !== undefined;
  }

  get unsettled(): UnsettledPage | undefined {
    return this.#isInDoubt ? this.#page : undefined;
  }

  /** Call it when each record of the page has been imported or reported. */
  settle(): void {
    this.#page = undefined;
    this.#isInDoubt = false;
  }

  /** @param save is called before the page leaves */
  async post(
    client: Client,
    lines: readonly NumberedRow[],
    save: (page: UnsettledPage) => void,
  ): Promise<PageAnswer> {
    const hasNewKey = this.#page === undefined;
    const page = (this.#page ??= await this.#newPage(client, lines));
    if (this.#isInDoubt && Date.now() >= page.untilMs) throw unknownOutcome(lines);
    const texts: string[] = [];
    for (const { record, row } of lines) texts[record - page.firstRecord] = row.json;
    const request = importRequest(this.#bucket, this.#mode, texts, {
      idempotencyKey: page.idempotencyKey,
    });
    save(page);
    try {
      // The client must not move on to another address by itself, which would hide a lost response.
      const once = { ...request, isOnce: true, hasNewKey };
      const { errors = [], ...answer } = await client.exchange(once, readPageAnswer);
      const indexes = new Map(lines.map(({ record }, at) => [record - page.firstRecord, at]));
      // A node names only lines that have a record.
      const lineOf = (sent: number): number => indexes.get(sent - 1)! + 1;
      return { ...answer, errors: errors.map((error) => ({ ...error, line: lineOf(error.line) })) };
    } catch (thrown) {
      this.#isInDoubt ||= !hasAppliedNothing(thrown);
      throw thrown;
    }
  }

  async #newPage(client: Client, lines: readonly NumberedRow[]): Promise<UnsettledPage> {
    const idempotencyKey = crypto.randomUUID();
    // A cache ignores the key, which an empty import shows.
    this.#recognisesKeys ??= await client.exchange(
      importRequest(this.#bucket, this.#mode, [], { idempotencyKey }),
      takesIdempotencyKey,
    );
    const untilMs = this.#recognisesKeys ? Date.now() + RETRY_MS_MAX : 0;
    return { idempotencyKey, firstRecord: lines[0]!.record, untilMs };
  }
}

/** An import that ends halfway counts the records that it has taken. */
function hasAppliedNothing(thrown: unknown): boolean {
  if (!(thrown instanceof RequestError)) return false;
  const { retry, status, data } = thrown;
  const isRefused = retry === "safe" || (retry === "no" && status >= 400 && status < 500);
  return isRefused && !data["imported"] && !data["failed"];
}

function unknownOutcome(lines: readonly NumberedRow[]): TypingMistake {
  const [first, last] = [lines[0]!.row.line, lines.at(-1)!.row.line];
  return new TypingMistake(
    `Cannot tell whether the increments in lines ${first} to ${last} were applied: their response was lost, and ` +
      "a repeat would not be recognised, as after nine minutes, or in a cache",
    `compare their counters; --from-line ${first} applies these lines again, and --from-line ${last + 1} skips them`,
    "bad-request",
  );
}
