/**
 * Every route on data with every known option, as a header and as a parameter. Each cell is obeyed, refused, named in
 * `X-Ignored`, or listed here as harmless.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { parametersOf } from "../../src/http/exchange/option-rule.ts";
import { OPTION_HEADERS } from "../../src/http/request/option-names.ts";
import { ROUTES } from "../../src/http/routes.ts";
import { type LocalNode, NODE_URL, startVirtualNode } from "../client/local-node.ts";

let node: LocalNode;
beforeAll(async () => {
  node = await startVirtualNode();
});
afterAll(() => node.close());

const read = (path: string) => node.send(NODE_URL + path, { method: "GET" });
const ON_DATA = ROUTES.filter(({ data }) => data !== undefined && data.target !== "nodes");
const nameOf = ({ method, path }) => `${method} ${path}`;
const FUTURE = "2099-01-01T00:00:00Z";
const PAST = "Mon, 01 Jan 2001 00:00:00 GMT";

/** A value that a route without the option must not pass over in silence, and one that shows that a route reads it. */
const VALUES = {
  consistency: ["ALL", "banana"],
  session: ["new", "banana"],
  timeout: ["9s", "banana"],
  "max-staleness": ["1s", "banana"],
  context: ["banana"],
  ttl: ["9000"],
  "expires-at": [FUTURE],
  "idempotency-key": ["once", "x".repeat(300)],
  "if-match": ['"other"'],
  "if-none-match": ["*"],
  "if-unmodified-since": [PAST],
  "if-modified-since": ["Thu, 01 Jan 2099 00:00:00 GMT"],
  range: ["bytes=0-0"],
  "content-range": ["bytes 0-0/9"],
  "content-type": ["text/css"],
  "content-encoding": ["br"],
  "meta-a": ["b"],
  prefix: ["zz"],
  start: ["zz"],
  after: ["zz"],
  end: ["a"],
  delimiter: ["k"],
  "dry-run": ["1"],
  explain: ["1"],
};
const HEADERS = { ...OPTION_HEADERS, "meta-a": "x-meta-a" };
const CELLS = [
  ...Object.entries(HEADERS).map(([option, header]) => ({ option, name: header })),
  ...[...new Set([...Object.keys(HEADERS), ...ON_DATA.flatMap(parametersOf)])].map((option) => ({
    option,
    name: `?${option}`,
  })),
];

