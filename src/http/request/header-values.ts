/** The small grammars of header and query values: durations, entity tags, metadata, media types. No state. */
import { utf8, utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { bytesOfText } from "../../redis/byte-text.ts";
import {
  type EtagCondition,
  type Expiry,
  type Metadata,
  NEVER_EXPIRY,
} from "../../quorum/operation.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import { YEAR_10000_MS, parseInstant } from "../../base/text/dates.ts";

/** The longest default TTL of a bucket: 10 years of 365 days. */
export const TTL_MS_MAX = 10 * 365 * 86_400_000;
export const TTL_MS_MIN = 1000;
export const CONTENT_TYPE_LENGTH_MAX = 256;
export const CONTENT_ENCODING_LENGTH_MAX = 64;
export const IDEMPOTENCY_KEY_LENGTH_MAX = 200;
/** The type that `curl -d` sends by default. It counts as not given. */
export const CURL_DEFAULT_TYPE = "application/x-www-form-urlencoded";

/** Seconds without a unit, or any other time as people write it, or `keep`, or `never`. */
export function parseTtl(text: string, nowMs: number): Expiry {
  if (/^\s*keep\s*$/i.test(text)) return { kind: "keep" };
  if (/^\s*never\s*$/i.test(text)) return NEVER_EXPIRY;
  const ttlMs = parseDurationMs(text, 1000) ?? fractionalSecondsMs(text.trim());
  if (ttlMs === undefined || ttlMs < TTL_MS_MIN || nowMs + ttlMs >= YEAR_10000_MS) {
    throw new HutchError(
      "bad-ttl",
      `Cannot use TTL "${text.slice(0, 32)}": want 1 s or more as 60, 60s, 5m, 2h or 7d, ` +
        "to end before the year 10000, or keep, or never",
    );
  }
  return { kind: "after", ttlMs };
}

/** `3.600` is left out, because a spreadsheet may mean an hour by it, and no program prints a fraction so. */
function fractionalSecondsMs(text: string): number | undefined {
  const isFraction = /^\d{1,15}\.\d{1,20}$/.test(text) && !/^[1-9]\d{0,2}\.\d\d0$/.test(text);
  return isFraction ? Math.round(1000 * Number(text)) : undefined;
}

/** An RFC 3339 instant, from 1 s ahead to the end of the year 9999. */
export function parseExpiresAt(text: string, nowMs: number): Expiry {
  const wallMs = parseInstant(text);
  if (wallMs === undefined || wallMs < nowMs + TTL_MS_MIN || wallMs >= YEAR_10000_MS) {
    throw new HutchError(
      "bad-ttl",
      `Cannot expire at "${text.slice(0, 64)}": want an instant with its offset, ` +
        "such as 2030-01-31T12:00:00Z, from 1 s ahead to the year 9999",
    );
  }
  return { kind: "at", wallMs };
}

/** A time with its unit. */
export function parseTimeout(text: string, timeoutMsMax: number): number {
  const timeoutMs = parseDurationMs(text);
  if (timeoutMs === undefined || timeoutMs < 1 || timeoutMs > timeoutMsMax) {
    throw new HutchError(
      "bad-timeout",
      `Cannot use timeout "${text.slice(0, 32)}": want 1ms to ${timeoutMsMax}ms as 250ms or 2s`,
    );
  }
  return timeoutMs;
}

/** A time with its unit, or 0. */
export function parseMaxStaleness(text: string): number {
  const maxStalenessMs = parseDurationMs(text);
  if (maxStalenessMs !== undefined) return maxStalenessMs;
  throw new HutchError(
    "bad-request",
    `Cannot use the staleness bound "${text.slice(0, 32)}": want a time with its unit, as 500ms or 2s`,
  );
}

/** `*`, or tags without quotes. */
export type Etags = "*" | readonly string[];

/** One tag and what follows it; a tag may hold commas. */
const ETAG = /\s*(W\/)?"([\x21\x23-\x7e]*)"\s*(,|$)/y;
/** One of hutch's own tags without its quotes, as the body of HTTP 412 has it. */
const BARE_ETAG = /^[0-9a-f]{16}$/;
export const ETAGS_MAX = 64;
/** The size limit of a header block. A body could hold more. */
const ETAGS_CHARACTERS_MAX = 16 * 1024;

/** A weak tag never matches strongly (RFC 9110), which is what `If-Match` wants. */
export function parseEtags(text: string, isWeakAllowed: boolean): Etags {
  if (text.length > ETAGS_CHARACTERS_MAX) throw badEtag(text);
  if (text.trim() === "*") return "*";
  if (BARE_ETAG.test(text.trim())) return [text.trim()];
  const etags: string[] = [];
  ETAG.lastIndex = 0;
  for (let count = 0; count < ETAGS_MAX; count++) {
    const match = ETAG.exec(text);
    if (match === null) throw badEtag(text);
    if (match[1] === undefined || isWeakAllowed) etags.push(match[2]!);
    if (match[3] === "") return etags;
  }
  throw badEtag(text);
}

function badEtag(text: string): HutchError {
  return new HutchError(
    "bad-request",
    `Cannot read the condition "${text.slice(0, 64)}": want * or quoted ETags`,
  );
}

/** True where `etag` ("" for an absent key) satisfies the condition. */
export function conditionHolds({ kind, etags }: EtagCondition, etag: string): boolean {
  const isListed = etag !== "" && (etags === "*" || etags.includes(etag));
  return kind === "if-match" ? isListed : !isListed;
}

/** A header arrives as one character per byte, and goes out so (`byteTextOf`); metadata is text. */
export function textOfHeader(value: string): string | undefined {
  return utf8Text(bytesOfText(value));
}

const META_NAME = /^[a-z0-9!#$%&'*+\-.^_`|~]+$/;

export function isMetadataName(name: string): boolean {
  return META_NAME.test(name);
}

/** A longer causal context cannot come from hutch. */
export function checkContextLength(context: string, lengthMax: number): string {
  if (context.length <= lengthMax) return context;
  throw new HutchError(
    "bad-context",
    `Cannot read the causal context: it is ${context.length} bytes long, want at most ${lengthMax}`,
  );
}

/** Throws unless the names can be header names, the values can be header values, and all fits into `bytesMax`. */
export function checkMetadata(meta: Metadata, bytesMax: number): Metadata {
  let bytes = 0;
  for (const [name, value] of meta) {
    if (!isMetadataName(name)) {
      throw new HutchError(
        "bad-request",
        `Cannot use metadata name "${name.slice(0, 64)}": want a header name`,
      );
    }
    bytes += name.length + utf8(value).length;
    if (bytes > bytesMax) {
      throw new HutchError(
        "metadata-too-large",
        `Cannot store ${bytes} bytes of metadata or more: want at most ${bytesMax}`,
      );
    }
    const isText = value.isWellFormed() && !/[\x00-\x08\x0a-\x1f\x7f]/.test(value);
    if (!isText || value !== value.trim()) {
      throw new HutchError(
        "bad-request",
        `Cannot use the value of metadata "${name}": want whole characters, none for control, and no space around it`,
      );
    }
  }
  return meta;
}

/** Throws unless the media type can be stored and given back as a header; "" is none. */
export function checkContentType(text: string): string {
  if (text === "" || text === CURL_DEFAULT_TYPE) return "";
  return checkToken(text, "Content-Type", CONTENT_TYPE_LENGTH_MAX);
}

export function checkContentEncoding(text: string): string {
  return checkToken(text, "Content-Encoding", CONTENT_ENCODING_LENGTH_MAX);
}

export function checkIdempotencyKey(text: string): string {
  if (text === "") throw new HutchError("bad-request", "Cannot use Idempotency-Key: it is empty");
  return checkToken(text, "Idempotency-Key", IDEMPOTENCY_KEY_LENGTH_MAX);
}

function checkToken(text: string, header: string, lengthMax: number): string {
  if (text.length > lengthMax || !/^[\x20-\x7e]*$/.test(text)) {
    throw new HutchError(
      "bad-request",
      `Cannot use ${header}: want at most ${lengthMax} printable ASCII characters`,
    );
  }
  return text;
}
