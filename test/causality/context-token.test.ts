import { expect, test } from "bun:test";
import fc from "fast-check";
import { base64url, fromBase64url } from "../../src/base/bytes.ts";
import { HutchError } from "../../src/base/errors.ts";
import { joinActor } from "../../src/causality/actor.ts";
import { CONTEXT_TOKEN_CHARACTERS_MAX, ContextTokens } from "../../src/causality/context-token.ts";
import { CONTEXT_ENTRIES_MAX, boundContext } from "../../src/causality/bound-context.ts";
import { contextOf } from "../../src/causality/siblings.ts";
import { arbitraryActor, arbitraryRecord } from "../support/models/arbitrary-record.ts";

const CLUSTER = new Uint8Array(16).fill(7);
const SECRET = new Uint8Array(16).fill(9);
const tokens = new ContextTokens(CLUSTER, SECRET);
const KEY = 0xcafe1234;

function codeOf(work: () => unknown): string {
  try {
    work();
  } catch (thrown) {
    if (thrown instanceof HutchError) return thrown.code;
    throw thrown;
  }
  return "accepted";
}

const counter = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });

test("a token carries vector, dots and hlc unchanged", () => {
  fc.assert(
    fc.property(arbitraryRecord, arbitraryActor, counter, counter, (record, actor, dot, hlc) => {
      const context = { entries: contextOf(record).entries, dots: [{ actor, counter: dot }] };
      expect(tokens.decode(KEY, tokens.encode(KEY, context, hlc))).toEqual({ ...context, hlc });
    }),
  );
});

test("the short way of making a token of one entry gives the same token", () => {
  const actor = joinActor("00000000000000a1", 4);
  const context = { entries: [{ actor, counter: 123_456 }], dots: [] };
  expect(tokens.encodeSingle(KEY, actor, 123_456, 99)).toBe(tokens.encode(KEY, context, 99));
});

test("a context that no header would take has no token", () => {
  const lives = (count: number) => ({
    entries: Array.from({ length: count }, (_, i) => ({
      actor: joinActor(i.toString(16).padStart(16, "0"), 1),
      counter: Number.MAX_SAFE_INTEGER,
    })),
    dots: [],
  });
  expect(tokens.encode(KEY, lives(300), 1).length).toBeWithin(1, CONTEXT_TOKEN_CHARACTERS_MAX + 1);
  expect(tokens.encode(KEY, lives(400), 1)).toBe("");
});

test("a token of another key or cluster is context-mismatch", () => {
  const token = tokens.encode(KEY, { entries: [], dots: [] }, 1);
  expect(codeOf(() => tokens.decode(KEY + 1, token))).toBe("context-mismatch");
  const elsewhere = new ContextTokens(new Uint8Array(16).fill(8), SECRET);
  expect(codeOf(() => elsewhere.decode(KEY, token))).toBe("context-mismatch");
});

test("garbage, forged and oversized contexts are bad-context", () => {
  expect(codeOf(() => tokens.decode(KEY, "not base64!"))).toBe("bad-context");
  expect(codeOf(() => tokens.decode(KEY, ""))).toBe("bad-context");
  expect(codeOf(() => tokens.decode(KEY, "A".repeat(CONTEXT_TOKEN_CHARACTERS_MAX + 1)))).toBe(
    "bad-context",
  );
  const forger = new ContextTokens(CLUSTER, new Uint8Array(16));
  expect(codeOf(() => tokens.decode(KEY, forger.encode(KEY, { entries: [], dots: [] }, 1)))).toBe(
    "bad-context",
  );
  fc.assert(
    fc.property(fc.uint8Array({ maxLength: 80 }), (bytes) => {
      expect(["bad-context", "context-mismatch"]).toContain(
        codeOf(() => tokens.decode(KEY, base64url(bytes))),
      );
    }),
  );
});

test("no changed bit of a token is accepted", () => {
  const actor = joinActor("00000000000000a1", 1);
  const token = fromBase64url(tokens.encodeSingle(KEY, actor, 2 ** 40, 2 ** 40))!;
  for (let bit = 0; bit < token.length * 8; bit++) {
    const changed = token.slice();
    changed[bit >> 3]! ^= 1 << (bit & 7);
    expect(codeOf(() => tokens.decode(KEY, base64url(changed)))).not.toBe("accepted");
  }
});

test("a context of as many entries as it may have fits into 8 KiB", () => {
  const entries = Array.from({ length: CONTEXT_ENTRIES_MAX }, (_, i) => ({
    actor: joinActor(i.toString(16).padStart(16, "0"), 0xffffffff),
    counter: Number.MAX_SAFE_INTEGER - i,
  }));
  expect(tokens.encode(KEY, { entries, dots: [] }, Number.MAX_SAFE_INTEGER).length).toBeLessThan(
    CONTEXT_TOKEN_CHARACTERS_MAX,
  );
});

test("above the bound a context omits only the oldest actors without values", () => {
  const state = Array.from({ length: CONTEXT_ENTRIES_MAX + 2 }, (_, i) => ({
    actor: joinActor(i.toString(16).padStart(16, "0"), 1),
    counterMax: 1000 - i,
    values: i === CONTEXT_ENTRIES_MAX + 1 ? [{ counter: 5, payload: "live" }] : [],
  }));
  const bounded = boundContext(contextOf(state), state);
  expect(bounded).toEqual(contextOf(state.toSpliced(CONTEXT_ENTRIES_MAX - 1, 2)));
  expect(boundContext(bounded, state)).toBe(bounded);
});
