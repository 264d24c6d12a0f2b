/**
 * Bun gathers the head of a response into one write, unless the response is asynchronous and has 15 KiB or more. It
 * then makes four system calls for each header. The head of a stream is always gathered, and a stream that ends below
 * its high-water mark keeps its `Content-Length` (`test/e2e/rest/late-bodies.test.ts`).
 */
import { utf8 } from "../../base/bytes.ts";

const BYTES_MIN = 15 * 1024;
/** Beyond it, the further copy costs about as much as those calls. */
const BYTES_MAX = 512 * 1024;

/** The same bytes, in the form that the server sends fastest after its handler has returned. */
export function lateBody(body: Uint8Array | string): Uint8Array | string | ReadableStream {
  if (body.length < BYTES_MIN || body.length > BYTES_MAX) return body;
  const bytes = typeof body === "string" ? utf8(body) : new Uint8Array(body);
  const start = (controller: ReadableStreamDefaultController): void => {
    controller.enqueue(bytes);
    controller.close();
  };
  return new ReadableStream({ start }, { highWaterMark: bytes.length + 1 });
}
