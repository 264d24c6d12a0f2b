/** Text that people write: headers, paths, queries, JSON, configuration, CSV. */
import fc from "fast-check";
import { utf8 } from "../../src/base/bytes.ts";
import { isTraceState, parseTraceParent } from "../../src/base/telemetry/trace-context.ts";
import { HutchError } from "../../src/base/errors.ts";
import { parseDurationMs, parseSizeBytes } from "../../src/base/text/spellings.ts";
import { loadConfig } from "../../src/config/load-config.ts";
import { preferredType } from "../../src/http/text/accept.ts";
import { parseHttpDate, parseInstant, rfc3339 } from "../../src/base/text/dates.ts";
import {
  checkMetadata,
  parseEtags,
  parseExpiresAt,
  parseMaxStaleness,
  parseTimeout,
  parseTtl,
  textOfHeader,
} from "../../src/http/request/header-values.ts";
import { byteTextOf } from "../../src/redis/byte-text.ts";
import { parseJsonText, textOfJson } from "../../src/http/text/json-text.ts";
import { checkBucket } from "../../src/http/exchange/key-path.ts";
import { percentDecode } from "../../src/http/text/percent.ts";
import { percentEncode } from "../support/models/percent-encode.ts";
import { bodyFields } from "../../src/http/text/body-fields.ts";
import { Query } from "../../src/http/text/query.ts";
import { keyInText } from "../../src/records/failed-key.ts";
import { entryTexts } from "../../src/records/member-texts.ts";
import { readMembers } from "../../src/records/members.ts";
import { parseManifestRecord } from "../../src/records/dynamodb-manifest.ts";
import { type RowOptions, readRows } from "../../src/records/read-rows.ts";
import { CQLSH, TEMPLATE_ENTRIES } from "../records/samples.ts";
import { consistencyFor, parseConsistency } from "../../src/quorum/parse-consistency.ts";
import { DEFAULT_BUCKET_PROPERTIES } from "../../src/quorum/operation.ts";
import { type Decoder, decoder, REFUSED, settled } from "./decoder.ts";

/** A hash, and a text that ends in 2030, without a checksum, so that damage comes through. */
const DUMP = Uint8Array.fromHex(
  "524544495330303130fa0972656469732d76657206372e302e3135fe00fb0401100663617274" +
    "3a37171700000004008374656104020185686f6e6579060101fffc00b4c5dab8010000000675" +
    "7365723a320974776f0a6c696e6573ff0000000000000000",
);

const NOW_MS = 1_800_000_000_000;
const DAY_MS = 86_400_000;

/** A header has one character for each byte. */
const latin1 = (input: Uint8Array): string => Buffer.from(input).toString("latin1");
/** Files and flags are UTF-8, with a mark for what is none. */
const textOf = (input: Uint8Array): string => Buffer.from(input).toString("utf8");
const oneOf = (...texts: string[]): fc.Arbitrary<Uint8Array> => fc.constantFrom(...texts).map(utf8);

