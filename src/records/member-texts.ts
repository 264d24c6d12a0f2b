/**
 * The members of a JSON object, each verbatim: nothing is parsed and printed again, and nothing of
 * a value that is as long as a record fills the memory twice.
 */
import { HutchError } from "../base/errors.ts";
import {
  type Steps,
  badJson,
  behindName,
  behindSpaces,
  endOfValue,
  expect,
  shortString,
} from "./json-walk.ts";

const NAME_SHOWN_MAX = 64;
/** The limit for one object: several times the number of known members. */
const MEMBERS_MAX = 64;

/**
 * By name, in their order.
 *
 * @throws HutchError `bad-json` where the text is no object, or has a name twice, `unknown-field`
 * where it has more than `MEMBERS_MAX`; the rest is not read
 */
export function* memberTexts(json: string): Steps<Map<string, string>> {
  const members = new Map<string, string>();
  let at = behindSpaces(json, expect(json, behindSpaces(json, 0), "{"));
  while (json[at] !== "}") {
    if (members.size > 0) at = behindSpaces(json, expect(json, at, ","));
    if (members.size === MEMBERS_MAX)
      throw new HutchError(
        "unknown-field",
        `Cannot read the JSON: it has more than ${MEMBERS_MAX} members, which is more than any request has`,
      );
    const start = behindName(json, at);
    const name = shortString(json.slice(at, json.lastIndexOf('"', start - 1) + 1))!;
    const end = yield* endOfValue(json, start);
    if (members.has(name))
      throw badJson(`${JSON.stringify(name.slice(0, NAME_SHOWN_MAX))} is given twice`);
    members.set(name, json.slice(start, end));
    at = behindSpaces(json, end);
  }
  if (behindSpaces(json, at + 1) < json.length) throw moreBehind();
  return members;
}

/**
 * The entries of a list that is the one member of an object, each verbatim.
 *
 * @throws HutchError `value-too-large` where the list is longer than `lengthMax`; the rest is not
 * read
 */
export function* entryTexts(json: string, list: string, lengthMax: number): Steps<string[]> {
  const entries: string[] = [];
  let at = behindSpaces(json, expect(json, behindSpaces(json, 0), "{"));
  const start = behindName(json, at);
  const name = json.slice(at, json.lastIndexOf('"', start - 1) + 1);
  if (shortString(name) !== list) throw unknownMember(name);
  at = behindSpaces(json, expect(json, start, "["));
  while (json[at] !== "]") {
    if (entries.length > 0) at = behindSpaces(json, expect(json, at, ","));
    if (entries.length === lengthMax)
      throw new HutchError(
        "value-too-large",
        `Cannot take the JSON: want at most ${lengthMax} entries in a list`,
      );
    const end = yield* endOfValue(json, at);
    entries.push(json.slice(at, end));
    at = behindSpaces(json, end);
  }
  at = behindSpaces(json, at + 1);
  if (json[at] === ",") {
    const next = behindSpaces(json, at + 1);
    const other = json.slice(next, json.indexOf('"', expect(json, next, '"')) + 1);
    throw other === name ? badJson(`${name} is given twice`) : unknownMember(other);
  }
  if (behindSpaces(json, expect(json, at, "}")) < json.length) throw moreBehind();
  return entries;
}

function moreBehind(): HutchError {
  return badJson("more stands behind the object");
}

function unknownMember(text: string): HutchError {
  return new HutchError(
    "unknown-field",
    `Cannot read the JSON: unknown field ${text.slice(0, NAME_SHOWN_MAX)}`,
  );
}
