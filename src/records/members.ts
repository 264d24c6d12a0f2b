/**
 * Reads the members of a record from its JSON. A record is one of these:
 *
 *   {"key":"a","value":"1","contentType":"text/plain","meta":{"by":"ann"},"ttl":60}     to be written
 *   {"key":"a","value":{"tea":1},"crdt":true}                                           to be written as a CRDT
 *   {"key":"a","patch":{"increment":1}}                                                 to be changed
 *   {"key":"a","record":{"v":1,"entries":[...]}}                                        exported, to be merged
 *   {"key":"a","etag":"\"1\"","size":1,"siblings":1,"context":"...","value":"1", ...}   a line of a listing
 *   {"key":"a","flags":0,"value":"MQ=="}                                                of another store
 *
 * A value that is not a string is stored verbatim, digit for digit, as `application/json`. `null`
 * means that a member was not given, except in `ifMatch`: a condition must not vanish that way.
 */
import { HutchError, type RestCode, attempt } from "../base/errors.ts";
import { hasWrites } from "./dynamodb-request.ts";
import { keyInText } from "./failed-key.ts";
import { type Steps, atOnce, longString, shortString } from "./json-walk.ts";
import { keyAdvice } from "./key-advice.ts";
import { memberTexts } from "./member-texts.ts";
import { inOwnWords, isReadAsConsuls } from "./other-stores.ts";
import type { Row } from "./row.ts";

/** The strings as given. They are validated when they are written. */
export type Members = {
  key?: string;
  keyB64?: string;
  value?: string;
  valueB64?: string;
  contentType?: string;
  contentEncoding?: string;
  meta?: Readonly<Record<string, string>>;
  /** Seconds, or a string such as `5m`. */
  ttl?: number | string;
  /** RFC 3339. */
  expiresAt?: string;
  /** The JSON of an exported state. */
  record?: string;
  /** The JSON of a CRDT update. */
  patch?: string;
  /** `*`, or the ETags of the versions that the write may replace. */
  ifMatch?: string;
  /** The value is written as a CRDT. */
  crdt?: boolean;
  /** The value is a plain one, and may replace a CRDT. */
  replaceCrdt?: boolean;
};

/** The other members of a listing, which are not needed to write the key again. */
const OF_LISTINGS: readonly string[] = ["etag", "size", "siblings", "context"];
/** An exported record has its own. */
const OF_VALUES: readonly string[] = ["contentType", "contentEncoding", "meta", "ttl", "expiresAt"];
/** Members of DynamoDB's exports, responses and requests. */
const OF_DYNAMODB: readonly string[] = [
  "Item",
  "Items",
  "Responses",
  "TableName",
  "TransactItems",
  "Put",
];
/** More than the metadata of a key can take, however it is escaped. */
const META_LENGTH_MAX = 64 * 1024;
/** Characters of a bad member in its message. */
const SHOWN_MAX = 64;

/** @throws HutchError `bad-json`, `unknown-field`, `bad-request`, `bad-ttl`, `metadata-too-large` */
export function* memberSteps(json: string): Steps<Members> {
  const texts = inOwnWords(yield* memberTexts(json));
  const isListed = texts.has("etag");
  if (isListed && texts.get("large") === "true")
    throw refusal(
      "bad-request",
      "a listing lacks large values; copy it with `hutch get --file` and `hutch put --file`",
    );
  const members: Members = {};
  for (const [name, text] of texts) {
    const isOmitted = text === "null" && name !== "value" && name !== "ifMatch";
    if (isOmitted || (isListed && OF_LISTINGS.includes(name))) continue;
    const isString = text.startsWith('"');
    const string = isString ? (shortString(text) ?? (yield* longString(text))) : undefined;
    if (!take(members, name, text, string)) throw unknownField(name, texts);
  }
  const hasValue = (members.value ?? members.valueB64) !== undefined;
  if (Number(hasValue) + Number("record" in members) + Number("patch" in members) > 1)
    throw refusal(
      "bad-request",
      "want a value, a patch or the record of an export, and one of them",
    );
  const lost = "record" in members ? OF_VALUES.find((name) => name in members) : undefined;
  if (lost !== undefined)
    throw refusal("bad-request", `"${lost}" cannot change the record of an export; remove it`);
  if ("record" in members && "ifMatch" in members)
    throw refusal("bad-request", '"ifMatch" needs a value or a patch, not the record of an export');
  if (members.replaceCrdt === true && members.crdt === true)
    throw refusal("bad-request", '"crdt" and "replaceCrdt" contradict each other; remove one');
  if ((members.crdt === true || members.replaceCrdt === true) && !hasValue)
    throw refusal("bad-request", '"crdt" and "replaceCrdt" need a value');
  if (isListed && !hasValue) throw refusal("bad-request", whyNoValue(texts.get("siblings")));
  return members;
}