const WRITE_OPTIONS = "ttl expires-at context idempotency-key meta-a";
/** Routes, and options that cannot change what they do here. */
const HARMLESS: readonly (readonly [RegExp, string])[] = [
  // The node bounds its own waits, and a fresh result meets every staleness bound.
  [/./, "timeout max-staleness"],
  // A read writes nothing, and its status shows that it is whole.
  [/^GET \/(v1|unstorage)|^POST \/v1\/backup/, `${WRITE_OPTIONS} range if-range`],
  [/^DELETE \/(v1\/kv|unstorage)/, "ttl expires-at meta-a content-type content-encoding"],
  [/touch/, "idempotency-key range if-range resolve dot tombstones"],
  [/^(PUT|PATCH|DELETE|POST) \/(v1\/kv|unstorage)/, "resolve tombstones"],
  [/^(PUT|POST) \/(v1\/kv|unstorage)/, "dot"],
  // These ask a quorum or no replica at all.
  [/buckets|deletions|^PATCH \/v1\/restore/, "consistency"],
  // There is one sibling, a new key has no date, and the file has no such columns.
  [/^GET \/v1\/kv(64)?\/\{bucket\}\//, "tombstones"],
  [/^POST \/v1\/kv\//, "if-unmodified-since"],
  [/import/, "skip-columns"],
];

const PIPELINE = '[["SET","k1","22"]]';
/** A request that the route serves, in a bucket that holds the key `k1`. */
const REQUESTS = {
  "POST /v1/batch": (b) => ["", `{"ops":[{"op":"put","bucket":"${b}","key":"k1","value":"22"}]}`],
  "POST /v1/import/{bucket}": () => ["", '{"key":"k1","value":"22"}'],
  "POST /v1/deletions/{bucket}": () => ["prefix=none"],
  "POST /v1/touch/{bucket}/{key}": () => ["ttl=6000"],
  "POST /v1/touch64/{bucket}/{key}": () => ["ttl=6000"],
  "PATCH /v1/kv/{bucket}/{key}": () => ["", '{"increment":1}'],
  "PATCH /v1/kv64/{bucket}/{key}": () => ["", '{"increment":1}'],
  "GET /v1/backup/{bucket}": () => ["key=k1"],
  "GET /v1/watch/{bucket}": () => ["since=0"],
  "POST /v1/restore/{bucket}": async (b) => [
    `from=${Date.now()}&until=${Date.now()}`,
    (await (await read(`/v1/export/${b}`)).text()).replace('"k1"', '"k2"'),
  ],
  "PATCH /v1/restore/{bucket}": () => ["until=2", '{"strict":true}'],
  "POST /redis/{bucket}": () => ["", '["SET","k1","22"]'],
  "POST /redis/{bucket}/{key}": () => ["", PIPELINE],
};

let bucketCount = 1000;

async function prepared(route) {
  const bucket = `b${bucketCount++}`;
  const [method, body] = route.method === "PATCH" ? ["PATCH", '{"increment":1}'] : ["PUT", "1"];
  const url = `${NODE_URL}/v1/kv/${bucket}/k1?ttl=3000`;
  expect((await node.send(url, { method, body: Buffer.from(body) })).ok).toBe(true);
  return bucket;
}

/** What the bucket holds, without the times and versions that differ between buckets. */
async function contents(bucket) {
  const { keys } = await (await read(`/v1/kv/${bucket}?values=1`)).json();
  const lifeOf = (time) => time && Math.round((Date.parse(time) - Date.now()) / 100_000);
  return JSON.stringify(
    keys.map(({ etag: _, context: __, key, expiresAt, ...rest }) => [
      key.length,
      Math.min(lifeOf(expiresAt) ?? -1, 100),
      Object.entries(rest).filter(([name]) => !/modified|dot|time/i.test(name)),
    ]),
  );
}

/** Of a watch, the changes before it is ready. */
async function textOf(response) {
  if (response.headers.get("Content-Type") !== "text/event-stream") return response.text();
  let text = "";
  for await (const chunk of response.body)
    if ((text += Buffer.from(chunk)).includes("event: ready")) break;
  return text.match(/^data: .*/gm)!.join();
}

async function outcomeOf(route, cell?, value?) {
  const bucket = await prepared(route);
  const otherwise = route.body === undefined ? [""] : ["", route.body.schema ? "{}" : "22"];
  const [own, body] = (await REQUESTS[nameOf(route)]?.(bucket)) ?? otherwise;
  const query = new URLSearchParams(own);
  const headers = {};
  if (cell?.name.startsWith("?")) query.set(cell.option, value);
  else if (cell) headers[cell.name] = value;
  const redis = route.method === "GET" ? "get/k1" : "pipeline";
  const key = /redis/.test(route.path) ? redis : /64/.test(route.path) ? "azE" : "k1";
  const path = route.path.replace("{bucket}", bucket).replace("{key}", key).replace("{id}", "j");
  const response = await node.send(`${NODE_URL}${path}?${query}`, {
    method: route.method,
    headers,
    ...(body !== undefined && { body: new TextEncoder().encode(body) }),
  });
  const answer = {
    status: response.status,
    headers: response.headers,
    text: await textOf(response),
  };
  const shape = answer.text.replaceAll(/"(etag|context|requestId|id|marker)":"(\\"|[^"])*"/g, "");
  const text = shape.replaceAll(/\d+/g, "0");
  // A listing takes longer than all else, and a read has nothing to show in one.
  const stored = route.data.writes === "never" ? "" : await contents(bucket);
  const effect = `${answer.status} ${answer.headers.get("Location")?.length} ${text} ${stored}`;
  return { answer, stored, effect };
}

async function verdictOf(route, cell, plain, untouched) {
  const [value = "banana", telling = value] = VALUES[cell.option] ?? [];
  const { answer, stored, effect } = await outcomeOf(route, cell, value);
  if (answer.headers.get("X-Ignored") === cell.name)
    return effect === plain.effect ? "named" : `named, but it has changed the result: ${effect}`;
  if (/Cannot (obey|take a part)/.test(answer.text))
    return stored === untouched ? "refused" : "refused, but it has changed the bucket";
  const lists = HARMLESS.filter(([routes]) => routes.test(nameOf(route)));
  if (lists.some(([, options]) => options.split(" ").includes(cell.option))) return "harmless";
  const told = telling === value ? effect : (await outcomeOf(route, cell, telling)).effect;
  return told === plain.effect ? "passed over in silence" : "obeyed";
}

test("every route on keys or on a bucket is under the rule, and every header of one is known", () => {
  const others = ROUTES.filter(({ data }) => data === undefined).map(nameOf);
  expect(others.filter((name) => /\{bucket\}|batch|v1\/backup/.test(name))).toEqual([]);
  const declared = new Set(ON_DATA.flatMap(({ headers }) => Object.keys(headers?.shape ?? {})));
  expect([...declared.difference(new Set(Object.values(HEADERS)))].toSorted()).toEqual(
    ["content-encoding", "content-type", "prefer", "x-attempt", "x-node"].toSorted(),
  );
});

test.each(ON_DATA.map((route) => [nameOf(route), route] as const))("%s", async (name, route) => {
  const plain = await outcomeOf(route);
  expect((await outcomeOf(route)).effect).toBe(plain.effect);
  expect(plain.answer.headers.get("X-Ignored")).toBeNull();
  const untouched = route.data.writes === "never" ? "" : await contents(await prepared(route));
  const verdicts = {};
  const left = [...CELLS];
  const walk = async () => {
    for (let cell = left.pop(); cell !== undefined; cell = left.pop())
      verdicts[cell.name] = await verdictOf(route, cell, plain, untouched);
  };
  await Promise.all([walk(), walk(), walk()]);
  const cells = Object.entries(verdicts);
  expect(cells.filter(([, verdict]) => !/^(obeyed|refused|named|harmless)$/.test(verdict))).toEqual(
    [],
  );
  const refused = cells.filter(([, verdict]) => verdict === "refused").map(([cell]) => cell);
  expect(
    refused.filter((cell) => /consistency|session|ttl|expires|idempotency/.test(cell)),
  ).toEqual([]);
  if (name.startsWith("GET")) expect(refused).toEqual([]);
  else if (route.data.writes !== "never")
    for (const cell of ["?dry-run", "x-dry-run", "?if-match", "if-unmodified-since"])
      expect([cell, verdicts[cell]]).not.toEqual([cell, "named"]);
});
