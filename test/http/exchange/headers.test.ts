/** The hand-written parser of headers and the schema of the same headers say the same. */
import { describe, expect, test } from "bun:test";
import fc from "fast-check";
import { utf8 } from "../../../src/base/bytes.ts";
import { HutchError } from "../../../src/base/errors.ts";
import { silentLogger } from "../../../src/ports/logger.ts";
import { parseDurationMs } from "../../../src/base/text/spellings.ts";
import { Exchange } from "../../../src/http/exchange/exchange.ts";
import {
  preconditionsOf,
  readRequestOf,
  writeRequestOf,
} from "../../../src/http/exchange/headers.ts";
import { httpServices } from "../../../src/http/exchange/services.ts";
import { READ_HEADERS, WRITE_HEADERS } from "../../../src/http/request/header-schema.ts";
import { YEAR_10000_MS } from "../../../src/base/text/dates.ts";
import { TTL_MS_MIN } from "../../../src/http/request/header-values.ts";
import { Prng } from "../../../src/base/prng.ts";
import { PUT } from "../../harness/parts/one-node.ts";
import { FakeAdmin } from "../../support/fakes/fake-admin.ts";
import { TurnClock } from "../../support/fakes/turn-clock.ts";
import { KvSpy } from "../../support/kv-spy.ts";

const LEVEL = /^\s*(?:ONE|QUORUM|ALL)\s*$/i;
const MEMBER = String.raw`(?:(?:n|r|w|pr|pw|dw)=[1-9][0-9]{0,3}|sloppy(?:=\?[01])?)`;
const DICTIONARY = new RegExp(String.raw`^\s*${MEMBER}(?:\s*,\s*${MEMBER})*\s*$`);

function namesAreUnique(text: string): boolean {
  if (LEVEL.test(text)) return true;
  const names = text.split(",").map((member) => member.trim().split("=")[0]);
  return new Set(names).size === names.length;
}

/** True where `text` is a time from `minMs` to `maxMs`; a number without a unit counts `bareMs`. */
function isTime(text: string, minMs: number, maxMs: number, bareMs?: number): boolean {
  const ms = parseDurationMs(text, bareMs);
  return ms !== undefined && ms >= minMs && ms <= maxMs;
}

/** A fraction counts seconds, unless it may be a number of thousands. */
function withUnit(text: string): string {
  const [, whole, fraction] = /^(\d{1,15})\.(\d{1,20})$/.exec(text) ?? [];
  if (whole === undefined || /^[1-9]\d{0,2}\.\d\d0$/.test(text)) return text;
  return `${whole}.${fraction.slice(0, 9)}s`;
}

/** What the documented schema cannot say of single headers. */
const RULES: Readonly<Record<string, (text: string) => boolean>> = {
  "x-consistency": (text) => (LEVEL.test(text) || DICTIONARY.test(text)) && namesAreUnique(text),
  "x-ttl": (text) =>
    /^\s*keep\s*$/i.test(text) ||
    isTime(withUnit(text), TTL_MS_MIN, YEAR_10000_MS - Date.now(), 1000),
  "x-timeout": (text) => isTime(text, 1, 60_000),
  "if-match": hasFewTags,
  "if-none-match": hasFewTags,
};

function hasFewTags(text: string): boolean {
  return (text.match(/"[!#-~]*"/g) ?? []).length <= 64;
}

/** What depends on the bucket (a count above its N) or on the clock (an instant in the past) is not decided here. */
function isAllowed(schema, headers: Record<string, string>): boolean {
  return (
    schema.safeParse(headers).success &&
    Object.entries(headers).every(([name, text]) => RULES[name]?.(text) !== false) &&
    !("x-ttl" in headers && "x-expires-at" in headers)
  );
}

const clock = new TurnClock();
const { kv } = await KvSpy.start(clock);
// So large that no count of four digits is above it: ranges are not a matter of form.
const properties = { ...kv.buckets.properties("demo"), n: 9999 };
kv.buckets.properties = () => properties;
kv.keys.effectiveN = () => properties.n;
const services = httpServices({
  kv,
  admin: new FakeAdmin(),
  random: new Prng(1),
  clock,
  logger: silentLogger,
});

const { session } = await kv.keys.write("demo", utf8("a"), { ...PUT, session: "new" });

const exchangeOf = (headers: Record<string, string>, query = ""): Exchange =>
  new Exchange(
    services,
    new Request(`http://localhost/v1/kv/demo/a${query}`, { headers }),
    undefined,
  );

function accepts(run: () => unknown): boolean {
  try {
    run();
    return true;
  } catch (error) {
    if (error instanceof HutchError && error.code !== "not-implemented") return false;
    if (error instanceof HutchError) return false;
    throw error;
  }
}

/** Texts that are nearly right: drawn from the pieces of the grammar. */
const pieces = (...texts: string[]): fc.Arbitrary<string> =>
  fc.array(fc.constantFrom(...texts), { maxLength: 5 }).map((parts) => parts.join(""));

