/** The files of one snapshot of one node, read through the node's administration routes. */
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { readStream } from "../../client/wire/readings.ts";
import type { SnapshotFile } from "../../administration/reports.ts";
import { ContentDigest } from "../../storage/snapshot-file-source.ts";
import { withRetries } from "../transfer/with-retries.ts";

export interface SourceFile extends SnapshotFile {
  readonly digest: string;
}

export class SnapshotSource {
  readonly node: string;
  /** The Unix time in ms at which the node took the snapshot. */
  readonly createdMs: number;
  readonly #client: Client;
  readonly #path: string;

  constructor(node: string, client: Client, snapshot: string, createdMs: number) {
    this.node = node;
    this.createdMs = createdMs;
    this.#client = client;
    this.#path = `/v1/admin/snapshots/${snapshot}/files`;
  }

  /** Asks for one digest at a time, because the node may have to read the whole file for it. */
  async files(): Promise<readonly SourceFile[]> {
    const { files } = await this.#json<{ files: SnapshotFile[] }>(this.#path);
    const described: SourceFile[] = [];
    for (const file of files) {
      const { digest } = await this.#json<{ digest: string }>(`${this.#path}/${file.name}/digest`);
      described.push({ ...file, digest });
    }
    return described;
  }

  /** Streams a file, and rejects at the end with `data-corrupt` if the content does not match its digest. */
  async *content({ name, bytes, digest }: SourceFile): AsyncGenerator<Uint8Array> {
    const received = new ContentDigest();
    for (let offset = 0; offset < bytes;) {
      const request = { method: "GET", path: `${this.#path}/${name}?offset=${offset}` } as const;
      const piece = await this.#retrying(() => this.#client.exchange(request, bytesIn));
      if (piece.length === 0) break;
      received.update(piece);
      offset += piece.length;
      yield piece;
    }
    if (received.hex === digest) return;
    throw new HutchError(
      "data-corrupt",
      `Cannot upload "${name}" of ${this.node}: its content has changed on disk or in transit; ` +
        `run \`hutch maintain scrub --node ${this.node}\` and take a new snapshot`,
    );
  }

  async #json<Answer>(path: string): Promise<Answer> {
    // The OpenAPI document guarantees the fields.
    return (await this.#retrying(() => this.#client.json(path))) as Answer;
  }

  async #retrying<Answer>(request: () => Promise<Answer>): Promise<Answer> {
    try {
      return await withRetries(request, "trying again");
    } catch (cause) {
      if (!(cause instanceof HutchError)) throw cause;
      const message = `Cannot read the snapshot of ${this.node}: ${cause.message}`;
      throw new HutchError(cause.code, message, { cause });
    }
  }
}

async function bytesIn(response: Response): Promise<Uint8Array> {
  return new Response(await readStream(response)).bytes();
}
