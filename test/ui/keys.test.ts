/** What of the key views needs no browser: keys in addresses, differences by lines, values as text, drafts, verdicts. */
import { describe, expect, test } from "bun:test";
import * as fc from "fast-check";
import { utf8 } from "../../src/base/bytes.ts";
import { readChange } from "../../src/causality/change.ts";
import { changedJson } from "../../src/causality/plain-change.ts";
import { base64KeyOf, bucketOf, textKeyOf } from "../../src/http/exchange/key-path.ts";
import { percentEncode } from "../support/models/percent-encode.ts";
import { placeOf } from "../../src/ui/shell/place.ts";
import { decodeValue } from "../../src/redis/values/typed-value.ts";
import { NEW_DRAFT, mergedDraft, valueOfDraft } from "../../src/ui/keys/draft.ts";
import { leavesNoValue } from "../../src/ui/keys/empty-value.ts";
import { EMPTY_PAGES_MAX, filledPage } from "../../src/ui/keys/filled-page.ts";
import { KeyOfBucket, type Sibling } from "../../src/ui/keys/key-client.ts";
import { hashOf, keysPlaceOf } from "../../src/ui/keys/keys-place.ts";
import { lineDiff, unionOf } from "../../src/ui/keys/line-diff.ts";
import { keyOfBytes, keyOfPath, keyOfText, labelOf } from "../../src/ui/keys/stored-key.ts";
import { formsOf, hexLines, shownAs, SHOWN_CHARACTERS_MAX } from "../../src/ui/keys/value-text.ts";
import { judgedNodes, shortDot, summaryOf } from "../../src/ui/keys/verdicts.ts";

const anyKey = fc.oneof(
  fc.uint8Array({ minLength: 1, maxLength: 24 }).map(keyOfBytes),
  fc.string({ minLength: 1, maxLength: 24, unit: "binary" }).map(keyOfText),
  fc
    .array(fc.constantFrom(".", "..", "a", "", "%2e"), { minLength: 1, maxLength: 6 })
    .map((parts) => keyOfText(parts.join("/") || "x")),
);

/** What the node makes of a path, after a browser has been through it. */
function keyInPath(path: string): Uint8Array {
  const url = new URL(path, "http://127.0.0.1:7001").href;
  const exchange = {
    url,
    pathStart: "http://127.0.0.1:7001".length,
    pathEnd: url.length,
  } as unknown as Parameters<typeof textKeyOf>[0]; // these are all that is read of it
  const isBase64 = path.startsWith("/v1/kv64/");
  bucketOf(exchange, isBase64 ? "/v1/kv64/" : "/v1/kv/");
  return (isBase64 ? base64KeyOf : textKeyOf)(exchange);
}

describe("keys in addresses", () => {
  test("the path of every key leads to that key, through what a browser does to a URL", () => {
    fc.assert(
      fc.property(anyKey, (key) => {
        expect(keyInPath(new KeyOfBucket("demo", key).path)).toEqual(key.bytes);
      }),
    );
  });

  test("the address of the page keeps bucket, prefix, folders and key", () => {
    fc.assert(
      fc.property(anyKey, anyKey, fc.constantFrom("", "/", ":"), (key, prefix, delimiter) => {
        const back = keysPlaceOf(placeOf(hashOf({ bucket: "demo", prefix, delimiter, key })));
        expect([back.bucket, back.delimiter]).toEqual(["demo", delimiter]);
        expect([back.prefix.bytes, back.key?.bytes]).toEqual([prefix.bytes, key.bytes]);
      }),
    );
  });

  test("the path of a hot key says which one it is; what is no escape stands for itself", () => {
    fc.assert(
      fc.property(anyKey, ({ bytes }) => {
        expect(keyOfPath(percentEncode(bytes)).bytes).toEqual(bytes);
      }),
    );
    expect(keyOfPath("a%2fb%zz%2").text).toBe("a/b%zz%2");
  });

  test("a label is one line without anything unseen", () => {
    expect(labelOf(keyOfText("a\nb\u202ec\u200bd"))).toBe("a\\nb\\u202ec\\u200bd");
    expect(labelOf(keyOfBytes(Uint8Array.of(0xff, 0x61, 0)))).toBe("\\xffa\\x00");
  });

  test("keys that differ in their spaces have different labels", () => {
    const labels = ["a b", "a  b", " a", "a ", "a\u00a0b", "a␣b"].map((text) =>
      labelOf(keyOfText(text)),
    );
    expect(labels).toEqual(["a b", "a␣␣b", "␣a", "a␣", "a\\u00a0b", "a\\u2423b"]);
  });
});

