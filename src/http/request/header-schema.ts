/**
 * The request headers as schemas, for OpenAPI. The request path does not use them; a property test
 * holds them equal to the parser of `headers.ts`.
 *
 * A schema sees one header block: names in lower case, each at most once.
 */
import { z } from "zod";
import { LEVELS } from "../../quorum/parse-consistency.ts";
import { CURL_DEFAULT_TYPE, IDEMPOTENCY_KEY_LENGTH_MAX } from "./header-values.ts";

const printable = (lengthMax: number): z.ZodString =>
  z
    .string()
    .regex(/^[ -~]*$/)
    .max(lengthMax);

const ETAGS = z
  .string()
  .regex(/^\s*(?:\*|[0-9a-f]{16}|(?:W\/)?"[!#-~]*"(?:\s*,\s*(?:W\/)?"[!#-~]*")*)\s*$/)
  .optional();

const optionalText = (description: string) => z.string().optional().describe(description);

const READ_FIELDS = {
  "x-consistency": z
    .string()
    .max(256)
    .optional()
    .describe(
      `The consistency level: ${[...LEVELS.keys()].map((name) => `\`${name}\``).join(", ")}, ` +
        "or counts such as `r=2, w=2, pr=1, pw=1, dw=1, sloppy=?0`.",
    ),
  "x-session": optionalText(
    "`new`, or the token of the last response. A session has read-your-writes and monotonic reads. It does not " +
      "cover listings or the writes of a batch, and a cache refuses it.",
  ),
  "x-timeout": optionalText("The time limit of the request, such as `250ms` or `2s`."),
  "if-match": ETAGS.describe(
    "Quoted ETags, the `etag` of a problem document, or `*` for any value. The response is HTTP 412 unless the " +
      "key has one of them, but a read of an absent key is HTTP 404. This is an atomic compare-and-swap in strong " +
      "buckets and caches. In other buckets two concurrent writes can both pass.",
  ),
  "if-none-match": ETAGS.describe(
    "Quoted ETags, or `*` to create a key only if it is absent. On a match, a write is HTTP 412 and a read HTTP 304.",
  ),
  "if-unmodified-since": optionalText(
    "A date as in `Last-Modified`. The response is HTTP 412 if the value is newer. `If-Match` overrides it.",
  ),
};

export const READ_HEADERS = z.object({
  ...READ_FIELDS,
  "x-max-staleness": optionalText(
    "How old the result may be, such as `500ms` or `2s`. The node may then respond from memory, with the result of " +
      "a read at the same level that began at most that long ago. A read of a session ignores it.",
  ),
  "if-modified-since": optionalText(
    "A date as in `Last-Modified`. The response is HTTP 304 unless the value is newer or the key has siblings. " +
      "`If-None-Match` overrides it.",
  ),
  range: optionalText(
    "One byte range of the stored value: `bytes=0-999`, `bytes=500-` or `bytes=-500`. A request for several ranges " +
      "gets the whole value.",
  ),
  "if-range": optionalText(
    "An ETag. If the key has another version, the response is the whole value.",
  ),
});

export const WRITE_HEADERS = z.object({
  ...READ_FIELDS,
  "x-causal-context": z
    .string()
    .max(8192)
    .optional()
    .describe(
      "The opaque context from an earlier read or write. The write replaces the versions that it covers, and " +
        "concurrent ones stay as siblings. In a strong bucket or a cache, a stale context is HTTP 412. A DELETE " +
        "without a context deletes the versions that a quorum holds, or at a sloppy level those that it can reach.",
    ),
  "x-ttl": optionalText(
    "The time to live: `60` (seconds), `60s`, `5m`, `2h` or `7d`. `keep` keeps the current expiry. `never` " +
      "stores a whole value without one, also in a bucket with a `ttl`. A PATCH does not shorten the life of an " +
      "existing key.",
  ),
  "x-expires-at": z.iso
    .datetime({ offset: true })
    .optional()
    .describe("The expiry as an RFC 3339 time, instead of `X-TTL`."),
  "content-type": printable(256)
    .optional()
    .describe(
      `Stored with the value. \`${CURL_DEFAULT_TYPE}\`, the default of curl, counts as no type.`,
    ),
  "content-encoding": printable(64)
    .optional()
    .describe("Stored with the value, which the node does not decode."),
  "idempotency-key": printable(IDEMPOTENCY_KEY_LENGTH_MAX)
    .min(1)
    .optional()
    .describe(
      "A unique string that lets any node recognise a retry of this write for 10 minutes. An ordinary bucket may " +
        "miss a retry after a node failure. A retried PATCH returns the current value, or in a strong bucket its " +
        "first response, which is kept at least for values of up to 64 bytes. Caches ignore the header.",
    ),
  "x-attempt": optionalText(
    "`first` says that the `Idempotency-Key` is new and has never been sent, which saves a PUT a round trip between " +
      "the nodes. It also keeps a PATCH or a conditional write from waiting for a silent replica after a crash. " +
      "A retry must omit it, unless no earlier attempt can have been applied. Any other value has no effect.",
  ),
  prefer: optionalText(
    "`return=representation` makes a PUT return the value. `return=minimal` makes a PATCH omit it.",
  ),
});

