/**
 * The body of a PATCH, as JSON and as a list of steps in the order in which they are applied.
 *
 *   {"delete":["milk"]}                      fields of a map
 *   {"remove":["tea"]}                       members of a set                  {"remove":{"tags":["old"]}}
 *   {"set":{"name":"Ann"}}                   last-writer-wins registers
 *   {"add":["tea"]}                          members of a set                  {"add":{"tags":["new"]}}
 *   {"increment":1}                          a counter                         {"increment":{"tea":2}}
 *   {"replace":{"tea":2}}                    the whole value, alone (`replace-parts.ts`)
 *
 * A number or a list applies to the key itself, and an object applies to its fields. Removals run first, whatever their
 * order in the text, so `{"delete":["tea"],"increment":{"tea":2}}` restarts the counter at 2.
 */
import { startsWith, utf8, utf8Text } from "../base/bytes.ts";
import { HutchError } from "../base/errors.ts";
import { WHOLE_KEY } from "./parts.ts";

export const WORDS = ["delete", "remove", "set", "add", "increment", "replace"] as const;
type Word = (typeof WORDS)[number];

/** The maximum number of steps in one change. */
export const CHANGES_MAX = 1000;

export type ChangeStep =
  | { readonly word: "delete"; readonly field: string }
  | { readonly word: "remove" | "set" | "add"; readonly field: string; readonly json: string }
  | { readonly word: "replace"; readonly field: typeof WHOLE_KEY; readonly json: string }
  | { readonly word: "increment"; readonly field: string; readonly amount: number };

export type Change = readonly ChangeStep[];

/** Throws `bad-request`, `unknown-field` and `value-too-large`. */
export function readChange(json: unknown): Change {
  const members = objectOf(json, "the change");
  for (const name of Object.keys(members))
    if (!WORDS.includes(name as Word))
      throw new HutchError(
        "unknown-field",
        `Cannot change the key: unknown field "${name.slice(0, 64)}", want ${WORDS.join(", ")}`,
      );
  const steps = WORDS.flatMap((word) =>
    Object.hasOwn(members, word) ? stepsOf(word, members[word]) : [],
  );
  if (Object.keys(members).length === 0) throw bad("nothing is asked for", WORDS.join(", "));
  if (Object.hasOwn(members, "replace") && Object.keys(members).length > 1)
    throw bad('"replace" has other operations beside it', "it alone");
  if (steps.length > CHANGES_MAX)
    throw new HutchError(
      "value-too-large",
      `Cannot change the key: ${steps.length} changes at once, want at most ${CHANGES_MAX}`,
      { data: { changesMax: CHANGES_MAX } },
    );
  return steps;
}

/** Parses the change in a request body. Throws as `readChange` does. */
export function decodeChange(bytes: Uint8Array): Change {
  let json: unknown;
  try {
    json = JSON.parse(utf8Text(bytes) ?? "");
  } catch (cause) {
    throw new HutchError("bad-json", "Cannot change the key: the change is no JSON", { cause });
  }
  return readChange(json);
}

const REPLACEMENT_START = utf8('{"replace":');

/** Reads only the start of a change that `JSON.stringify` has written. */
export function isReplacement(bytes: Uint8Array): boolean {
  return startsWith(bytes, REPLACEMENT_START);
}

/** True if the change removes something, so that its effect depends on the stored state. */
export function takesAway(change: Change): boolean {
  return change.some((step) => isRemoval(step) || step.word === "replace");
}

/** True if the change cannot create or enlarge a value. */
export function onlyTakesAway(change: Change): boolean {
  return change.every(isRemoval);
}

function isRemoval({ word }: ChangeStep): boolean {
  return word === "delete" || word === "remove";
}

function stepsOf(word: Word, json: unknown): ChangeStep[] {
  switch (word) {
    case "delete":
      return listOf(json, word).map((name) => ({ word, field: fieldOf(name) }));
    case "set":
      return fieldsOf(json, word).map(([field, value]) => ({ word, field, json: textOf(value) }));
    case "remove":
    case "add": {
      const sets = Array.isArray(json) ? [[WHOLE_KEY, json] as const] : fieldsOf(json, word);
      return sets.flatMap(([field, members]) =>
        listOf(members, word).map((member) => ({ word, field, json: memberOf(member) })),
      );
    }
    case "increment": {
      const counts = typeof json === "number" ? [[WHOLE_KEY, json] as const] : fieldsOf(json, word);
      return counts.map(([field, amount]) => ({ word, field, amount: wholeOf(amount) }));
    }
    case "replace":
      expectCrdtValue(json);
      return [{ word, field: WHOLE_KEY, json: textOf(json) }];
  }
}

function expectCrdtValue(json: unknown): void {
  if (typeof json === "number") wholeOf(json);
  else if (Array.isArray(json)) json.forEach(memberOf);
  else if (typeof json === "object" && json !== null) Object.keys(json).forEach(fieldOf);
  else throw bad("the value is no counter, set or map", "an integer, a list or an object");
}

function objectOf(json: unknown, name: string): Readonly<Record<string, unknown>> {
  if (typeof json !== "object" || json === null || Array.isArray(json))
    throw bad(`${name} is not an object`, `{"increment":1} or another of ${WORDS.join(", ")}`);
  return json as Readonly<Record<string, unknown>>; // just checked
}

function fieldsOf(json: unknown, word: Word): (readonly [string, unknown])[] {
  return Object.entries(objectOf(json, `"${word}"`)).map(([name, value]) => [fieldOf(name), value]);
}

function fieldOf(name: unknown): string {
  if (typeof name === "string" && name !== WHOLE_KEY && name.isWellFormed()) return name;
  throw bad("a field has no name", "a text that is not empty");
}

function listOf(json: unknown, word: Word): readonly unknown[] {
  if (Array.isArray(json)) return json;
  throw bad(`"${word}" has no list`, `such as {"${word}":["tea"]}`);
}

function memberOf(json: unknown): string {
  if (typeof json !== "object" || json === null) return textOf(json);
  throw bad("a member of a set is a list or an object", "a text, a number, true, false or null");
}

function wholeOf(json: unknown): number {
  if (Number.isSafeInteger(json)) return json as number; // just checked
  const shown = typeof json === "number" ? String(json) : JSON.stringify(json);
  throw bad(`${shown.slice(0, 32)} cannot be counted`, "a whole number below 2^53");
}

/** Serializes a value as standard JSON. Throws for a number that would not survive the round trip. */
function textOf(json: unknown): string {
  return JSON.stringify(json, (_name, value: unknown) => {
    if (typeof value !== "number" || Number.isSafeInteger(value)) return value;
    if (Number.isFinite(value) && !Number.isInteger(value)) return value;
    throw bad(`${value} would not keep its digits`, "it as a text");
  });
}

function bad(why: string, wanted: string): HutchError {
  return new HutchError("bad-request", `Cannot change the key: ${why}, want ${wanted}`);
}