describe("lines that differ", () => {
  const someText = fc
    .array(fc.constantFrom("a", "b", "c", ""), { maxLength: 8 })
    .map((lines) => lines.join("\n"));

  test("each side of a difference is one of the texts, in order", () => {
    fc.assert(
      fc.property(someText, someText, (left, right) => {
        const lines = lineDiff(left, right);
        const side = (other: string): string =>
          lines.flatMap((line) => (line.side === other ? [] : [line.text])).join("\n");
        expect([side("right"), side("left")]).toEqual([left, right]);
      }),
    );
  });

  test("equal texts have no difference, and a union keeps the lines of all", () => {
    expect(lineDiff("a\nb", "a\nb").every(({ side }) => side === "both")).toBe(true);
    expect(unionOf(["a\nb", "a\nc", "d\na"])).toBe("d\na\nb\nc");
  });

  test("two changed lines of a long text are two", () => {
    const lines = Array.from({ length: 2100 }, (_, i) => `line ${i}`);
    const changed = lines.with(5, "five").with(2090, "late");
    const found = lineDiff(lines.join("\n"), changed.join("\n"));
    expect(found.filter(({ side }) => side !== "both").map(({ text }) => text)).toEqual([
      "line 5",
      "five",
      "line 2090",
      "late",
    ]);
  });

  test("two long texts without a line in common are told apart without a table of all pairs", () => {
    const long = (word: string): string =>
      Array.from({ length: 20_000 }, (_, i) => word + i).join("\n");
    expect(lineDiff(long("a"), long("b"))).toHaveLength(40_000);
  });
});

describe("values as text", () => {
  test("bytes that are not UTF-8 are shown as such only; objects are indented first", () => {
    expect(formsOf(Uint8Array.of(0xff))).toEqual(["hex"]);
    expect(formsOf(Buffer.from("{}"))).toEqual(["json", "text", "hex"]);
    expect(formsOf(Buffer.from("12"))).toEqual(["text", "hex"]);
  });

  test("hexLines() is what hexdump -C prints", () => {
    expect(hexLines(Buffer.from("hello, world! 12"))).toBe(
      "00000000  68 65 6c 6c 6f 2c 20 77 6f 72 6c 64 21 20 31 32  hello, world! 12",
    );
  });

  test("a long value is cut, and says so", () => {
    const { text, isCut } = shownAs(Buffer.alloc(SHOWN_CHARACTERS_MAX + 1, "a"), "text");
    expect([text.length, isCut]).toEqual([SHOWN_CHARACTERS_MAX, true]);
  });
});

describe("verdicts on owners", () => {
  const node = (name: string, stateHash: string, reachable = true) => ({
    node: name,
    role: "primary" as const,
    state: reachable ? "up" : "down",
    reachable,
    dots: stateHash === "" ? [] : ["a.1"],
    stateHash,
    latencyMs: 1,
  });
  const explained = (owners: ReturnType<typeof node>[], equal = false) => ({
    partition: 1,
    owners,
    fallbacks: [],
    equal,
  });

  test("the state that most have is the one to have", () => {
    const nodes = judgedNodes(
      explained([node("n1", "old"), node("n2", "new"), node("n3", "new"), node("n4", "", false)]),
    );
    expect(nodes.map(({ verdict }) => verdict)).toEqual(["other", "same", "same", "silent"]);
  });

  test("one sentence says how the key is", () => {
    const two = [node("n1", "h"), node("n2", "h")];
    expect(summaryOf(explained(two, true))).toBe("All replicas agree.");
    expect(summaryOf(explained([node("n1", ""), node("n2", "")], true))).toBe(
      "No replica has the key.",
    );
    expect(summaryOf(explained([node("n1", "h"), node("n2", "", false)]))).toBe(
      "n2 does not respond.",
    );
  });

  test("a short dot keeps both ends", () => {
    expect(shortDot("b5e2caeed4677dfa00000001.186868487297024")).toBe("b5e2…01.…7024");
    expect(shortDot("a.12")).toBe("a.12");
  });
});

