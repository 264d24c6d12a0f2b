/** Asks for a bucket's kind, which the response to a read does not show. */
import type { CallOptions } from "../values/types.ts";
import { readJson } from "../wire/readings.ts";
import { bucketPath } from "../wire/wire.ts";
import type { Calls } from "./calls.ts";

export async function isCache(calls: Calls, name: string, options: CallOptions): Promise<boolean> {
  const request = { method: "GET", path: bucketPath("buckets", name) } as const;
  // The OpenAPI document defines the response.
  const { cache } = (await calls.any(request, false, options, readJson)) as { cache?: unknown };
  return Boolean(cache);
}