const headers: readonly Decoder[] = [
  decoder({
    name: "traceparent",
    covers: ["base/telemetry/trace-context.ts parseTraceParent"],
    valid: oneOf(
      "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
      "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-00",
      "01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-later",
    ),
    decode: (input) => {
      const text = latin1(input);
      const parent = parseTraceParent(text, text);
      if (parent === undefined) return REFUSED;
      const isWhole = /^[0-9a-f]{48}$/.test(parent.traceId + parent.spanId);
      if (!isWhole || !isTraceState(parent.state)) throw new Error(JSON.stringify(parent));
      return parent;
    },
    refusals: [],
  }),
  decoder({
    name: "X-Consistency",
    covers: ["quorum/parse-consistency.ts parseConsistency"],
    valid: oneOf(
      "ONE",
      "quorum",
      " ALL ",
      "r=2, w=2",
      "r=1,w=3,sloppy=?0",
      "pr=1, pw=1, dw=1",
      "sloppy",
    ),
    decode: (input) => {
      const text = latin1(input);
      const request = parseConsistency(text);
      const { n, r, w, pr, pw, dw } = consistencyFor(text, DEFAULT_BUCKET_PROPERTIES, 3);
      const isPossible = r >= 1 && r <= n && w >= 1 && w <= n && pr <= r && pw <= w && dw <= w;
      if (!isPossible) throw new Error(`r=${r} w=${w} pr=${pr} pw=${pw} dw=${dw} of ${n}`);
      return request;
    },
    refusals: ["bad-consistency", "not-implemented"],
  }),
  decoder({
    name: "X-TTL",
    covers: ["http/request/header-values.ts parseTtl"],
    valid: oneOf("60", "60s", "5m", "2h", "7d", "keep", "1199.999", "2900000d"),
    decode: (input) => {
      const expiry = parseTtl(latin1(input), NOW_MS);
      if (expiry.kind === "after") withinYears(NOW_MS + expiry.ttlMs);
      return expiry;
    },
    refusals: ["bad-ttl"],
  }),
  decoder({
    name: "X-Expires-At",
    covers: ["http/request/header-values.ts parseExpiresAt", "base/text/dates.ts parseInstant"],
    valid: fc.integer({ min: 1, max: 3000 }).map((days) => utf8(rfc3339(NOW_MS + days * DAY_MS))),
    decode: (input) => {
      const expiry = parseExpiresAt(latin1(input), NOW_MS);
      if (expiry.kind === "at") withinYears(expiry.wallMs);
      return expiry;
    },
    refusals: ["bad-ttl"],
  }),
  decoder({
    name: "instant",
    covers: ["base/text/dates.ts parseInstant"],
    valid: fc.integer({ min: 0, max: 253_402_300_799_999 }).map((ms) => utf8(rfc3339(ms))),
    decode: (input) => {
      const ms = parseInstant(latin1(input));
      if (ms !== undefined && !Number.isSafeInteger(ms)) throw new Error(`${ms} is no instant`);
      return ms ?? REFUSED;
    },
    refusals: [],
  }),
  decoder({
    name: "Last-Modified",
    covers: ["base/text/dates.ts parseHttpDate"],
    valid: oneOf(
      "Sun, 06 Nov 1994 08:49:37 GMT",
      "Sunday, 06-Nov-94 08:49:37 GMT",
      "Sun Nov  6 08:49:37 1994",
    ),
    decode: (input) => {
      const ms = parseHttpDate(latin1(input), 0);
      if (ms !== undefined && !Number.isSafeInteger(ms)) throw new Error(`${ms} is no instant`);
      return ms ?? REFUSED;
    },
    refusals: [],
  }),
  decoder({
    name: "X-Timeout",
    covers: ["http/request/header-values.ts parseTimeout"],
    valid: oneOf("1ms", "250ms", "2s", "60s"),
    decode: (input) => parseTimeout(latin1(input), 60_000),
    refusals: ["bad-timeout"],
  }),
  decoder({
    name: "X-Max-Staleness",
    covers: ["http/request/header-values.ts parseMaxStaleness"],
    valid: oneOf("0", "500ms", "2s", "1h30m"),
    decode: (input) => parseMaxStaleness(latin1(input)),
    refusals: ["bad-request"],
  }),
  decoder({
    name: "If-Match",
    covers: ["http/request/header-values.ts parseEtags"],
    valid: oneOf("*", '"abc"', '"a", "b" , W/"c"', '"a,b"', '""'),
    decode: (input) => [parseEtags(latin1(input), false), parseEtags(latin1(input), true)],
    refusals: ["bad-request"],
  }),
  decoder({
    name: "Accept",
    covers: ["http/text/accept.ts preferredType"],
    valid: oneOf("*/*", "text/html, application/json;q=0.9, */*;q=0.1", "multipart/mixed"),
    decode: (input) => preferredType(latin1(input), ["application/json", "multipart/mixed"]),
    refusals: [],
  }),
  decoder({
    name: "X-Meta",
    covers: ["http/request/header-values.ts textOfHeader"],
    valid: fc.string({ unit: "grapheme", maxLength: 20 }).map((text) => utf8(text)),
    decode: (input) => {
      const text = textOfHeader(latin1(input));
      if (text === undefined) return REFUSED;
      const [[, value] = ["", ""]] = checkMetadata(
        [["name", text.replace(/[\x00-\x1f\x7f]/g, "").trim()]],
        4096,
      );
      if (textOfHeader(byteTextOf(value)) !== value) throw new Error("it comes back as another");
      return text;
    },
    refusals: ["metadata-too-large"],
  }),
];

