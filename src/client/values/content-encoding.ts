/**
 * Values that are stored compressed. `fetch` undoes a content encoding where the response is the
 * value itself; in envelopes, lists and batches the bytes come as they are stored, and written
 * values have to be compressed here.
 *
 * An encoding that is not a compression is a matter for writers and readers: such bytes are taken
 * as they are, as `fetch` does.
 */

import { ValueError } from "./errors.ts";

/** Names of HTTP (RFC 9110, section 8.4.1), and what Compression Streams call the same. */
const FORMATS: Readonly<Record<string, string>> = {
  gzip: "gzip",
  "x-gzip": "gzip",
  deflate: "deflate",
  br: "brotli",
  zstd: "zstd",
};
/** A few kilobytes can decompress to enough data to kill a process. More than this is an error. */
export const DECODED_BYTES_MAX: number = 256 * 1024 * 1024;

/** Whether this runtime can store a value so. All have gzip and deflate. */
export function canEncode(contentEncoding = ""): boolean {
  const format = formatOf(contentEncoding);
  return format === undefined || streamOf("CompressionStream", format) !== undefined;
}

/** @throws ValueError where this runtime cannot do it */
export async function encodeContent<Content extends Uint8Array | string>(
  value: Content,
  contentEncoding = "",
): Promise<Content | Uint8Array> {
  const format = formatOf(contentEncoding);
  if (format === undefined) return value;
  const stream = streamOf("CompressionStream", format);
  if (stream !== undefined) return collected(streamed(value).pipeThrough(stream));
  throw new ValueError(
    `Cannot write the value as "${contentEncoding}": this runtime does not compress so; use gzip or deflate`,
  );
}

/** @throws ValueError where this runtime cannot undo it, or the bytes are not what their encoding says */
export async function decodeContent(value: Uint8Array, contentEncoding = ""): Promise<Uint8Array> {
  const format = formatOf(contentEncoding);
  if (format === undefined) return value;
  const stream = streamOf("DecompressionStream", format);
  if (stream === undefined)
    throw new ValueError(
      `Cannot read the value among others: it is stored as "${contentEncoding}", which this ` +
        "runtime does not decode; use get()",
    );
  try {
    return await collected(streamed(value).pipeThrough(stream).pipeThrough(bounded()));
  } catch (cause) {
    if (cause instanceof ValueError) throw cause;
    throw new ValueError(
      `Cannot read the value: it is stored as "${contentEncoding}", and its bytes are not that`,
      [],
      cause,
    );
  }
}

/**
 * `fetch` passes zstd on unchanged where the runtime cannot decode it, as on Node 20 and 22. No runtime tells whether
 * it can, so the bytes are examined. workerd decodes only `gzip` and `br`, in that spelling, and is the only
 * runtime with `WebSocketPair`.
 *
 * @param start the first bytes of a response's body
 * @throws ValueError if they are still compressed
 */
export function expectDecoded(start: Uint8Array, contentEncoding: string | null): void {
  if (contentEncoding === null) return;
  const isLeft =
    "WebSocketPair" in globalThis
      ? hasCompression(contentEncoding) && !/^(?:gzip|br)$/.test(contentEncoding)
      : formatOf(contentEncoding) === "zstd" && isZstdFrame(start) && !canEncode("zstd");
  if (isLeft)
    throw new ValueError(
      `Cannot read the value: it is stored as "${contentEncoding}", which this runtime does not decode; store it ` +
        "as gzip, or use Node 24 or Bun",
    );
}

function isZstdFrame(start: Uint8Array): boolean {
  const magic = start.subarray(0, 4).reduceRight((sum, byte) => 256 * sum + byte, 0);
  // The second is the magic number of skippable frames (RFC 8878).
  return magic === 0xfd2fb528 || magic >>> 4 === 0x184d2a5;
}

/** Also for a list of encodings, such as `deflate, gzip`. */
export function hasCompression(contentEncoding: string): boolean {
  return contentEncoding.split(",").some((name) => formatOf(name.trim()) !== undefined);
}

/** `undefined` for an encoding that is not a compression. */
export function formatOf(contentEncoding: string): string | undefined {
  const name = contentEncoding.toLowerCase();
  return Object.hasOwn(FORMATS, name) ? FORMATS[name] : undefined;
}

type Recoding = typeof CompressionStream | typeof DecompressionStream;

/**
 * `undefined` where the runtime does not know the format. The class is looked up by name, because Next.js refuses to
 * build a middleware that mentions it.
 */
function streamOf(
  name: "CompressionStream" | "DecompressionStream",
  format: string,
): InstanceType<Recoding> | undefined {
  try {
    return new globalThis[name](format as ConstructorParameters<Recoding>[0]);
  } catch {
    return undefined;
  }
}

/** Passes on at most `DECODED_BYTES_MAX`. */
function bounded(): TransformStream<Uint8Array, Uint8Array> {
  let length = 0;
  return new TransformStream({
    transform(part, controller) {
      length += part.length;
      if (length > DECODED_BYTES_MAX)
        throw new ValueError(
          `Cannot read the value: it has more than ${DECODED_BYTES_MAX} bytes without its content encoding`,
        );
      controller.enqueue(part);
    },
  });
}

function streamed(value: Uint8Array | string): ReadableStream<Uint8Array<ArrayBuffer>> {
  // A view of a plain buffer; TypeScript also thinks of shared memory here.
  return new Blob([value as string | Uint8Array<ArrayBuffer>]).stream();
}

async function collected(stream: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  return new Uint8Array(await new Response(stream).arrayBuffer());
}
