/**
 * Decodes a file or a body to text, exactly or not at all.
 *
 *   bytes -> decompressed, if they are gzip -> characters
 *
 * A byte-order mark identifies UTF-8 or UTF-16 and overrides the caller's encoding, as the Encoding
 * Standard has it (https://encoding.spec.whatwg.org/#decode). Without either, the text is UTF-8.
 * Nothing is ever replaced: invalid bytes end the text with an error. The
 * first `AHEAD_CHARACTERS` are read before any of them is emitted, so a small file is taken as a
 * whole or not at all.
 */
import { encodingByMark } from "../base/encoding/byte-order-mark.ts";
import { concatBytes } from "../base/bytes.ts";
import { HutchError, messageOf } from "../base/errors.ts";
import { byteText } from "../redis/byte-text.ts";
import { APPEND_ONLY, MAKE_A_DUMP, beginsCommands } from "../redis/dump/append-only.ts";

const AHEAD_CHARACTERS = 128 * 1024;
/** A longer chunk is passed on in pieces, so that its reader can yield between them. */
const PIECE_BYTES = 64 * 1024;
/** Enough to tell gzip, a mark, and the files of Redis. */
const HEAD_BYTES = 16;
const GZIP = "\x1f\x8b";

export type Chunks = AsyncIterable<Uint8Array>;

/** Returns the bytes, decompressed if they are gzip. */
export async function openBytes(chunks: Chunks): Promise<Headed> {
  const bytes = await Headed.of(chunks);
  return bytes.startsWith(GZIP) ? Headed.of(inflated(bytes)) : bytes;
}

/**
 * @param encoding label of the character set, for a text without a mark; "" for UTF-8
 * @throws HutchError `bad-request` for input that is not text
 */
export async function* readText(bytes: Headed, encoding: string): AsyncGenerator<string> {
  let ahead = "";
  let isAhead = true;
  for await (const text of decoded(bytes, encoding)) {
    ahead = isAhead ? ahead + text : text;
    isAhead &&= ahead.length < AHEAD_CHARACTERS;
    if (!isAhead) yield ahead;
  }
  if (isAhead) yield ahead;
}

/** Chunks whose first bytes are known. */
export class Headed {
  readonly head: Uint8Array;
  readonly #rest: AsyncIterator<Uint8Array>;

  private constructor(head: Uint8Array, rest: AsyncIterator<Uint8Array>) {
    this.head = head;
    this.#rest = rest;
  }

  static async of(chunks: Chunks): Promise<Headed> {
    const rest = chunks[Symbol.asyncIterator]();
    let head: Uint8Array = new Uint8Array(0);
    while (head.length < HEAD_BYTES) {
      const next = await rest.next();
      if (next.done === true) break;
      head = concatBytes(head, next.value);
    }
    return new Headed(head, rest);
  }

  /** @param signature a character for each byte */
  startsWith(signature: string): boolean {
    return byteText(this.head, 0, signature.length) === signature;
  }

  async *chunks(): AsyncGenerator<Uint8Array> {
    yield this.head;
    yield* { [Symbol.asyncIterator]: () => this.#rest };
  }
}

/** The types of this runtime do not know `from`. */
const streams = ReadableStream as unknown as {
  from(chunks: Chunks): ReadableStream<Uint8Array>;
};

/** Concatenated gzip files are decompressed as one. */
async function* inflated(packed: Headed): AsyncGenerator<Uint8Array> {
  // It takes other kinds of bytes too.
  const inflate = new DecompressionStream("gzip") as TransformStream<Uint8Array, Uint8Array>;
  try {
    yield* streams.from(packed.chunks()).pipeThrough(inflate);
  } catch (cause) {
    // The source of the bytes has errors of its own.
    if (!(cause instanceof TypeError)) throw cause;
    throw refusal(`gzip says "${messageOf(cause)}"; perhaps the file was truncated`);
  }
}

export function appendOnlyRefusal(): HutchError {
  return refusal(`this belongs to ${APPEND_ONLY}; ${MAKE_A_DUMP}`);
}

function refusal(why: string): HutchError {
  return new HutchError("bad-request", `Cannot read the records: ${why}`);
}

async function* decoded(bytes: Headed, named: string): AsyncGenerator<string> {
  if (beginsCommands(byteText(bytes.head.subarray(0, HEAD_BYTES)))) throw appendOnlyRefusal();
  const encoding = encodingByMark(bytes.head) ?? (named || "utf-8");
  // UTF-16 without a mark can be valid in other encodings, and would give keys with zeros between their letters.
  if (decode(newDecoder(encoding), bytes.head.subarray(0, 4)).includes("\0"))
    throw notIn(encoding, "utf-16le");
  const decoder = newDecoder(encoding);
  for await (const chunk of bytes.chunks())
    for (let at = 0; at < chunk.length; at += PIECE_BYTES)
      yield decode(decoder, chunk.subarray(at, at + PIECE_BYTES));
  yield decode(decoder);
}

/** Without a piece, decodes the bytes that are left over at the end. */
function decode(decoder: TextDecoder, piece?: Uint8Array): string {
  try {
    return decoder.decode(piece, { stream: piece !== undefined });
  } catch {
    throw notIn(decoder.encoding, "windows-1252");
  }
}

function notIn(encoding: string, example: string): HutchError {
  return refusal(
    `the input is not ${encoding.toUpperCase()}; save it as CSV or JSON in UTF-8, or name its ` +
      `character set, as in --encoding ${example} (in a request ?encoding=${example})`,
  );
}

/** Marks stay in the text, because files may be joined. */
function newDecoder(encoding: string): TextDecoder {
  try {
    // The decoder knows more labels than its type.
    const label = encoding as ConstructorParameters<typeof TextDecoder>[0];
    return new TextDecoder(label, { fatal: true, ignoreBOM: true });
  } catch {
    throw refusal(`"${encoding.slice(0, 64)}" is no character set that is known here`);
  }
}
