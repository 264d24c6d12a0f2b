/** Saves the changed keys of one bucket for a recovery point, page by page. The lines are stored as they come. */

import type { ChangedPageHead } from "../../administration/recovery-points.ts";
import { fromBase64url, joinBytes, utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { readStream } from "../../client/wire/readings.ts";
import { withRetries } from "../transfer/with-retries.ts";
import type { BucketWriter } from "./bucket-writer.ts";

const NEWLINE = 0x0a;

export interface ChangeSource {
  /** Its requests have a time limit. */
  readonly client: Pick<Client, "exchange" | "post">;
  /** Without one, for large values. */
  readonly patientClient: Pick<Client, "exchange">;
  nowMs(): number;
}

export class ChangesSaver {
  /** The latest one that the cluster has sent. */
  marker: string;
  readonly #source: ChangeSource;
  readonly #writer: BucketWriter;
  #after = "";

  constructor(source: ChangeSource, writer: BucketWriter, marker: string) {
    this.#source = source;
    this.#writer = writer;
    this.marker = marker;
  }

  /** Returns whether another page follows. */
  async savePage(): Promise<boolean> {
    const { head, lines } = await withRetries(() => this.#fetchPage(), "trying again");
    this.marker = head.marker;
    this.#after = head.next;
    this.#writer.count(head.keys, head.tombstones, head.writtenByMs);
    await this.#writer.writeLines(lines);
    const { patientClient } = this.#source;
    for (const key of head.large)
      await this.#writer.saveLarge(patientClient, fromBase64url(key)!, this.#source.nowMs());
    return head.next !== "";
  }

  async #fetchPage(): Promise<{ readonly head: ChangedPageHead; readonly lines: Uint8Array }> {
    const request = {
      method: "POST",
      path: `/v1/backup/${this.#writer.bucket}`,
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ marker: this.marker, after: this.#after }),
    } as const;
    const bytes = joinBytes(
      await Array.fromAsync(await this.#source.client.exchange(request, readStream)),
    );
    const start = bytes.indexOf(NEWLINE) + 1;
    const head: ChangedPageHead = JSON.parse(utf8Text(bytes.subarray(0, start)) ?? "");
    let count = 0;
    for (let at = start; (at = bytes.indexOf(NEWLINE, at) + 1) > 0;) count++;
    if (count === head.keys + head.tombstones) return { head, lines: bytes.subarray(start) };
    throw new HutchError("unavailable", "Cannot read a page of changes: the response broke off");
  }
}