/** Runs `memberSteps` without yielding, for callers that block no other work. */
export function readMembers(json: string): Members {
  return atOnce(memberSteps(json));
}

export function isConsulRecord({ json }: Row): boolean {
  if (!json.includes('"flags"')) return false;
  return attempt(HutchError, () => isReadAsConsuls(atOnce(memberTexts(json)))) === true;
}

/** The same record on one line, for senders of lines. */
export function onOneLine(row: Row): Row {
  if (!/[\r\n]/.test(row.json)) return row;
  try {
    // An exported state is parsed when it is merged, so its formatting is never stored.
    const { record, ...members } = readMembers(row.json);
    const state = record === undefined ? {} : { record: JSON.parse(record) as unknown };
    return { ...row, json: JSON.stringify({ ...members, ...state }) };
  } catch (thrown) {
    if (!(thrown instanceof HutchError)) throw thrown;
    return { line: row.line, json: "", refusal: thrown, refusedKey: keyInText(row.json) };
  }
}

/** The same record, with its value marked as a CRDT. Any other record, or a faulty one, stays as it is. */
export function asCrdt(row: Row): Row {
  const members = attempt(HutchError, () => readMembers(row.json));
  if ((members?.value ?? members?.valueB64) === undefined) return row;
  return { ...row, json: JSON.stringify({ ...members, crdt: true }) };
}

function whyNoValue(siblings: string | undefined): string {
  return siblings?.startsWith("[") === true
    ? "the key has several values, which only an export keeps"
    : "it comes from a listing without values; list with them, or export";
}

/** Returns false for an unknown name. @param text valid JSON @param string its decoded value, if it is a string */
function take(members: Members, name: string, text: string, string: string | undefined): boolean {
  switch (name) {
    case "value":
      if (text === "null") throw valueIsNull();
      members.value = string ?? text;
      if (string === undefined) members.contentType ??= "application/json";
      return true;
    case "key":
    case "keyB64":
    case "valueB64":
    case "contentType":
    case "contentEncoding":
    case "expiresAt":
    case "ifMatch":
      if (string === undefined)
        throw refusal("bad-request", `"${name}" is ${text.slice(0, SHOWN_MAX)}: want a text`);
      members[name] = string;
      return true;
    case "crdt":
    case "replaceCrdt":
      if (text !== "true" && text !== "false")
        throw refusal(
          "bad-request",
          `"${name}" is ${text.slice(0, SHOWN_MAX)}: want true or false`,
        );
      members[name] = text === "true";
      return true;
    case "meta":
      members.meta = metaOf(string ?? text);
      return true;
    case "ttl":
      members.ttl = string ?? secondsOf(text);
      return true;
    case "record":
      members.record = text;
      return true;
    case "patch":
      members.patch = string ?? text;
      return true;
    default:
      return false;
  }
}

function unknownField(name: string, texts: ReadonlyMap<string, string>): HutchError {
  const isOfDynamoDb = OF_DYNAMODB.includes(name) || texts.values().some(hasWrites);
  const advice = isOfDynamoDb
    ? "for items of DynamoDB, name their key, as in --key id (in a request ?key=id)"
    : keyAdvice([...texts.keys()]);
  return refusal(
    "unknown-field",
    `unknown field ${JSON.stringify(name.slice(0, SHOWN_MAX))}; ${advice}`,
  );
}

/** A `null` value is ambiguous, so every entry point refuses it. */
export function valueIsNull(): HutchError {
  return refusal("bad-request", '"value" is null; use "" for an empty one');
}

function secondsOf(text: string): number {
  const seconds = Number(text);
  if (!Number.isNaN(seconds) && /\d$/.test(text)) return seconds;
  throw refusal("bad-ttl", `"ttl" is ${text.slice(0, SHOWN_MAX)}: want seconds, or "5m"`);
}

/** @param text the object; from a table, whose cells are strings, it may be invalid JSON */
function metaOf(text: string): Readonly<Record<string, string>> {
  if (text.length > META_LENGTH_MAX)
    throw refusal("metadata-too-large", `"meta" has ${text.length} characters`);
  const meta: unknown = attempt(Error, () => JSON.parse(text));
  if (typeof meta === "object" && meta !== null && !Array.isArray(meta))
    if (Object.values(meta).every((value) => typeof value === "string"))
      return meta as Readonly<Record<string, string>>;
  throw refusal("bad-request", '"meta" is no object of texts');
}

function refusal(code: RestCode, why: string): HutchError {
  return new HutchError(code, `Cannot read the record: ${why}`);
}
