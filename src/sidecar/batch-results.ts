/**
 * The results of a JSON batch, in which each write has an outcome of its own. Those that are unknown must say so.
 *
 * Invariant: of long results, at most `WHOLE_ANSWER_BYTES_MAX` and one piece are held at a time. The rest stays with
 * the node until the caller reads on, so the node's limits on long responses hold for them.
 */
import { joinBytes, utf8, utf8Text } from "../base/bytes.ts";
import { PROBLEM_KINDS, type Retry } from "../base/errors.ts";
import type { NodeAnswer } from "./answers.ts";
import { WHOLE_ANSWER_BYTES_MAX } from "./limits.ts";

const CODE = "write-indeterminate";
/** A result is an object in a list in an object. */
const RESULT_DEPTH = 3;
const [QUOTE, BACKSLASH, OPEN_LIST, CLOSE_LIST, OPEN_OBJECT, CLOSE_OBJECT] = utf8('"\\[]{}');

interface Result {
  readonly status: number;
  readonly problem?: Readonly<Record<string, unknown>>;
}

/**
 * @param mayBeApplied whether an earlier attempt may have applied the operation with this index
 * @param retry the advice for an unknown outcome
 */
export function withUnknownOutcomes(
  answer: NodeAnswer,
  mayBeApplied: (index: number) => boolean,
  retry: Retry,
): NodeAnswer {
  const { body, headers } = answer;
  if (body === null) return answer;
  const results = new ResultEditor((bytes, index) => {
    const text = utf8Text(bytes) ?? "";
    if (!text.includes('"problem":')) return bytes;
    const result: Result = JSON.parse(text); // the OpenAPI document defines the response
    const isUnknown = result.problem && (result.problem["code"] === CODE || mayBeApplied(index));
    return isUnknown ? utf8(JSON.stringify(asUnknown(result, retry))) : bytes;
  });
  headers.delete("Content-Length");
  if (body instanceof Uint8Array) return { ...answer, body: results.edited(body) };
  const reader = body.getReader();
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    for (;;) {
      const { value } = await reader.read();
      if (value === undefined) return controller.close();
      const piece = results.edited(value);
      if (piece.length > 0) return controller.enqueue(piece);
    }
  };
  const source = { pull, cancel: () => reader.cancel() };
  return { ...answer, body: new ReadableStream(source, { highWaterMark: 0 }) };
}

function asUnknown(result: Result, retry: Retry): Result {
  const { code, detail } = result.problem ?? {};
  const problem = {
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
  return { ...result, status: PROBLEM_KINDS[CODE].status, problem };
}

/** Finds the results in the pieces of a response. A long result holds a value and no problem, and passes unchanged. */
class ResultEditor {
  readonly #edit: (result: Uint8Array, index: number) => Uint8Array;
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  #index = 0;
  /** The start of the current result; `undefined` between results and within a long one. */
  #held: Uint8Array[] | undefined;
  #heldBytes = 0;

  constructor(edit: (result: Uint8Array, index: number) => Uint8Array) {
    this.#edit = edit;
  }

  /** Returns the bytes that can be passed on after this piece. */
  edited(piece: Uint8Array): Uint8Array {
    const passed: Uint8Array[] = [];
    let from = 0;
    for (let at = 0; at < piece.length; at++) {
      const step = this.#depthStep(piece[at]!);
      if (step === 0) continue;
      this.#depth += step;
      if (step > 0 && this.#depth === RESULT_DEPTH) {
        passed.push(piece.subarray(from, (from = at)));
        [this.#held, this.#heldBytes] = [[], 0];
      } else if (step < 0 && this.#depth === RESULT_DEPTH - 1) {
        const end = piece.subarray(from, (from = at + 1));
        passed.push(this.#held ? this.#edit(joinBytes([...this.#held, end]), this.#index) : end);
        this.#held = undefined;
        this.#index++;
      }
    }
    (this.#held ?? passed).push(piece.subarray(from));
    this.#heldBytes += piece.length - from;
    if (this.#heldBytes > WHOLE_ANSWER_BYTES_MAX && this.#held) {
      passed.push(joinBytes(this.#held));
      this.#held = undefined;
    }
    return joinBytes(passed);
  }

  #depthStep(byte: number): number {
    if (this.#isEscaped) this.#isEscaped = false;
    else if (byte === QUOTE) this.#isInString = !this.#isInString;
    else if (this.#isInString) this.#isEscaped = byte === BACKSLASH;
    else if (byte === OPEN_OBJECT || byte === OPEN_LIST) return 1;
    else if (byte === CLOSE_OBJECT || byte === CLOSE_LIST) return -1;
    return 0;
  }
}