describe("values that are merged", () => {
  const sibling = (text: string, contentType = "application/json"): Sibling => ({
    ...{ dot: "a.1", wallMs: 0, isDeleted: false, contentType, contentEncoding: "" },
    ...{ bytes: utf8(text), content: utf8(text), meta: [], expiresAt: undefined },
  });
  const merged = (...texts: string[]): string =>
    mergedDraft(texts.map((text) => sibling(text))).text;
  const compact = (text: string): string => text.replaceAll(/\s/g, "");

  test("JSON is one value with the fields and items of all, the newest first", () => {
    expect(
      compact(merged('{"items":["tea","honey"]}', '{"items":["tea","sugar"],"by":"ann"}')),
    ).toBe('{"items":["tea","honey","sugar"],"by":"ann"}');
    expect(compact(merged('{"n":{"a":1,"c":[]}}', '{"n":{"a":2,"b":1}}', '{"n":{"c":[0]}}'))).toBe(
      '{"n":{"a":1,"c":[0],"b":1}}',
    );
    expect(compact(merged("[1,1]", "[1,2]"))).toBe("[1,1,2]");
    expect(merged("[]", "[]")).toBe("[]");
  });

  test("of what is merged nothing changes: digits, names, escapes", () => {
    const text =
      '{"10":12345678901234567890,"2":1.10,"__proto__":{"a":-0.0e5},"s\\"n1":"n1\\u0000"}';
    expect(compact(merged(text, "{}"))).toBe(text);
    expect(compact(shownAs(utf8(text), "json").text)).toBe(text);
    fc.assert(
      fc.property(fc.json(), (json) => {
        expect(JSON.parse(merged(json, json))).toEqual(JSON.parse(json));
      }),
    );
  });

  test("what one of them cannot be is merged line by line, and not saved as JSON", async () => {
    const draft = mergedDraft([sibling('{"a":1}'), sibling("a: 1", "text/plain")]);
    expect(draft.text).toBe('{"a":1}\na: 1');
    await expect(valueOfDraft(draft, "")).rejects.toThrow(
      'Cannot save the text as "application/json": it is not JSON: ',
    );
    expect(await valueOfDraft({ ...draft, contentType: "text/plain" }, "")).toMatchObject({
      bytes: utf8(draft.text),
    });
  });

  test.each([
    ["application/json", "{", false],
    ["Application/JSON; charset=utf-8", "{", false],
    ["application/problem+json", "", false],
    ["application/json", "0", true],
    ["application/x-ndjson", "{}\n{}", true],
    ["text/plain; charset=iso-8859-1", "ü", false],
    ["text/plain; charset=iso-8859-1", "u", true],
    ["text/plain;charset=UTF-8", "ü", true],
  ])("%s takes %s: %p", async (contentType, text, isSaved) => {
    const saved = valueOfDraft({ ...mergedDraft([sibling(text, contentType)]), text }, "");
    expect(
      await saved.then(
        () => true,
        () => false,
      ),
    ).toBe(isSaved);
  });

  test.each([
    ["hash", '{"name":"Ann","age":31}', 'the field "age" is 31, want a string'],
    ["hash", '["a"]', "want a JSON object"],
    ["hash", "{}", "it is empty"],
    ["list", '["a",null]', "the item at index 1 is null"],
    ["set", '["a",["b"]]', 'the member at index 1 is ["b"]'],
    ["set", '"a"', "want a JSON array"],
    ["zset", '{"ann":"high"}', 'the member "ann" is "high", want a number'],
  ])("a Redis %s is not saved as %s", async (kind, text, words) => {
    const draft = mergedDraft([sibling(text, `application/vnd.hutch.${kind}+json`)]);
    await expect(valueOfDraft({ ...draft, text }, "")).rejects.toThrow(words);
  });

  test("the editor saves exactly the members that Redis commands can read", async () => {
    const members = [
      '"a"',
      '""',
      "1.5",
      '"1e3"',
      '".5"',
      '"-inf"',
      '"Infinity"',
      '"nan"',
      '" 1"',
      '"0x1"',
      "true",
      "null",
      "{}",
    ];
    for (const kind of ["hash", "list", "set", "zset"])
      for (const member of members) {
        const text = kind === "list" || kind === "set" ? `[${member}]` : `{"m":${member}}`;
        const contentType = `application/vnd.hutch.${kind}+json`;
        const saved = valueOfDraft({ ...NEW_DRAFT, contentType, text }, "");
        const isSaved = await saved.then(
          () => true,
          () => false,
        );
        const isReadable = decodeValue({ bytes: utf8(text), contentType }).kind === kind;
        expect([kind, text, isSaved]).toEqual([kind, text, isReadable]);
      }
  });
});

