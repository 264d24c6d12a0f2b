/**
 * The byte range that a GET requests (RFC 9110, section 14).
 *
 *   Range: bytes=0-999     from the first offset to the last, both included
 *   Range: bytes=500-      from there to the end
 *   Range: bytes=-500      so many at the end
 *   If-Range: "etag"       only of this very version; of any other the whole
 *
 * A server may always return the whole value. It does where the header is malformed, counts in
 * another unit, or asks for several ranges, which would need a multipart body that few clients can
 * read.
 */
import { HutchError } from "../../base/errors.ts";
import type { HeaderBlock } from "./answers.ts";
import type { Exchange } from "./exchange.ts";

export interface ByteRange {
  readonly start: number;
  /** The offset after the range. */
  readonly end: number;
}

/** One `first-last`, `first-` or `-count`; a list may have empty members (section 5.6.1). */
const ONE_RANGE = /^bytes=[ \t,]*(?:(\d+)-(\d*)|-(\d+))[ \t,]*$/i;

/**
 * @param range the header `Range`; `null` where there is none, as for the next
 * @param ifRange the header `If-Range`
 * @param etag the stored version's tag as in the response, in quotes
 * @param length the stored length of the whole value
 */
export function rangeOf(
  range: string | null,
  ifRange: string | null,
  etag: string,
  length: number,
): "whole" | "unsatisfiable" | ByteRange {
  if (range === null) return "whole";
  // Only a strong validator counts (section 13.1.5). A date is none: two versions may be written in one second.
  if (ifRange !== null && ifRange !== etag) return "whole";
  const [, first, last, count] = ONE_RANGE.exec(range) ?? [];
  if (count !== undefined) return lastBytes(Number(count), length);
  if (first === undefined) return "whole";
  const start = Number(first);
  const end = last === "" ? Infinity : Number(last) + 1;
  if (end <= start) return "whole";
  return start < length ? { start, end: Math.min(end, length) } : "unsatisfiable";
}

function lastBytes(count: number, length: number): "whole" | "unsatisfiable" | ByteRange {
  if (count === 0) return "unsatisfiable";
  // An empty value has no range that `Content-Range` could name.
  return length === 0 ? "whole" : { start: Math.max(0, length - count), end: length };
}

/**
 * Returns the byte range for an HTTP 206 response, and writes it into `headers`, which are
 * otherwise complete; `undefined` for the whole value.
 *
 * @throws HutchError `range-not-satisfiable`
 */
export function takeRange(
  { request, head }: Exchange,
  headers: HeaderBlock,
  length: number,
): ByteRange | undefined {
  if (head.isPlainRead || head.hasOnlyCommonOptions || request.method !== "GET") return undefined;
  const range = request.headers.get("range");
  const ifRange = request.headers.get("if-range");
  const taken = rangeOf(range, ifRange, headers["ETag"]!, length);
  if (taken === "whole") return undefined;
  if (taken === "unsatisfiable")
    throw new HutchError(
      "range-not-satisfiable",
      `Cannot read "${range!.slice(0, 64)}" of the value: it has ${length} bytes`,
      { data: { length } },
    );
  headers["Content-Range"] = `bytes ${taken.start}-${taken.end - 1}/${length}`;
  return taken;
}
