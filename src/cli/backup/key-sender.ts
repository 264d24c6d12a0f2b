/** Sends saved keys to a node's `POST /v1/restore/{bucket}`: in batches, and a key with large values by itself. */

import { joinBytes } from "../../base/bytes.ts";
import { type ErrorCode, HutchError } from "../../base/errors.ts";
import type { Client, Send } from "../../client/client.ts";
import { readJson } from "../../client/wire/readings.ts";
import { isPassing } from "../../client/transport/retry.ts";
import type { OutgoingBody, WireRequest } from "../../client/wire/wire.ts";
import {
  type RestoreAnswer,
  type RestoreCounts,
  type RestoreRequest,
  noCounts,
} from "../../administration/restore.ts";
import { connect } from "../console/connect.ts";
import { sendAs } from "../console/credentials.ts";
import type { Options } from "../console/option-values.ts";
import { withRetries } from "../console/with-retries.ts";
import { isOfCluster, olderNode } from "./bucket-saver.ts";
import type { SavedKey } from "./saved-keys.ts";

/** These errors would meet every further key too, so they end the restore of the bucket. */
const FATAL: readonly string[] = [
  "disk-full",
  "quota-exceeded",
  "not-implemented",
  "read-only",
  "forbidden",
];

export interface Sent {
  readonly counts: RestoreCounts;
  readonly failures: readonly { readonly line: Uint8Array; readonly detail: string }[];
  /** The error that ended the sending. The counts cover the keys that were done before it. */
  readonly error?: unknown;
}

export class KeySender {
  readonly #client: Client;
  readonly #send: Send;
  readonly #bucket: string;
  readonly #request: RestoreRequest;

  constructor(options: Options, bucket: string, request: RestoreRequest) {
    this.#client = connect(options);
    this.#send = sendAs(options);
    this.#bucket = bucket;
    this.#request = request;
  }

  /** Lines that failed for a transient reason are retried alone, so each key is counted once. */
  async lines(lines: readonly Uint8Array[], isDryRun = this.#request.isDryRun): Promise<Sent> {
    const counts = noCounts();
    const failures: Sent["failures"][number][] = [];
    let open = lines;
    const attempt = async (): Promise<void> => {
      const sent = open;
      const { counts: more, errors } = await this.#post(joinBytes(sent), { isDryRun });
      addCounts(counts, more);
      const passing = errors.filter(({ code }) => isPassing(code));
      open = passing.map(({ line }) => sent[line - 1]!);
      for (const { line, code, detail } of errors)
        if (!isPassing(code) && !FATAL.includes(code))
          failures.push({ line: sent[line - 1]!, detail });
      const first = errors.find(({ code }) => FATAL.includes(code)) ?? passing[0];
      // The code is one of the REST interface.
      if (first !== undefined) throw new HutchError(first.code as ErrorCode, first.detail);
    };
    return withRetries(attempt, "trying again").then(
      () => ({ counts, failures }),
      (error: unknown) => ({ counts, failures, error }),
    );
  }

  /** A dry run comes first: it spares the upload of values that the cluster has or would not take. */
  async large(key: SavedKey): Promise<Sent> {
    const planned = await this.lines([key.line], true);
    const { restored, siblings, overwritten, removed, expired } = planned.counts;
    if (this.#request.isDryRun || restored + siblings + overwritten + removed + expired === 0)
      return planned;
    const { counts } = await withRetries(() => this.#upload(key), "trying again", isOfCluster);
    return { counts, failures: [] };
  }

  /** Tells the cluster that the bucket has all keys of the backup. */
  async complete(): Promise<void> {
    await withRetries(() => this.#post("", { isLast: true }), "trying again");
  }

  async #upload({ line, large }: SavedKey): Promise<RestoreAnswer> {
    let readFailure: unknown;
    async function* chunks(): AsyncGenerator<Uint8Array> {
      try {
        yield line;
        for (const read of large) yield* read();
      } catch (error) {
        readFailure = error;
        throw error;
      }
    }
    const body: OutgoingBody = {
      isRepeatable: true,
      movedMs: 0,
      send: (url, request) => this.#send(url, { ...request, body: streamOf(chunks()) }),
    };
    return this.#post(body, {}).catch((error: unknown) => Promise.reject(readFailure ?? error));
  }

  async #post(
    body: NonNullable<WireRequest["body"]>,
    { isDryRun = false, isLast = false },
  ): Promise<RestoreAnswer> {
    const { fromMs: from, untilMs: until, mode } = this.#request;
    const request: WireRequest = {
      method: "POST",
      path: `/v1/restore/${this.#bucket}`,
      query: { from, until, mode, "dry-run": String(isDryRun), last: String(isLast) },
      headers: { "Content-Type": "application/octet-stream" },
      body,
    };
    // The OpenAPI document guarantees these members.
    return (await this.#client
      .exchange(request, readJson)
      .catch(explainOlderNode)) as RestoreAnswer;
  }
}

export function explainOlderNode(error: unknown): never {
  const isOlder = error instanceof HutchError && error.code === "no-such-route";
  throw isOlder ? olderNode("restore", error) : error;
}

export function addCounts(sum: RestoreCounts, more: RestoreCounts): void {
  for (const outcome of Object.keys(sum) as (keyof RestoreCounts)[]) sum[outcome] += more[outcome];
}

/** Reads a chunk only when the connection has taken the last one. */
function streamOf(chunks: AsyncGenerator<Uint8Array>): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const next = await chunks.next();
      if (next.done === true) controller.close();
      else controller.enqueue(next.value);
    },
    async cancel() {
      await chunks.return(undefined);
    },
  });
}
