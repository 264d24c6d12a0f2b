import { expect, test } from "bun:test";
import fc from "fast-check";
import { base64url } from "../../src/base/bytes.ts";
import { joinActor } from "../../src/causality/actor.ts";
import { ContextTokens } from "../../src/causality/context-token.ts";
import {
  EMPTY_SESSION,
  SESSION_KEYS_MAX,
  type Session,
  SessionTokens,
  remember,
  satisfies,
  seenOf,
} from "../../src/causality/session-token.ts";
import { type Siblings, append } from "../../src/causality/siblings.ts";

const CLUSTER = new Uint8Array(16).fill(7);
const SECRET = new Uint8Array(16).fill(9);
const tokens = new SessionTokens(CLUSTER, SECRET);
const ME = joinActor("00000000000000a1", 1);
const OTHER = joinActor("00000000000000b2", 1);
const key = (n: number) => ({ hashLow: n, hashHigh: n * 7 });
const NEVER: Siblings<string> = [];

test("a session remembers what was seen of each key, the latest first, and survives its token", () => {
  let session: Session = EMPTY_SESSION;
  for (let n = 0; n < 10; n++)
    session = remember(session, key(n), append(NEVER, n % 2 ? ME : OTHER, 100 + n, "v"));
  session = remember(session, key(3), append(NEVER, ME, 500, "w"));
  expect(session.keys[0]).toEqual({ ...key(3), dots: [{ actor: ME, counter: 500 }] });
  expect(session.keys.length).toBe(10);
  expect(tokens.decode(tokens.encode(session))).toEqual(session);
});

test("a state satisfies a session when it covers the dots seen, by value or by supersession", () => {
  const seen = seenOf(
    remember(EMPTY_SESSION, key(1), append(append(NEVER, ME, 5, "v"), OTHER, 9, "w")),
    key(1),
  )!.dots;
  expect(satisfies(append(NEVER, ME, 5, "v"), seen)).toBe(false);
  expect(
    satisfies(
      [
        { actor: ME, counterMax: 6, values: [] },
        { actor: OTHER, counterMax: 9, values: [] },
      ],
      seen,
    ),
  ).toBe(true);
  expect(satisfies(NEVER, seen)).toBe(false);
});

test("beyond 64 keys the oldest is forgotten and the floor raised to it", () => {
  let session: Session = EMPTY_SESSION;
  for (let n = 0; n <= SESSION_KEYS_MAX; n++)
    session = remember(session, key(n), append(NEVER, ME, 100 + n, "v"));
  expect(session.keys.length).toBe(SESSION_KEYS_MAX);
  expect(seenOf(session, key(0))).toBeUndefined();
  expect(session.floorHlc).toBe(100);
  expect(tokens.decode(tokens.encode(session)).floorHlc).toBe(100);
});

test("`new` is the empty session; everything not made here is bad-session", () => {
  expect(tokens.decode("new")).toEqual(EMPTY_SESSION);
  const good = tokens.encode(remember(EMPTY_SESSION, key(1), append(NEVER, ME, 5, "v")));
  const foreign = new SessionTokens(CLUSTER, new Uint8Array(16)).encode(EMPTY_SESSION);
  const context = new ContextTokens(CLUSTER, SECRET).encode(0, { entries: [], dots: [] }, 0);
  for (const bad of ["", "New", "!", good.slice(1), `${good}AAAA`, foreign, context])
    expect(() => tokens.decode(bad)).toThrow(/Cannot use the session/);
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) =>
      expect(() => tokens.decode(base64url(bytes))).toThrow(/Cannot use the session/),
    ),
  );
});

test("entries without values are kept until they are outlived, and cost no key its place", () => {
  const superseded = Array.from({ length: 30 }, (_, at) => ({
    actor: joinActor("0000000000000001", at + 1),
    counterMax: at + 1,
    values: [],
  }));
  const single = append(superseded, ME, 100, "v");
  const countersOf = (state, outlivedHlc) =>
    seenOf(remember(EMPTY_SESSION, key(1), state, outlivedHlc), key(1)).dots.map(
      (dot) => dot.counter,
    );
  expect(countersOf(single, 31)).toEqual([100]);
  expect(countersOf(single, 29)).toEqual([100, 30, 29]);
  expect(countersOf(append(single, ME, 101, "w"), 29)).toEqual([101, 30, 29]);
  expect(countersOf(append(single, ME, 101, "w"), 0)).toHaveLength(16);
});

test.each([
  [3, 64],
  [4, 48],
  [16, 12],
])("with %d actors for each key, a token keeps %d keys within 8,000 characters", (actors, kept) => {
  const counterOf = (n: number) => 2 ** 52 + n;
  let session: Session = EMPTY_SESSION;
  for (let n = 1; n <= 1000; n++) {
    const superseded = Array.from({ length: actors - 1 }, (_, at) => ({
      actor: joinActor(`${n}`.padStart(16, "0"), 2 ** 31 + at),
      counterMax: counterOf(0),
      values: [],
    }));
    const writer = joinActor(`${n}`.padStart(16, "f"), 2 ** 31);
    session = remember(session, key(n), append(superseded, writer, counterOf(n), "v"));
  }
  expect(session.keys).toHaveLength(kept);
  expect(session.floorHlc).toBe(counterOf(1000 - kept));
  expect(tokens.encode(session).length).toBeLessThan(8000);
  expect(tokens.decode(tokens.encode(session))).toEqual(session);
});