/** What is accepted can be written down as an instant with a year of four digits. */
function withinYears(wallMs: number): void {
  if (parseInstant(rfc3339(wallMs)) !== wallMs) throw new Error(`${wallMs} cannot be written down`);
}

const paths: readonly Decoder[] = [
  decoder({
    name: "path of a key",
    covers: ["http/text/percent.ts percentDecode"],
    valid: fc.uint8Array({ maxLength: 20 }).map((key) => utf8(percentEncode(key))),
    decode: (input) => percentDecode(latin1(input)) ?? REFUSED,
    encode: (key: Uint8Array) => utf8(percentEncode(key)),
    refusals: [],
  }),
  decoder({
    name: "bucket name",
    covers: ["http/exchange/key-path.ts checkBucket"],
    valid: oneOf("demo", "a", "0.b_c-d", "x".repeat(63)),
    decode: (input) => checkBucket(latin1(input)),
    encode: utf8,
    refusals: ["bad-bucket"],
  }),
  decoder({
    name: "fields of a stray body",
    covers: ["http/text/body-fields.ts"],
    valid: oneOf(
      "dry-run=1&after=a",
      '{"dry-run":true,"range":{"after":"a"},"limit":null}',
      '--b\r\nContent-Disposition: form-data; name="dry-run"\r\n\r\n1\r\n--b--\r\n',
    ),
    decode: (input) => bodyFields(latin1(input)),
    refusals: [],
  }),
  decoder({
    name: "query",
    covers: ["http/text/query.ts parse", "http/text/percent.ts percentDecode"],
    valid: oneOf("", "a=1", "prefix=a%2Fb&limit=10", "x=%C3%A9+y&&z", "reverse=1&values=true"),
    decode: (input) => {
      const query = Query.parse(latin1(input), 16);
      return new Set(query.names()).size === query.names().length
        ? query.names().map((name) => [name, query.bytes(name)])
        : REFUSED;
    },
    refusals: ["bad-request"],
  }),
  decoder({
    name: "dump of Redis with hash templates",
    covers: ["redis/dump/hash-templates.ts"],
    valid: fc.constant(Buffer.from(`REDIS0015${TEMPLATE_ENTRIES}\xff${"\0".repeat(8)}`, "latin1")),
    decode: (input) => (input[0] === 0x1f ? REFUSED : membersIn(input, 7)),
    refusals: ["bad-request"],
  }),
  decoder({
    name: "dump of Redis",
    covers: ["redis/dump/rdb.ts dumpedKeys", "redis/dump/packed-lists.ts listpackItems"],
    valid: fc.constant(DUMP),
    decode: (input) => membersIn(input, input.length + 1),
    refusals: ["bad-request"],
  }),
];

const json = fc.json({ maxDepth: 4 }).filter((text) => !text.includes("__proto__"));

