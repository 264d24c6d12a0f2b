/**
 * Long JSON written in steps, none of which takes long: other requests run in between.
 *
 * Long strings make up most of a long text. They are left out, and written piece by piece at their
 * placeholders.
 */

/** Strings above this are written in pieces. */
const SHORT_STRING_CHARACTERS_MAX = 64 * 1024;
/** Short entries of a list share a piece of about this length. */
const LIST_PIECE_CHARACTERS = 16 * 1024;
/** The placeholder for a string. */
const MARK = "\0";
const MARK_ESCAPED = "\\u0000";

/** Yields the output of `JSON.stringify` for `value` in pieces. No name in `value` contains a NUL. */
function* jsonPieces(value: unknown): Generator<string, void, undefined> {
  const strings: string[] = [];
  const text = JSON.stringify(value, (_, member: unknown) => {
    if (typeof member !== "string") return member;
    if (member.length <= SHORT_STRING_CHARACTERS_MAX && !member.includes(MARK)) return member;
    strings.push(member);
    return MARK;
  });
  if (strings.length === 0) return yield text;
  const [first = "", ...others] = text.split(`"${MARK_ESCAPED}"`);
  yield first;
  for (const [index, rest] of others.entries()) {
    yield* stringPieces(strings[index]!);
    yield rest;
  }
}

/** The whole line of a value without long strings, at a fraction of the cost of its pieces. */
export function shortJsonLine(value: unknown): string | undefined {
  return hasLongString(value) ? undefined : `${JSON.stringify(value)}\n`;
}

function hasLongString(value: unknown): boolean {
  if (typeof value === "string") return value.length > SHORT_STRING_CHARACTERS_MAX;
  if (typeof value !== "object" || value === null) return false;
  if (Array.isArray(value)) return value.some(hasLongString);
  const object: Record<string, unknown> = Object(value);
  for (const name in object) if (hasLongString(object[name])) return true;
  return false;
}

export function* jsonLinePieces(value: unknown): Generator<string, void, undefined> {
  yield* jsonPieces(value);
  yield "\n";
}

/**
 * An object with a long list, which is made entry by entry, and its `others` after that; and an end
 * of line.
 */
export function* listPieces(
  name: string,
  entries: Iterable<unknown>,
  others: object = {},
): Generator<string, void, undefined> {
  let text = `{"${name}":[`;
  let separator = "";
  for (const entry of entries) {
    text += separator;
    separator = ",";
    const isLong = hasLongString(entry);
    if (!isLong) text += JSON.stringify(entry);
    if (!isLong && text.length < LIST_PIECE_CHARACTERS) continue;
    yield text;
    text = "";
    if (isLong) yield* jsonPieces(entry);
  }
  const rest = JSON.stringify(others).slice(1);
  yield `${text}]${rest === "}" ? "" : ","}${rest}\n`;
}

function* stringPieces(string: string): Generator<string, void, undefined> {
  yield '"';
  for (let from = 0; from < string.length;) {
    let to = from + SHORT_STRING_CHARACTERS_MAX;
    // The halves of a surrogate pair are written together, or each would be written as an escape.
    const last = string.charCodeAt(to - 1);
    if (last >= 0xd800 && last < 0xdc00) to--;
    yield JSON.stringify(string.slice(from, to)).slice(1, -1);
    from = to;
  }
  yield '"';
}