const VALUES: Record<string, fc.Arbitrary<string>> = {
  "x-consistency": fc.oneof(
    pieces(
      "ONE",
      "quorum",
      "ALL",
      "r=2",
      "w=1",
      "pr=1",
      "n=9999",
      "sloppy",
      "=?0",
      ",",
      ", ",
      " ",
      "0",
      "x",
    ),
    fc.constantFrom("One", "ALL", "r=2, w=2", "sloppy=?0", "r=0", "w=10000", "r=2;q", "STRONG"),
  ),
  "x-session": fc.constantFrom("new", session),
  "x-timeout": fc.oneof(
    pieces("2", "0", "60", "s", "ms", ".", "-", "1e3"),
    fc.integer().map((n) => `${n}ms`),
  ),
  "if-match": pieces('"a"', "W/", "*", ",", " ", '"', "b"),
  "if-none-match": pieces('"a"', "W/", "*", ",", " ", '"', "b"),
  "x-causal-context": fc.constantFrom("", "AAAA", "a".repeat(8192), "a".repeat(8193)),
  "x-ttl": fc.oneof(
    pieces("keep", "1", "0", "3650", "s", "m", "h", "d", ".", "-"),
    fc.nat().map(String),
  ),
  "content-type": fc.constantFrom(
    "",
    "text/plain",
    "a".repeat(256),
    "a".repeat(257),
    "text/\u00e9",
  ),
  "content-encoding": fc.constantFrom("gzip", "a".repeat(64), "a".repeat(65)),
  "idempotency-key": fc.constantFrom("", "k", "a b", "a".repeat(200), "a".repeat(201), "\u00e9"),
};

const block = (names: readonly string[]): fc.Arbitrary<Record<string, string>> =>
  fc
    .record(Object.fromEntries(names.map((name) => [name, VALUES[name]!])), { requiredKeys: [] })
    .map(
      // What the HTTP layer does to every value.
      (headers) =>
        Object.fromEntries(Object.entries(headers).map(([name, value]) => [name, value!.trim()])),
    );

/** PUTs need all of these right; a draw of few headers is right often enough. */
const READ_NAMES = ["x-consistency", "x-session", "x-timeout", "if-match", "if-none-match"];

describe("headers", () => {
  test("a block is accepted by the parser exactly when the schema accepts it", () => {
    let accepted = 0;
    let refused = 0;
    for (const [name, values] of Object.entries(VALUES)) {
      fc.assert(
        fc.property(values, (text) => {
          const headers = { [name]: text.trim() };
          const parsed = accepts(() => writeRequestOf(exchangeOf(headers), "demo", "put"));
          const expected = isAllowed(WRITE_HEADERS, headers);
          expect(`${name}: ${text} ${parsed}`).toBe(`${name}: ${text} ${expected}`);
          if (parsed) accepted++;
          else refused++;
        }),
      );
    }
    fc.assert(
      fc.property(block(Object.keys(VALUES)), (headers) => {
        const parsed = accepts(() => writeRequestOf(exchangeOf(headers), "demo", "put"));
        expect(parsed).toBe(isAllowed(WRITE_HEADERS, headers));
      }),
    );
    // The property would hold of a parser and a schema that refuse everything.
    expect(accepted).toBeGreaterThan(200);
    expect(refused).toBeGreaterThan(200);
  });

  test("the same for what a read looks at", () => {
    const parse = (exchange: Exchange): void => {
      readRequestOf(exchange, "demo");
      preconditionsOf(exchange);
    };
    fc.assert(
      fc.property(block(READ_NAMES), (headers) => {
        const parsed = accepts(() => parse(exchangeOf(headers)));
        expect(parsed).toBe(isAllowed(READ_HEADERS, headers));
      }),
    );
  });

  test("a header and its twin mean the same", () => {
    const twin = (name: string): string =>
      name === "x-causal-context" ? "context" : name.replace(/^x-/, "");
    fc.assert(
      fc.property(block(Object.keys(VALUES)), (headers) => {
        // A header is a byte string; the query is UTF-8 and can hold nothing else.
        fc.pre(Object.values(headers).every((value) => /^[\x00-\x7f]*$/.test(value)));
        const query = Object.entries(headers).map(
          ([name, value]) => `${twin(name)}=${encodeURIComponent(value)}`,
        );
        const read = (exchange: Exchange): unknown => {
          try {
            return writeRequestOf(exchange, "demo", "put");
          } catch (error) {
            return (error as HutchError).code;
          }
        };
        const byQuery = read(exchangeOf({}, query.length === 0 ? "" : `?${query.join("&")}`));
        expect(byQuery).toEqual(read(exchangeOf(headers)));
      }),
    );
  });

  test("Last-Modified, X-Expires-At: an RFC 3339 instant that the schema takes is taken", () => {
    const instant = fc.date({
      min: new Date("2026-11-22T00:00:00Z"),
      max: new Date("2036-11-01T00:00:00Z"),
      noInvalidDate: true,
    });
    fc.assert(
      fc.property(instant, (date) => {
        const headers = { "x-expires-at": date.toISOString() };
        expect(isAllowed(WRITE_HEADERS, headers)).toBe(true);
        const { expiry } = writeRequestOf(exchangeOf(headers), "demo", "put");
        expect(expiry).toEqual({ kind: "at", wallMs: date.getTime() });
      }),
    );
  });
});
