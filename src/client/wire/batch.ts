/** Many operations in one request: the body of `POST /v1/batch`, and its results. */

import { type Codec, encodeJson, encodedBy } from "../values/codecs.ts";
import type { RequestError } from "../values/errors.ts";
import { toBase64url } from "../values/base64.ts";
import { absentEntry, type EntryJson, entryIn, listIn, problemIn, unreadable } from "./readings.ts";
import type { BatchOperation, BatchResult } from "../values/types.ts";
import { batchKey } from "../values/arguments.ts";

export interface BatchResultJson extends EntryJson {
  readonly status: number;
  readonly problem?: Readonly<Record<string, unknown>> | null;
}

/** Each value has the content type of the codec, unless its operation names another. */
export async function batchBody<Value, Input>(
  bucket: string,
  operations: readonly BatchOperation<Input>[],
  codec: Codec<Value, Input>,
): Promise<string> {
  const encoding = operations.map(async (given) => {
    const operation = { ...given, key: batchKey(given.key) };
    if (operation.op !== "put") return encodeJson({ bucket, ...operation });
    const { value, ...others } = operation;
    const encoded = await encodedBy(codec, value);
    const content =
      typeof encoded === "string" ? { value: encoded } : { valueB64: toBase64url(encoded) };
    return encodeJson({ contentType: codec.contentType, bucket, ...others, ...content });
  });
  return `{"ops":[${(await Promise.all(encoding)).join()}]}`;
}

export function batchResults<Value, Input>(
  answer: unknown,
  operations: readonly BatchOperation<Input>[],
  codecOf: (key: string) => Codec<Value, Input>,
  writeError: (error: RequestError) => RequestError,
): Promise<BatchResult<Value>[]> {
  const results = listIn<BatchResultJson>(answer, "results");
  if (results.length !== operations.length)
    throw unreadable(`${results.length} results of ${operations.length} operations`);
  return Promise.all(
    operations.map((operation, index) =>
      resultOf(results[index]!, operation, codecOf(operation.key), writeError),
    ),
  );
}

async function resultOf<Value, Input>(
  result: BatchResultJson,
  { op, key }: BatchOperation<Input>,
  codec: Codec<Value, Input>,
  writeError: (error: RequestError) => RequestError,
): Promise<BatchResult<Value>> {
  const { problem, context = "", etag = "", status } = result;
  if (problem !== undefined && problem !== null) {
    const error = problemIn(problem, status);
    return error.code === "key-not-found"
      ? absentEntry(key, error.context)
      : { kind: "failed", key, error: op === "get" ? error : writeError(error) };
  }
  const isShown = op === "get" || (op === "patch" && status === 200);
  if (!isShown) return { kind: "written", key, context, etag };
  if (typeof result.siblings === "number") throw unreadable("siblings are no list");
  return entryIn(result, key, codec);
}