test.each([
  ["a key", { keys: [{ key: "a" }] }, 3],
  ["a folder", { prefixes: ["a/"] }, 3],
  ["a gap", { partial: true }, 3],
  ["the end", { cursor: undefined }, 3],
  ["its limit", {}, EMPTY_PAGES_MAX],
])("filledPage() follows empty pages up to %s", async (_, third, count) => {
  let asked = 0;
  const pageAt = async (cursor: string) => {
    expect(cursor).toBe(String(asked++));
    return { keys: [], cursor: String(asked), ...(asked === 3 && third) } as never;
  };
  expect(await filledPage(pageAt, "0")).toMatchObject(third);
  expect(asked).toBe(count);
});

describe("a save that leaves no value", () => {
  const asks = (kind: string, text: string, value: unknown, isCrdt = true): boolean => {
    const shown = { kind: "found", siblings: [{ content: utf8(JSON.stringify(value)) }] };
    return leavesNoValue({ kind, draft: { ...NEW_DRAFT, text, isCrdt } } as never, shown as never);
  };

  test("is an empty list or object as a CRDT", () => {
    const texts = ["[]", " { } ", "0", "[0]", '{"a":[]}', "null", '""', "["];
    expect(texts.filter((text) => asks("value", text, 1))).toEqual(["[]", " { } "]);
    expect(texts.filter((text) => asks("value", text, 1, false))).toEqual([]);
    expect(texts.filter((text) => asks("change", `{"replace":${text}}`, 1))).toEqual([
      "[]",
      " { } ",
    ]);
  });

  test.each([
    [["a", 1], { remove: [1, "a", "b"] }, true],
    [["a", 1], { remove: ["a", "1"] }, false],
    [["a"], { remove: ["a"], add: ["b"] }, false],
    [["a"], { remove: ["a"], add: [] }, true],
    [{ tea: 1, tags: ["a"] }, { delete: ["tea"], remove: { tags: ["a"] } }, true],
    [{ tea: 1, tags: ["a"] }, { delete: ["tea"] }, false],
    [{ tea: 1 }, { delete: ["tea"], increment: { tea: 0 } }, false],
    [{ tea: 1 }, { delete: ["tea"], set: { tags: [] } }, false],
    [{ tea: 1 }, { delete: ["tea"], add: { tags: ["a"] } }, false],
    [1, { increment: -1 }, false],
  ])("is told of %j and %j as the node decides it", (value, change, isGone) => {
    expect(asks("change", JSON.stringify(change), value)).toBe(isGone);
    expect(changedJson(utf8(JSON.stringify(value)), readChange(change)) === undefined).toBe(isGone);
  });
});
