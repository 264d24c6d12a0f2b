/**
 * The response with a large value. Its chunks are read only as fast as the client consumes them,
 * which bounds the memory.
 */
import type { LargeValue } from "../../causality/large-value.ts";
import { concatBytes } from "../../base/bytes.ts";
import { type HeaderBlock, bytesAnswer } from "./answers.ts";
import type { Exchange } from "./exchange.ts";
import { takeRange } from "./ranges.ts";
import { streamedAnswer } from "./streams.ts";

/** A byte range up to this size is sent at once, with its length. */
const SHORT_BYTES_MAX = 1024 * 1024;

/**
 * A long body uses chunked encoding. Its length is reported for HEAD and with every range.
 *
 * @param headers complete
 */
export async function largeAnswer(
  exchange: Exchange,
  large: LargeValue,
  headers: HeaderBlock,
): Promise<Response> {
  const { services, grant } = exchange;
  if (exchange.request.method === "HEAD") {
    headers["Content-Length"] = String(large.sizeBytes);
    return new Response(null, { headers });
  }
  const range = takeRange(exchange, headers, large.sizeBytes);
  const { start, end } = range ?? { start: 0, end: large.sizeBytes };
  const parts = services.kv.keys.readLarge(exchange.bucket, large, start, end);
  const status = range === undefined ? 200 : 206;
  if (end - start > SHORT_BYTES_MAX)
    return streamedAnswer(exchange, services.transfers, parts, { status, headers });
  const release = services.transfers.take(grant?.id);
  try {
    return bytesAnswer(exchange, status, concatBytes(...(await Array.fromAsync(parts))), headers);
  } finally {
    release();
  }
}
