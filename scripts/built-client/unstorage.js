// src/adapters/unstorage.ts
import {
  HutchClient,
  RequestError as RequestError2,
  SiblingsError
} from "./client.js";

// src/base/text/repeat-advice.ts
var REPEAT_ADVICE = "; repeat the same call with { idempotencyKey: error.idempotencyKey }, " + "at most nine minutes after the first call";
function withoutAdvice(thrown) {
  if (thrown instanceof Error && thrown.message.includes(REPEAT_ADVICE))
    thrown.message = thrown.message.replace(REPEAT_ADVICE, "");
  return thrown;
}
function throwWithoutAdvice(thrown) {
  throw withoutAdvice(thrown);
}

// src/adapters/newest.ts
import { bytes } from "./client.js";
function newest(siblings) {
  return siblings.reduce((a, b) => b.hlc > a.hlc ? b : a);
}
var KEEP_SIBLINGS = { writeBack: false };
var OVERWRITE = { context: "", replaceCrdt: true };
function plainBucket(client, name) {
  const codec = bytes();
  return client.bucket(name, { codec, resolve: (siblings) => newest(siblings).value });
}

// src/base/text/lost-options.ts
var EXPIRY = /^(?:[ep]x(?:at)?$|(?:default|keep)?ttl|expir|maxage$)/;
var WRITES = ["store", "delete", "purge"];
var RULES = [
  [EXPIRY, ["store", "handle"], 'give "ttl" to each write or to ensure(), in seconds or as "5m"'],
  [/^(?:nx|(?:allow)?overwrite)$/, WRITES, 'put() takes ifNoneMatch: "*"'],
  [/^(?:xx$|cas$|etag$|condition|if|onlyif)/, WRITES, "put() and delete() take ifMatch"],
  [/^dot$/, ["delete"], "a delete takes all siblings"],
  [/^dryrun$/, [...WRITES, "handle"], "only deletePrefix() has a dry run"],
  [
    /^(?:(?:key)?prefix|namespace|base)$/,
    ["purge", "select", "handle"],
    'put it into each key, or into the "prefix" of a listing'
  ],
  [
    /^(?:match|pattern|filter|keys?|start(?:after)?|end|after|before|from|until|[gl]te?|olderthan)$/,
    ["purge", "select"],
    "select the keys by their prefix, or in your own code"
  ]
];
function lostOptionMistake(name, options, obeyed, effect, where) {
  const [word, value] = [name.toLowerCase().replace(/[_-]/g, ""), Reflect.get(options, name)];
  if (word.endsWith("overwrite") ? value !== false : !value)
    return "";
  const expires = obeyed.some((other) => EXPIRY.test(other) && Reflect.get(options, other));
  if (expires && EXPIRY.test(word))
    return "";
  const rule = RULES.find(([names, effects]) => names.test(word) && effects.includes(effect));
  return rule ? `Cannot obey the option "${name}" of ${where}: ${rule[2]}; or leave it out` : "";
}

// src/adapters/obeyed-options.ts
import { RequestError } from "./client.js";
function refuseLostOptions(options, obeyed, effect, where) {
  if (!options)
    return;
  for (const name of Object.keys(options)) {
    if (obeyed.includes(name))
      continue;
    const mistake = lostOptionMistake(name, options, obeyed, effect, where);
    if (mistake !== "")
      throw new RequestError("bad-request", mistake);
  }
}

// src/adapters/unstorage.ts
var BATCH_KEYS_MAX = 1000;
var decoder = new TextDecoder("utf-8", { ignoreBOM: true });
function hutchDriver(options) {
  const { client: given, bucket: name = "cache", separator = "/", ...others } = options;
  if (Reflect.get(others, "base"))
    throw new RequestError2("bad-request", 'Cannot obey the option "base" of the driver: remove it, and give each mount its own "bucket"; ' + `the keys that are stored so far stay in bucket "${name}"`);
  refuseLostOptions(others, ["ttl"], "handle", "the driver");
  const ofClient = { urls: [], ...others, ttl: undefined, driver: undefined };
  const client = given ?? new HutchClient(ofClient);
  const bucket = plainBucket(client, name);
  const pathOf = (key) => key.replaceAll(":", separator);
  const put = async (key, value, item) => {
    refuseLostOptions(item, ["ttl"], "store", "setItem()");
    const ttl = item?.ttl ?? options.ttl;
    await bucket.put(pathOf(key), value, { ...OVERWRITE, ttl: ttl === 0 ? undefined : ttl }).catch(throwWithoutAdvice);
  };
  return {
    name: "hutch",
    options,
    getInstance: () => client,
    async hasItem(key) {
      const count = await bucket.siblingCount(pathOf(key));
      return count <= 1 ? count === 1 : hasValue(bucket, pathOf(key));
    },
    async getItem(key) {
      const value = await bucket.get(pathOf(key), KEEP_SIBLINGS);
      return value === undefined ? null : decoder.decode(value);
    },
    getItemRaw: async (key) => await bucket.get(pathOf(key), KEEP_SIBLINGS) ?? null,
    setItem: put,
    setItemRaw: put,
    async removeItem(key, item) {
      refuseLostOptions(item, [], "delete", "removeItem()");
      await bucket.delete(pathOf(key), { context: "" }).catch(throwWithoutAdvice);
    },
    async getKeys(base = "", range) {
      refuseLostOptions(range, [], "select", "getKeys()");
      const keys = [];
      for await (const { key, siblingCount } of listedBelow(bucket, pathOf(base)))
        if (siblingCount <= 1 || await hasValue(bucket, key))
          keys.push(key.replaceAll(separator, ":"));
      return keys;
    },
    async clear(base = "", range) {
      refuseLostOptions(range, [], "purge", "clear()");
      let keys = [];
      for await (const key of bucket.keys({ prefix: pathOf(base) })) {
        if (keys.push(key) < BATCH_KEYS_MAX)
          continue;
        await deleteAll(bucket, keys);
        keys = [];
      }
      await deleteAll(bucket, keys);
    }
  };
}
async function hasValue(bucket, key) {
  try {
    const found = await bucket.download(key);
    await found?.stream.cancel();
    return found !== undefined;
  } catch (thrown) {
    if (thrown instanceof SiblingsError)
      return !newest(thrown.siblings).isDeleted;
    throw thrown;
  }
}
async function* listedBelow(bucket, prefix) {
  let cursor = "";
  do {
    const page = await bucket.list({ prefix, cursor });
    if (page.isPartial)
      return yield* bucket.entries({ prefix, cursor });
    yield* page.keys;
    cursor = page.cursor;
  } while (cursor !== "");
}
async function deleteAll(bucket, keys) {
  if (keys.length === 0)
    return;
  const results = await bucket.batch(keys.map((key) => ({ op: "delete", key }))).catch(throwWithoutAdvice);
  for (const result of results)
    if (result.kind === "failed")
      throw withoutAdvice(result.error);
}
var unstorage_default = hutchDriver;
export {
  unstorage_default as default,
  hutchDriver
};
