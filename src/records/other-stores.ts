/**
 * Records that other stores export, translated into hutch's members.
 *
 *   etcd          {"key":"L2E=","create_revision":2,...,"value":"MQ=="}              both in base64
 *   Consul        {"key":"a","flags":0,"value":"MQ=="}                               flags become metadata
 *   its HTTP API  {"LockIndex":0,"Key":"a","Flags":0,"Value":"MQ==",...}
 *   Workers KV    {"key":"a","value":"MQ==","base64":true,"expiration_ttl":60,"metadata":{}}
 *
 * A record is another store's if it has a member that only this store writes. It is refused unless all its other
 * members are this store's too, so that no member is dropped. A mark that is `null` counts only if the record has
 * no member of another kind.
 */
import { rfc3339 } from "../base/text/dates.ts";
import { HutchError, attempt } from "../base/errors.ts";
import { numberText } from "./number-text.ts";

type Texts = Map<string, string>;

interface Store {
  readonly name: string;
  /** Members that mark a record as this store's. */
  readonly marks: readonly string[];
  /** The members that it may have besides these, `key` and `value`. */
  readonly others: readonly string[];
  readonly translate: (texts: Texts) => Texts;
}

const STORES: readonly Store[] = [
  {
    name: "etcd",
    marks: ["create_revision"],
    others: ["mod_revision", "version", "lease"],
    translate: ofEtcd,
  },
  { name: "Consul", marks: ["flags"], others: ["namespace", "partition"], translate: ofConsul },
  {
    name: "Consul's HTTP API",
    marks: ["LockIndex"],
    others: "Key Value Flags Namespace Partition Session CreateIndex ModifyIndex".split(" "),
    translate: ofConsulApi,
  },
  {
    name: "Workers KV",
    marks: ["base64", "expiration", "expiration_ttl", "metadata"],
    others: [],
    translate: ofWorkersKv,
  },
];
const MARKS: ReadonlyMap<string, Store> = new Map(
  STORES.flatMap((store) => store.marks.map((mark) => [mark, store] as const)),
);
const SHOWN_MAX = 64;
/** Longer metadata is refused later, however it is indented. */
const INDENTED_LENGTH_MAX = 64 * 1024;
const STRING_OR_SPACES = /("(?:[^"\\]|\\.)*")|\s+/g;

/**
 * @param texts the verbatim JSON of the members
 * @returns the same where the record is hutch's own
 * @throws HutchError `unknown-field`, `bad-request`, `bad-ttl`
 */
export function inOwnWords(texts: Texts): Texts {
  const mark = markOf(texts);
  return mark === undefined ? texts : translated(texts, mark, MARKS.get(mark)!);
}

/** A record of the user's own may have this mark too, and its value is then decoded as base64. */
export function isReadAsConsuls(texts: Texts): boolean {
  return markOf(texts) === "flags";
}

function markOf(texts: Texts): string | undefined {
  for (const [name, text] of texts) {
    const store = MARKS.get(name);
    if (store !== undefined && (text !== "null" || foreignMember(texts, store) === undefined))
      return name;
  }
  return undefined;
}

function foreignMember(texts: Texts, store: Store): string | undefined {
  const known = ["key", "value", ...store.marks, ...store.others];
  return [...texts.keys()].find((name) => !known.includes(name));
}

function translated(texts: Texts, mark: string, store: Store): Texts {
  const given = new Map(
    [...texts].filter(([name, text]) => text !== "null" || name === "value" || name === "Value"),
  );
  const foreign = foreignMember(given, store);
  if (foreign === undefined) return store.translate(given);
  throw new HutchError(
    "unknown-field",
    `Cannot read the record: "${mark}" belongs to a record of ${store.name}, and ` +
      `${JSON.stringify(foreign.slice(0, SHOWN_MAX))} does not; remove one of them`,
  );
}