const files: readonly Decoder[] = [
  decoder({
    name: "JSON",
    covers: ["http/text/json-text.ts parseJsonText", "records/json-walk.ts endOfValue"],
    valid: json.map(utf8),
    decode: (input) => {
      const value = parseJsonText(textOfJson(input));
      // Not the value itself: a number above 10^308 is infinite, which JSON cannot say.
      const text = JSON.stringify(value);
      if (JSON.stringify(parseJsonText(text)) !== text) throw new Error("it comes back as another");
      return value;
    },
    refusals: ["bad-json"],
  }),
  decoder({
    name: "configuration",
    covers: ["config/load-config.ts loadConfig"],
    valid: oneOf(
      "",
      'listen = "127.0.0.1:7001"\nn = 3\n',
      'preset = "wan"\nmemtable-bytes = "64MiB"\nfsync = "always"\n',
      'seeds = ["127.0.0.1:7101", "[::1]:7102"]\ninsecure-bind-public = false\n',
      'gc-delay = "24h"\nrequest-timeout = "2s"\nweight = 7\n',
    ),
    decode: (input) => {
      const content = tomlOf(textOf(input));
      if (content === undefined) return REFUSED;
      return loadConfig({
        flags: {},
        environment: {},
        file: { path: "hutch.toml", content, isReadableByOthers: false },
      }).config;
    },
    refusals: ["bad-config"],
  }),
  decoder({
    name: "flag",
    covers: [
      "parseDurationMs",
      "parseSizeBytes",
      "parseSwitch",
      "parseWord",
      "parseList",
      "parseVariable",
    ].map((name) => `base/text/spellings.ts ${name}`),
    valid: oneOf(
      "500ms",
      "10s",
      "3h",
      "0",
      "4KiB",
      "1.5GiB",
      "512",
      "127.0.0.1:7001",
      "[::1]:1",
      "true",
      "map",
    ),
    decode: (input) => {
      const text = textOf(input);
      for (const value of [parseDurationMs(text), parseSizeBytes(text)])
        if (value !== undefined && !(value >= 0)) throw new Error(`${value} is no quantity`);
      const flags = {
        requestTimeoutMs: text,
        listen: text,
        seeds: text,
        readMode: text,
        weight: text,
        insecureBindPublic: text,
        allowedOrigins: text,
      };
      return Object.entries(flags).filter(([name, flag]) => isConfig({ [name]: flag })).length;
    },
    refusals: [],
  }),
  decoder({
    name: "operations of a batch",
    covers: ["records/member-texts.ts entryTexts"],
    valid: oneOf(
      '{"ops":[]}',
      '{ "ops" : [ {"op":"put","value":{"a":[1.10,null]}} , "x\\"]" , [[]], -1e3 ] }',
    ),
    decode: (input) => {
      const text = Buffer.from(input).toString();
      const steps = entryTexts(text, "ops", 4);
      let step = steps.next();
      while (step.done !== true) step = steps.next();
      const entries = step.value.map((entry) => JSON.parse(entry) as unknown);
      if (!Bun.deepEquals(entries, JSON.parse(text).ops)) throw new Error("these are others");
      return entries;
    },
    refusals: ["bad-json", "unknown-field", "value-too-large"],
  }),
  decoder({
    name: "records of a file",
    covers: [
      "records/bulk-get-rows.ts",
      "records/cells.ts parseCells",
      "records/heading.ts readHeading",
      "records/member-texts.ts memberTexts",
      "records/members.ts readMembers",
      "records/other-stores.ts",
      "records/read-rows.ts readRows",
      "records/json-rows.ts",
      "records/text.ts readText",
    ],
    valid: oneOf(
      '{"key":"a","value":"b"}\n{"key":"c","record":{"v":1}}\n',
      '[\n  {"key": "a", "value": [1.10, {"b": null}]},\n  {"key": "b", "value": ""}\n]\n',
      '{"keys":[{"key":"a","etag":"","siblings":1,"value":"1"}],"cursor":"","partial":false}',
      '{"a":{"value":"1"},"b":{"value":null}}\nSuccess!\n{"c":"2"}\nSuccess!\n',
      '\tkey\tvalue\n0\ta\t"x\n1\tb\ty"\n',
      'key,value,ttl\r\na,1,5m\r\n\r\nb,"2,\r\n3"\r\n',
      '\ufeffsep=;\nKey;Value\na;"""x"""\n\ufeffvalue;key\n5" pipe;b\n',
    ),
    decode: (input) => {
      // What is packed does not come by promises alone.
      if (input[0] === 0x1f && input[1] === 0x8b) return REFUSED;
      const whole = membersIn(input, input.length + 1);
      if (!Bun.deepEquals(membersIn(input, 1 + (input.length % 5)), whole))
        throw new Error("in pieces it is another");
      return whole;
    },
    refusals: ["bad-request"],
  }),
  ...(["backslash", "twice"] as const).map((escape) =>
    decoder({
      name: `table with the escapes "${escape}"`,
      covers: ["records/escaped-rows.ts"],
      valid: oneOf(CQLSH[escape]),
      decode: (input) => (input[0] === 0x1f ? REFUSED : membersIn(input, 64, { escape })),
      refusals: ["bad-request"],
    }),
  ),
  decoder({
    name: "key of a failed record",
    covers: ["records/failed-key.ts"],
    valid: oneOf('{"key":"a\\u00e9","value":1', '{"ttl":"key", "key" : "b","colour":[]}'),
    decode: (input) => keyInText(new TextDecoder().decode(input)).key ?? REFUSED,
    refusals: [],
  }),
  decoder({
    name: "manifest of a DynamoDB export",
    covers: ["records/dynamodb-manifest.ts parseManifestRecord"],
    valid: oneOf(
      '{"itemCount":8,"outputFormat":"ION","exportType":"FULL_EXPORT"}',
      '{"itemCount":0,"etag":"a-1","dataFileS3Key":"data/a.json.gz"}',
    ),
    decode: (input) => parseManifestRecord(new TextDecoder().decode(input)) ?? REFUSED,
    refusals: [],
  }),
  decoder({
    name: "rows with their key among their fields",
    covers: ["records/keyed-rows.ts", "records/number-text.ts", "records/dynamodb-response.ts"],
    valid: oneOf(
      '{"id":9007199254740993,"at":[{"day":1.5}]}\n{"id":"a","at":[{"day":"b"}]}\n',
      '{"Item":{"id":{"N":"+.5"},"at":{"L":[{"M":{"day":{"S":"b"},"on":{"BOOL":true}}}]}}}',
      '{"Items":[{"id":{"S":"a"},"at.0.day":{"N":"1"},"ttl":{"N":"1900000000"}},{"n":{"NS":["1"]}}],"NextToken":"a"}',
      '{"Responses":{"t":[{"id":{"S":"a"}}]},"UnprocessedKeys":{}}{"Responses":[{"Item":{}},{}]}',
      '{"t":[{"PutRequest":{"Item":{"id":{"S":"a"},"at.0.day":{"N":"1"}}}}]}{"t":[{"DeleteRequest":{}}]}',
      '{"id":"a","at.0.day":1,"ttl":{"$date":-62135596800000}}{"id":"b","at.0.day":1,"ttl":"1970-01-01T00:00Z"}',
      "id,at.0.day\na,1\na,1\n",
    ),
    decode: (input) =>
      input[0] === 0x1f
        ? REFUSED
        : membersIn(input, 64, { keyField: "id,at.0.day", expiryField: "ttl" }),
    refusals: ["bad-request"],
  }),
];

/** What each record says, or the code of its refusal. */
function membersIn(input: Uint8Array, pieceBytes: number, options: RowOptions = {}): unknown[] {
  return settled(
    Array.fromAsync(readRows(piecesOf(input, pieceBytes), options), (rows) =>
      rows.map(({ line, json, refusal }) => [line, refusal?.code ?? membersOf(json)]),
    ),
  ).flat();
}

async function* piecesOf(input: Uint8Array, bytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < input.length; at += bytes) yield input.subarray(at, at + bytes);
}

function membersOf(json: string): unknown {
  try {
    return readMembers(json);
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown.code;
    throw thrown;
  }
}

/** As the command line does it. */
function tomlOf(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return Bun.TOML.parse(text) as Record<string, unknown>; // a TOML document is a table
  } catch {
    return undefined;
  }
}

function isConfig(flags: Readonly<Record<string, string>>): boolean {
  try {
    loadConfig({ flags, environment: {} });
    return true;
  } catch (thrown) {
    if (thrown instanceof HutchError && thrown.code === "bad-config") return false;
    throw thrown;
  }
}

export const TEXT_DECODERS: readonly Decoder[] = [...headers, ...paths, ...files];
