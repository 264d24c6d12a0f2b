/**
 * Decodes a file or a body to text, exactly or not at all.
 *
 *   bytes -> decompressed, if they are gzip -> characters
 *
 * A byte-order mark identifies UTF-8 or UTF-16 and overrides the caller's encoding, as the Encoding
 * Standard has it (https://encoding.spec.whatwg.org/#decode). Without either, the text is UTF-8.
 * Nothing is ever replaced: invalid bytes end the text with an error that names their line. The
 * first `AHEAD_CHARACTERS` are read before any of them is emitted, so a small file is taken as a
 * whole or not at all.
 */
import { encodingByMark } from "../base/encoding/byte-order-mark.ts";
import { concatBytes } from "../base/bytes.ts";
import { HutchError, messageOf } from "../base/errors.ts";
import { byteText } from "../redis/byte-text.ts";
import { APPEND_ONLY, MAKE_A_DUMP, beginsCommands } from "../redis/dump/append-only.ts";
import { EXPORT_IN_FULL } from "./dynamodb-response.ts";

const AHEAD_CHARACTERS = 128 * 1024;
/** A longer chunk is passed on in pieces, so that its reader can yield between them. */
const PIECE_BYTES = 64 * 1024;
/** Enough to tell any of the `FOREIGN`, a mark, and UTF-16 that lacks one. */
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

/** The signatures of formats that are not text, each with advice. */
const FOREIGN: readonly (readonly [signature: string, what: string, way: string])[] = [
  [
    "PK\x03\x04",
    "a zip archive, as workbooks (.xlsx, .ods) are",
    "save the sheet as CSV, or unpack it",
  ],
  ["\xd0\xcf\x11\xe0", "an older workbook (.xls)", "save the sheet as CSV"],
  ["SQLite format 3", "a database of SQLite", "save the table as CSV"],
  ["\x28\xb5\x2f\xfd", "packed by zstd", "unpack it, or pack it with gzip"],
  ["BZh91AY", "packed by bzip2", "unpack it, or pack it with gzip"],
  ["\xfd7zXZ", "packed by xz", "unpack it, or pack it with gzip"],
  ["7z\xbc\xaf", "a 7z archive", "unpack it"],
  ["PAR1\x15", "a Parquet file", "save it as CSV or as lines of JSON"],
  ["$ion_1_0", "Amazon Ion", EXPORT_IN_FULL],
  ["%PDF-", "a PDF", "save the table in it as CSV"],
];

export function appendOnlyRefusal(): HutchError {
  return refusal(`this belongs to ${APPEND_ONLY}; ${MAKE_A_DUMP}`);
}

function refusal(why: string): HutchError {
  return new HutchError("bad-request", `Cannot read the records: ${why}`);
}

async function* decoded(bytes: Headed, encoding: string): AsyncGenerator<string> {
  const foreign = FOREIGN.find(([signature]) => bytes.startsWith(signature));
  if (foreign !== undefined) throw refusal(`this is ${foreign[1]}; ${foreign[2]}`);
  if (beginsCommands(byteText(bytes.head.subarray(0, HEAD_BYTES)))) throw appendOnlyRefusal();
  const decoder = new StrictDecoder(encodingOf(bytes, encoding));
  for await (const chunk of bytes.chunks())
    for (let at = 0; at < chunk.length; at += PIECE_BYTES)
      yield decoder.decode(chunk.subarray(at, at + PIECE_BYTES));
  yield decoder.end();
}

function encodingOf(bytes: Headed, named: string): string {
  const marked = encodingByMark(bytes.head);
  if (marked !== undefined || named !== "") return marked ?? named;
  // A record begins with ASCII.
  const zeros = [0, 1, 2, 3].map((at) => (bytes.head[at] === 0 ? "0" : "x")).join("");
  if (zeros === "x0x0") throw refusal(`this is UTF-16 without its mark; ${optionFor("utf-16le")}`);
  if (zeros === "0x0x") throw refusal(`this is UTF-16 without its mark; ${optionFor("utf-16be")}`);
  return "utf-8";
}

/** For commands and for requests. */
function optionFor(encoding: string): string {
  return `--encoding ${encoding} reads it (in a request ?encoding=${encoding})`;
}

/** Throws for the first invalid byte, with its line. Marks stay in the text: files may be joined. */
class StrictDecoder {
  readonly #encoding: string;
  readonly #decoder: TextDecoder;
  readonly #lines = new LineCounter();

  constructor(encoding: string) {
    this.#encoding = encoding;
    this.#decoder = newDecoder(encoding);
  }

  decode(bytes: Uint8Array): string {
    let text: string;
    try {
      text = this.#decoder.decode(bytes, { stream: true });
    } catch {
      this.#lines.add(this.#readable(bytes));
      throw this.#refusal(bytes.includes(0));
    }
    this.#lines.add(text);
    return text;
  }

  /** Decodes the bytes that are left over at the end. */
  end(): string {
    try {
      return this.#decoder.decode();
    } catch {
      throw this.#refusal(false);
    }
  }

  #refusal(isBinary: boolean): HutchError {
    const where = `line ${this.#lines.line} is not ${this.#encoding.toUpperCase()}`;
    if (isBinary) return refusal(`${where}, nor any text; save it as CSV or as lines of JSON`);
    return refusal(
      this.#encoding === "utf-8"
        ? `${where}; if it comes from an older Windows program, ${optionFor("windows-1252")}`
        : where,
    );
  }

  /** The text in front of the first bad byte, found by bisection. */
  #readable(bytes: Uint8Array): string {
    // The first bytes may complete a character that began in the previous chunk.
    let start = 0;
    if (this.#encoding === "utf-8") while ((bytes[start]! & 0xc0) === 0x80) start++;
    let good = "";
    let low = start;
    for (let high = bytes.length; low < high;) {
      const middle = Math.ceil((low + high) / 2);
      try {
        good = newDecoder(this.#encoding).decode(bytes.subarray(start, middle), { stream: true });
        low = middle;
      } catch {
        high = middle - 1;
      }
    }
    // If all of them are valid, the incomplete character is the one that began earlier.
    return low === bytes.length ? "" : good;
  }
}

function newDecoder(encoding: string): TextDecoder {
  try {
    // The decoder knows more labels than its type.
    const label = encoding as ConstructorParameters<typeof TextDecoder>[0];
    return new TextDecoder(label, { fatal: true, ignoreBOM: true });
  } catch {
    throw refusal(`"${encoding.slice(0, 64)}" is no character set that is known here`);
  }
}

/**
 * Lines as an editor counts them: LF, CR LF and a CR alone end one. The text comes in pieces that may be cut anywhere.
 */
class LineCounter {
  /** The line that the next character is on, from 1. */
  line = 1;
  #endedWithReturn = false;

  add(text: string): void {
    if (text === "") return;
    if (this.#endedWithReturn && text.startsWith("\n")) this.line--;
    for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) this.line++;
    for (let at = text.indexOf("\r"); at >= 0; at = text.indexOf("\r", at + 1))
      if (text[at + 1] !== "\n") this.line++;
    this.#endedWithReturn = text.endsWith("\r");
  }
}
