/**
 * Applies a PATCH to a plain JSON value. This is used where one leader decides all changes of a key, so no CRDT is
 * needed. The operations are those of `change.ts`. A set is a list without duplicates, and a field or key is deleted
 * when its last member is removed. A number that the change does not name keeps its digits.
 */
import { utf8, utf8Text } from "../base/bytes.ts";
import type { HutchError } from "../base/errors.ts";
import type { Change, ChangeStep } from "./change.ts";
import { wrongType } from "./change-parts.ts";
import { WHOLE_KEY } from "./parts.ts";

type Fields = Record<string, unknown>;

const AS_ASSIGNED = { writable: true, enumerable: true, configurable: true } as const;

/** A number that `JSON.stringify` writes as it was read. */
interface RawNumber {
  readonly rawJSON: string;
}

/** The runtime supports JSON source text access, but the types of ES2024 do not declare it. */
const SOURCE_JSON = JSON as unknown as {
  parse(
    text: string,
    reviver: (name: string, value: unknown, context: { source?: string }) => unknown,
  ): unknown;
  rawJSON(text: string): RawNumber;
  isRawJSON(value: unknown): value is RawNumber;
};

/** `undefined` means no value, as input and as result. Throws `wrong-type` if the change does not fit the value. */
export function changedJson(
  before: Uint8Array | undefined,
  change: Change,
): Uint8Array | undefined {
  if (change[0]?.word === "replace") return utf8(change[0].json);
  let whole = before === undefined ? undefined : parsed(before);
  for (const step of change)
    whole = step.field === WHOLE_KEY ? changed(whole, step) : withField(whole, step);
  return whole === undefined ? undefined : utf8(JSON.stringify(whole));
}

function parsed(bytes: Uint8Array): unknown {
  const text = utf8Text(bytes) ?? "";
  try {
    // A reviver is many times slower, and a text that survives a round trip has no number that needs it.
    const json: unknown = JSON.parse(text);
    if (JSON.stringify(json) === text) return json;
    return SOURCE_JSON.parse(text, (_name, value, { source = "" }) =>
      typeof value === "number" && String(value) !== source ? SOURCE_JSON.rawJSON(source) : value,
    );
  } catch {
    throw unfit("the key holds no JSON");
  }
}

/** Converts a raw number for arithmetic and comparisons, in which `1.0` equals 1. */
function plain(value: unknown): unknown {
  return SOURCE_JSON.isRawJSON(value) ? Number(value.rawJSON) : value;
}

function fieldsOf(json: unknown, { field, word }: ChangeStep): Fields {
  const whole = plain(json);
  if (typeof whole === "object" && whole !== null && !Array.isArray(whole)) return whole as Fields; // just checked
  throw unfit(`"${word}" is about field "${field}", and the key holds no object`);
}

/** Changes `whole` in place. */
function withField(whole: unknown, step: ChangeStep): unknown {
  const { field } = step;
  const fields: Fields = whole === undefined ? {} : fieldsOf(whole, step);
  const own = Object.hasOwn(fields, field) ? fields[field] : undefined;
  const value = step.word === "delete" ? undefined : changed(own, step);
  // An object that was already empty stays if the step removes nothing.
  if (value === own) return whole;
  // An assignment would be wrong for a field called `__proto__`.
  if (value !== undefined) return Object.defineProperty(fields, field, { value, ...AS_ASSIGNED });
  delete fields[field];
  return Object.keys(fields).length === 0 ? undefined : fields;
}

function changed(value: unknown, step: ChangeStep): unknown {
  switch (step.word) {
    case "set":
    case "replace":
      return JSON.parse(step.json);
    case "increment": {
      const count = value === undefined ? 0 : plain(value);
      if (!Number.isSafeInteger(count)) throw unfit("it is no count");
      const sum = (count as number) + step.amount; // just checked
      if (Number.isSafeInteger(sum)) return sum;
      throw unfit("the count would be 2^53 or more");
    }
    case "add":
    case "remove": {
      if (value !== undefined && !Array.isArray(value)) throw unfit("it is no list of members");
      const members = (value ?? []) as readonly unknown[];
      const named: unknown = JSON.parse(step.json); // no list and no object (`change.ts`)
      const others = members.filter((member) => plain(member) !== named);
      const isThere = others.length < members.length;
      if (step.word === "add") return isThere ? value : [...members, named];
      if (!isThere) return value;
      return others.length === 0 ? undefined : others;
    }
    case "delete":
      return undefined;
  }
}

const unfit = (why: string): HutchError => wrongType(`${why}; send a different change, or use PUT`);
