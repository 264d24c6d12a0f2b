/** Sends one chunk of an import, and retries only the records that have failed for a transient reason. */
import { type ErrorCode, HutchError, attempt } from "../../base/errors.ts";
import type { Client, ImportAnswer } from "../../client/client.ts";
import { isPassing } from "../../client/transport/retry.ts";
import { readMembers } from "../../records/members.ts";
import type { Row } from "../../records/row.ts";
import { withRetries } from "../console/with-retries.ts";

/** It also matches some plain values, which then only lose a retry. */
const INCREMENT = /"patch"\s*:\s*\{.*"increment"/s;

type LineError = ImportAnswer["errors"][number];

/** The lines of the result's errors count the rows from 1. */
export async function sendChunk(
  client: Client,
  bucket: string,
  rows: readonly Row[],
  mode: "merge" | "write" | undefined,
): Promise<ImportAnswer> {
  const errors = new Map<number, LineError>();
  let unlistedCount = 0;
  let expired = 0;
  let open = rows.map((_, at) => at + 1);
  const sendOpen = async (): Promise<void> => {
    const sent = open;
    const lines = sent.map((line) => `${rows[line - 1]!.json}\n`).join("");
    const answer = await client.importOnce(bucket, lines, mode);
    unlistedCount += answer.failed - answer.errors.length;
    // A retry repeats records that were left out before.
    if (sent.length === rows.length) expired = answer.expired ?? 0;
    for (const line of sent) errors.delete(line);
    for (const error of answer.errors) {
      const line = sent[error.line - 1]!;
      errors.set(line, { ...error, line });
    }
    open = linesToRetry(rows, errors);
    if (open.length === 0) return;
    const { code, detail } = errors.get(open[0]!)!;
    // The code is one of the REST interface.
    throw new HutchError(code as ErrorCode, `line ${rows[open[0]! - 1]!.line}: ${detail}`);
  };
  const mayDouble = rows.some(({ json }) => INCREMENT.test(json));
  const next = mayDouble ? "trying again (a lost response repeats increments)" : "trying again";
  if (rows.length > 0) await withRetries(sendOpen, next);
  const failed = errors.size + unlistedCount;
  return {
    imported: rows.length - failed - expired,
    failed,
    expired,
    errors: [...errors.values()],
  };
}

/**
 * The records of a key keep their order, so the first transient failure is retried with all later records of its key.
 * A key is not retried if one of these is an increment that may have been applied.
 */
function linesToRetry(rows: readonly Row[], errors: ReadonlyMap<number, LineError>): number[] {
  const isTransient = (line: number): boolean => isPassing(errors.get(line)?.code ?? "");
  if (!errors.keys().some(isTransient)) return [];
  const mayRepeat = (line: number): boolean =>
    !INCREMENT.test(rows[line - 1]!.json) ||
    (errors.has(line) && errors.get(line)!.code !== "write-indeterminate");
  const lines = rows.map((_, at) => at + 1);
  return [...Map.groupBy(lines, (line) => keyOf(rows[line - 1]!)).values()]
    .flatMap((ofKey) => {
      const first = ofKey.findIndex(isTransient);
      const rest = first < 0 ? [] : ofKey.slice(first);
      return rest.every(mayRepeat) ? rest : [];
    })
    .sort((a, b) => a - b);
}

function keyOf({ json }: Row): string | undefined {
  const members = attempt(HutchError, () => readMembers(json));
  return members?.key ?? members?.keyB64;
}