/** The request headers of a PUT. */
export const PUT_HEADERS = WRITE_HEADERS.extend({
  "x-replace-crdt": optionalText(
    "`true` lets the value replace a CRDT, after which no PATCH can change the key. Without it, such a PUT is " +
      "HTTP 409. Under `/unstorage`, it is the default for a PUT without a condition.",
  ),
});

/** The request headers of a PATCH. */
export const PATCH_HEADERS = WRITE_HEADERS.omit({ "content-type": true, "content-encoding": true });

/** The request headers of a touch. */
export const TOUCH_HEADERS = WRITE_HEADERS.pick({
  "x-consistency": true,
  "x-timeout": true,
}).extend({
  "x-session": READ_FIELDS["x-session"],
  "x-ttl": optionalText("The time to live, such as `30m`. The default is the bucket's `ttl`."),
  prefer: optionalText("`return=representation` also returns the value, as a GET does."),
});

const DEFAULT_EXPIRY_FIELDS = {
  "x-ttl": optionalText("The time to live of each put that has no expiry of its own."),
  "x-expires-at": optionalText("Their expiry as an RFC 3339 time, instead of `X-TTL`."),
};

/** The headers of an import, which apply to all its writes. */
export const IMPORT_HEADERS = WRITE_HEADERS.pick({
  "x-consistency": true,
  "x-timeout": true,
  "idempotency-key": true,
  "x-attempt": true,
}).extend(DEFAULT_EXPIRY_FIELDS);

/** The headers of a batch, which apply to all its operations. */
export const BATCH_HEADERS = WRITE_HEADERS.pick({
  "x-consistency": true,
  "x-session": true,
  "x-timeout": true,
  "idempotency-key": true,
  "x-attempt": true,
}).extend(DEFAULT_EXPIRY_FIELDS);

/** The headers of requests that concern one node. */
export const NODE_HEADERS = z.object({
  "x-node": optionalText(
    "On routes about one node, the node that should respond. Any other node forwards the request to it.",
  ),
});

/** These headers have no equivalent query parameter. */
const WITHOUT_TWIN: ReadonlySet<string> = new Set([
  "prefer",
  "x-attempt",
  "if-modified-since",
  "if-unmodified-since",
  "range",
  "if-range",
]);

/** The parameter that stands for a header; `undefined` if none does. */
export function twinOf(header: string): string | undefined {
  if (WITHOUT_TWIN.has(header)) return undefined;
  return header === "x-causal-context" ? "context" : header.replace(/^x-/, "");
}

/** Each header of a schema that a parameter can stand for, and that parameter. */
export function twinsOf(schema: z.ZodObject): (readonly [header: string, name: string])[] {
  return Object.keys(schema.shape).flatMap((header) => {
    const name = twinOf(header);
    return name === undefined ? [] : [[header, name] as const];
  });
}
