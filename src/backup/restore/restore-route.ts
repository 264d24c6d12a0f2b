/** The requests to a node's `POST /v1/restore/{bucket}`: a page of saved keys, or one key with its large values. */

import type { RestoreAnswer } from "../../administration/restore-report.ts";
import { type RestoreRequest, noCounts } from "../../administration/restore.ts";
import { joinBytes } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { readJson } from "../../client/wire/readings.ts";
import type { OutgoingBody, Query, WireRequest } from "../../client/wire/wire.ts";
import { withRetries } from "../transfer/with-retries.ts";
import type { Coordinators } from "../transfer/coordinators.ts";
import { writtenCount } from "../transfer/report.ts";
import type { SavedKey } from "../format/saved-keys.ts";

const DRY_RUN = { "dry-run": "true", details: "true" };

export class RestoreRoute {
  readonly #nodes: Coordinators;
  readonly #bucket: string;
  readonly #request: RestoreRequest;

  constructor(nodes: Coordinators, bucket: string, request: RestoreRequest) {
    this.#nodes = nodes;
    this.#bucket = bucket;
    this.#request = request;
  }

  /** A node ends a request at a line that it can never hold. Such a line is sent alone, so only its key fails. */
  async send(client: Client, keys: readonly SavedKey[]): Promise<RestoreAnswer> {
    try {
      return await this.#send(client, keys);
    } catch (error) {
      const isTooLarge = error instanceof HutchError && error.code === "value-too-large";
      if (!isTooLarge || keys.length > 1) throw error;
      const detail = `${error.message} (the line has ${keys[0]!.line.length} bytes)`;
      return { counts: noCounts(), errors: [{ line: 1, code: error.code, detail }] };
    }
  }

  #send(client: Client, keys: readonly SavedKey[]): Promise<RestoreAnswer> {
    if (keys[0]!.large.length > 0) return this.#sendLarge(keys[0]!);
    const lines = joinBytes(keys.map(({ line }) => line));
    return this.#post(lines, this.#request.isDryRun ? DRY_RUN : {}, client);
  }

  /** Tells the cluster that the bucket has all keys of the backup. */
  async complete(): Promise<void> {
    await withRetries(() => this.#post("", { last: "true" }), "trying again");
  }

  /** The time from which on every delete still has its tombstone. */
  async deletesKnownFromMs(): Promise<number> {
    const answer = await withRetries(() => this.#post("", { ...DRY_RUN, mode: "merge" }));
    return answer.deletesKnownFromMs!; // `details` asks for it
  }

  /** A dry run comes first: it spares the upload of values that the cluster has or would not take. */
  async #sendLarge(key: SavedKey): Promise<RestoreAnswer> {
    let planned = await this.#post(key.line, DRY_RUN);
    // A client or an earlier rollback has given the same bytes another time.
    if (this.#request.mode === "exact" && planned.counts.overwritten + planned.counts.removed > 0) {
      const { withDigests } = await import("./large-digests.ts");
      planned = await this.#post(await withDigests(key), DRY_RUN);
    }
    const { counts } = planned;
    const isWritten = writtenCount(counts) + counts.removed + counts.expired > 0;
    return isWritten && !this.#request.isDryRun ? this.#upload(key) : planned;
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
      send: (url, request) => this.#nodes.send(url, { ...request, body: streamOf(chunks()) }),
    };
    return this.#post(body, {}).catch((error: unknown) => Promise.reject(readFailure ?? error));
  }

  #post(
    body: NonNullable<WireRequest["body"]>,
    query: Query,
    client = this.#nodes.given,
  ): Promise<RestoreAnswer> {
    const { fromMs: from, untilMs: until, mode } = this.#request;
    const all = { from, until, mode, "dry-run": "false", last: "false", ...query };
    return post(client, this.#bucket, all, body);
  }
}

/** Whether the bucket would get the properties of a backup of that time. */
export async function takesProperties(
  client: Client,
  bucket: string,
  savedMs: number,
): Promise<boolean> {
  const query = { from: savedMs, until: savedMs, ...DRY_RUN };
  return (await withRetries(() => post(client, bucket, query, ""))).takesProperties!; // `details` asks for it
}

async function post(
  client: Client,
  bucket: string,
  query: Query,
  body: NonNullable<WireRequest["body"]>,
): Promise<RestoreAnswer> {
  const headers = { "Content-Type": "application/octet-stream" };
  const request: WireRequest = {
    method: "POST",
    path: `/v1/restore/${bucket}`,
    query,
    headers,
    body,
  };
  // The OpenAPI document guarantees these members.
  return (await client.exchange(request, readJson)) as RestoreAnswer;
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
