/** The calls of the other routes and families of Redis commands that read or write much at once. */
import { type HutchCaller, JSON_BODY, expectThat } from "./callers.ts";
import { type DataSet, anyKey, randomBelow, valueOf } from "./data-sets.ts";

type Call = (caller: HutchCaller, data: DataSet) => Promise<void>;

function someIndexes(data: DataSet, count: number): number[] {
  const first = randomBelow(data.keyCount - count);
  return Array.from({ length: count }, (_, at) => first + at);
}

function expectCount(count: unknown, expected: number): void {
  expectThat(count === expected, "wrong number of items");
}

function expectValues(values: readonly string[], data: DataSet, indexes: number[]): void {
  expectThat(
    indexes.every((index, at) => values[at] === valueOf(data, index)),
    "wrong value",
  );
}

async function overHttp(caller: HutchCaller, data: DataSet, words: string[]): Promise<string[]> {
  const body = await caller.request("POST", `/redis/${data.bucket}`, JSON.stringify(words));
  return JSON.parse(body).result;
}

export const getSet: Call = async (caller, data) => {
  const members = JSON.parse(await caller.get(data.bucket, anyKey(data)));
  expectCount(members.length, data.collection!.memberCount);
};

export function allOf(command: string, ...words: string[]): Call {
  return async (caller, data) => {
    const reply = await caller.redis(command, anyKey(data), ...words);
    expectCount(Object.values(reply as object).length, data.collection!.memberCount);
  };
}

export const script: Call = async (caller, data) => {
  const reply = await caller.redis(
    "EVAL",
    "return #redis.call('HKEYS', KEYS[1])",
    "1",
    anyKey(data),
  );
  expectCount(reply, data.collection!.memberCount);
};

export const rotate: Call = async (caller, data) => {
  const key = anyKey(data);
  const item = await caller.redis("LPOP", key);
  expectThat(typeof item === "string", "wrong reply");
  await caller.redis("RPUSH", key, `${item}`);
};

export const mget: Call = async (caller, data) => {
  const indexes = someIndexes(data, 10);
  expectValues(await overHttp(caller, data, ["MGET", ...indexes.map(data.keyOf)]), data, indexes);
};

export const keys: Call = async (caller, data) => {
  const names = await overHttp(caller, data, ["KEYS", "*"]);
  expectCount(names.length, data.survivorCount ?? data.keyCount);
};

export function batch(count: number): Call {
  return async (caller, data) => {
    const indexes = someIndexes(data, count);
    const ops = indexes.map((index) => ({
      op: "get",
      bucket: data.bucket,
      key: data.keyOf(index),
    }));
    const body = await caller.request("POST", "/v1/batch", JSON.stringify({ ops }), JSON_BODY);
    const results: { value: string }[] = JSON.parse(body).results;
    expectValues(
      results.map(({ value }) => value),
      data,
      indexes,
    );
  };
}

export const folders: Call = async (caller, { bucket }) => {
  const body = await caller.request("GET", `/v1/kv/${bucket}?delimiter=/&limit=100`);
  expectCount(JSON.parse(body).prefixes.length, 100);
};

export const exportAll: Call = async (caller, data) => {
  const body = await caller.request("GET", `/v1/export/${data.bucket}`);
  expectCount(body.trimEnd().split("\n").length, data.keyCount);
};

export const importSome: Call = async (caller, data) => {
  const lines = someIndexes(data, 1000).map((index) =>
    JSON.stringify({ key: data.keyOf(index), value: valueOf(data, index) }),
  );
  const body = await caller.request("POST", `/v1/import/${data.bucket}`, lines.join("\n"));
  expectCount(JSON.parse(body).imported, lines.length);
};

export const touch: Call = async (caller, data) => {
  await caller.request("POST", `/v1/touch/${data.bucket}/${anyKey(data)}`, "", "X-TTL: 1h\r\n");
};

export const unstorageKeys: Call = async (caller, data) => {
  const names = JSON.parse(await caller.request("GET", `/unstorage/${data.bucket}/:`));
  expectCount(names.length, data.keyCount);
};