/** etcd leaves out an empty value. */
function ofEtcd(texts: Texts): Texts {
  const key = texts.get("key") ?? '""';
  if (plainNumber(texts.get("lease") ?? "0") !== "0") {
    const bytes = attempt(Error, () => Uint8Array.fromBase64(JSON.parse(key) as string));
    const name = new TextDecoder().decode(bytes?.subarray(0, SHOWN_MAX));
    throw refusal(
      `${JSON.stringify(name)} has a lease of etcd, and the file does not say when that ends; ` +
        'remove "lease" to import the key without an expiry',
    );
  }
  return new Map([
    ["keyB64", key],
    ["valueB64", texts.get("value") ?? '""'],
  ]);
}

function ofConsulApi(texts: Texts): Texts {
  const lowered: Texts = new Map([...texts].map(([name, text]) => [name.toLowerCase(), text]));
  if (lowered.size < texts.size) throw refusal('it has "Key" or "Value" in two spellings');
  return ofConsul(lowered);
}

/** Consul's HTTP API gives an empty value as `null`. */
function ofConsul(texts: Texts): Texts {
  const value = texts.get("value") === "null" ? '""' : valueOf(texts);
  // Consul pads its base64. Without that check, a short word such as "on" would pass for base64.
  if (value.replaceAll("\\/", "/").length % 4 !== '""'.length)
    throw refusal(
      `"flags" belongs to a record of Consul, whose "value" is padded base64, and ` +
        `${value.slice(0, SHOWN_MAX)} is not; remove "flags" to import the text`,
    );
  const members: Texts = new Map([
    ["key", texts.get("key") ?? "null"],
    ["valueB64", value],
  ]);
  const meta = ["flags", "namespace", "partition", "session"].flatMap((name) => {
    const given = texts.get(name) ?? "0";
    const text = name === "flags" ? plainNumber(given) : given;
    if (text === "0" || text === '""') return [];
    return `"${name}":${text.startsWith('"') ? text : JSON.stringify(text)}`;
  });
  return meta.length === 0 ? members : members.set("meta", `{${meta.join(",")}}`);
}

function ofWorkersKv(texts: Texts): Texts {
  const { base64 = "false", expiration, expiration_ttl: ttl, metadata } = Object.fromEntries(texts);
  if (base64 !== "true" && base64 !== "false")
    throw refusal(`"base64" is ${base64.slice(0, SHOWN_MAX)}: want true or false`);
  const members: Texts = new Map([["key", texts.get("key") ?? "null"]]);
  members.set(base64 === "true" ? "valueB64" : "value", valueOf(texts));
  if (ttl !== undefined) members.set("ttl", ttl);
  else if (expiration !== undefined)
    members.set("expiresAt", JSON.stringify(instantOf(plainNumber(expiration))));
  // Workers KV allows any JSON. It becomes one string here, under the name by which `hutch/workers`
  // reads it.
  if (metadata !== undefined) members.set("meta", JSON.stringify({ kv: minified(metadata) }));
  return members;
}

/** A header cannot hold line breaks. Parsing the JSON instead would round its numbers. */
function minified(json: string): string {
  return json.length > INDENTED_LENGTH_MAX ? json : json.replaceAll(STRING_OR_SPACES, "$1");
}

/** Tools that rewrite an export turn `7` into `"7"` or `7.0`. */
function plainNumber(json: string): string {
  return numberText(/^"(\d+)"$/.exec(json)?.[1] ?? json);
}

function valueOf(texts: Texts): string {
  const value = texts.get("value") ?? "null";
  if (value === "null") throw refusal('it has no "value"; use "" for an empty one');
  return value;
}

function instantOf(seconds: string): string {
  if (/^\d{1,11}(\.\d+)?$/.test(seconds)) return rfc3339(Number(seconds) * 1000);
  throw new HutchError(
    "bad-ttl",
    `Cannot read the record: "expiration" is ${seconds.slice(0, SHOWN_MAX)}`,
  );
}

function refusal(why: string): HutchError {
  return new HutchError("bad-request", `Cannot read the record: ${why}`);
}
