/** The results of a JSON batch, in which each write has an outcome of its own. Those that are unknown must say so. */
import { utf8, utf8Text } from "../base/bytes.ts";
import { PROBLEM_KINDS, type Retry } from "../base/errors.ts";

const CODE = "write-indeterminate";

interface Result {
  status: unknown;
  problem?: Readonly<Record<string, unknown>>;
}

/** The part of `JSON` that the types lack. */
interface ExactJson {
  parse(
    text: string,
    reviver: (name: string, value: unknown, context: { source: string }) => unknown,
  ): unknown;
  rawJSON(text: string): unknown;
}

/**
 * @param mayBeApplied whether an earlier attempt may have applied the operation with this index
 * @param retry the advice for an unknown outcome
 */
export function withUnknownOutcomes(
  body: Uint8Array,
  mayBeApplied: (index: number) => boolean,
  retry: Retry,
): Uint8Array {
  const text = utf8Text(body) ?? "";
  if (!text.includes('"problem":')) return body;
  const json = JSON as unknown as ExactJson;
  // A value keeps all digits of its numbers.
  const exactly = json.parse(text, (_, value, { source }) =>
    typeof value === "number" ? json.rawJSON(source) : value,
  );
  const { results } = exactly as { results: Result[] }; // the OpenAPI document defines the response
  const unknown = results.filter(
    ({ problem }, index) => problem && (problem["code"] === CODE || mayBeApplied(index)),
  );
  for (const result of unknown) {
    const { code, detail } = result.problem!; // see the filter
    result.status = PROBLEM_KINDS[CODE].status;
    result.problem = {
      ...result.problem,
      ...PROBLEM_KINDS[CODE],
      type: `urn:hutch:problem:${CODE}`,
      code: CODE,
      detail:
        code === CODE
          ? detail
          : `Cannot tell whether it was done: an earlier attempt got no response, and the last one got: ${detail}`,
      retry,
    };
  }
  return unknown.length === 0 ? body : utf8(`${JSON.stringify(exactly)}\n`);
}
