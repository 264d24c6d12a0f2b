/** The request for one page of `hutch import`, and its response. */
import { readJson } from "../../client/wire/readings.ts";
import { type WireRequest, bucketPath } from "../../client/wire/wire.ts";
import type { PageAnswer } from "../../backup/transfer/page.ts";

/** @param texts the records; a hole becomes an empty line */
export function importRequest(
  bucket: string,
  mode: string | undefined,
  texts: readonly string[],
  { idempotencyKey, isFromRedis }: { idempotencyKey?: string; isFromRedis?: boolean },
): WireRequest {
  return {
    method: "POST",
    path: bucketPath("import", bucket),
    query: { mode, counts: 1, redis: isFromRedis === true ? 1 : undefined },
    headers: { "Content-Type": "application/x-ndjson", "Idempotency-Key": idempotencyKey },
    body: `${texts.join("\n")}\n`,
  };
}

export async function readPageAnswer(response: Response): Promise<PageAnswer> {
  return {
    ...((await readJson(response)) as PageAnswer), // by the OpenAPI document
    dropped: Number(response.headers.get("X-Conflict-Dropped") ?? 0),
  };
}
