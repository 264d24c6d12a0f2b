/** The families of calls over HTTP, each as a request and as the client's call that does the same. */
import type { Bucket, Patch } from "../../src/client/index.ts";

export interface PlainRequest {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
  readonly headers?: Record<string, string>;
}

export interface HttpRow {
  readonly name: string;
  readonly bucket: keyof typeof BUCKETS;
  /** The plain row that moves about the same bytes, and how many of its calls this one stands for. */
  readonly nearest: readonly [name: string, count: number];
  /** Runs once for each key. */
  readonly fill: (bucket: Bucket<unknown>, key: string) => Promise<unknown>;
  readonly request: (key: string) => PlainRequest;
  readonly call: (bucket: Bucket<unknown>, key: string) => Promise<unknown>;
}

export const BUCKETS = {
  plain: {},
  newest: { conflicts: "lww" },
  strong: { strong: true },
  cache: { cache: { bytesMax: "32MiB" } },
  "orders:grouped": {},
} as const;

type BucketName = keyof typeof BUCKETS;
type Size = keyof typeof FIELD_COUNTS;

const FIELD_COUNTS = { small: 11, large: 880 } as const;
const SIZES = ["small", "large"] as const;
const BATCH_KEYS = 40;
const JSON_BODY = { "Content-Type": "application/json" };

const namesOf = (count: number): string[] =>
  Array.from({ length: count }, (_, at) => `sku-${Bun.hash.crc32(`${at}`).toString(36)}`);

const fieldsOf = <Value>(size: Size, valueAt: (at: number) => Value): Record<string, Value> =>
  Object.fromEntries(namesOf(FIELD_COUNTS[size]).map((name, at) => [name, valueAt(at)]));

const VALUES = { small: fieldsOf("small", String), large: fieldsOf("large", String) };
const PAGE = namesOf(BATCH_KEYS);
const pathOf = (bucket: string, key: string): string => `/v1/kv/${bucket}/${key}`;

function valueRows(bucket: BucketName, size: Size): HttpRow[] {
  const value = VALUES[size];
  const body = JSON.stringify(value);
  const row = (verb: string, plain: string, calls: Pick<HttpRow, "request" | "call">): HttpRow => ({
    name: `${verb} ${bucket} ${size}`,
    bucket,
    nearest: [`${plain} plain ${size}`, 1],
    fill: (values, key) => values.put(key, value),
    ...calls,
  });
  const put = { method: "PUT", body, headers: JSON_BODY };
  const rows = [
    row("get", "get", {
      request: (key) => ({ method: "GET", path: pathOf(bucket, key) }),
      call: (values, key) => values.get(key),
    }),
    row("put", "put", {
      request: (key) => ({ ...put, path: pathOf(bucket, key) }),
      call: (values, key) => values.put(key, value),
    }),
  ];
  if (bucket !== "plain") return rows;
  return [
    ...rows,
    row("head", "get", {
      request: (key) => ({ method: "HEAD", path: pathOf(bucket, key) }),
      call: (values, key) => values.has(key),
    }),
    row("touch", "get", {
      request: (key) => ({
        method: "POST",
        path: `/v1/touch/${bucket}/${key}`,
        headers: { "X-TTL": "1h" },
      }),
      call: (values, key) => values.touch(key, { ttl: 3600 }),
    }),
    row("add", "put", {
      request: (key) => ({ ...put, method: "POST", path: `/v1/kv/${bucket}?prefix=${key}` }),
      call: (values) => values.add(value),
    }),
  ];
}

/** Reads and changes a CRDT, or in other kinds of bucket the same JSON. */
function patchRows(kind: string, bucket: BucketName, size: Size, first: Patch, patch: Patch) {
  const fill: HttpRow["fill"] = (values, key) => values.patch(key, first);
  const body = JSON.stringify(patch);
  return [
    {
      name: `get ${kind} ${bucket} ${size}`,
      bucket,
      nearest: [`get plain ${size}`, 1],
      fill,
      request: (key) => ({ method: "GET", path: pathOf(bucket, key) }),
      call: (values, key) => values.get(key),
    },
    {
      name: `patch ${kind} ${bucket} ${size}`,
      bucket,
      nearest: [`put plain ${size}`, 1],
      fill,
      request: (key) => ({ method: "PATCH", path: pathOf(bucket, key), body }),
      call: (values, key) => values.patch(key, patch),
    },
  ] satisfies HttpRow[];
}

function collectionRows(size: Size): HttpRow[] {
  const members = namesOf(FIELD_COUNTS[size]);
  const name = members.at(-2)!;
  const counts = { increment: fieldsOf(size, () => 1) };
  const oneMore = { increment: { [name]: 1 } };
  return [
    ...patchRows("set", "plain", size, { add: members }, { add: [name] }),
    ...patchRows("set", "strong", size, { add: members }, { add: [name] }),
    ...patchRows("cart", "plain", size, counts, oneMore),
    ...patchRows("cart", "strong", size, counts, oneMore),
    ...patchRows("map", "plain", size, { set: VALUES[size] }, { set: { [name]: "new" } }),
  ];
}

const putsBelow = (key: string) =>
  PAGE.map((name) => ({ op: "put", key: `${key}/${name}`, value: VALUES.small }) as const);

const fillPage: HttpRow["fill"] = (values, key) => values.batch(putsBelow(key));

function batchRow(op: "get" | "put"): HttpRow {
  const opsOf = (key: string) =>
    op === "put" ? putsBelow(key) : PAGE.map((name) => ({ op, key: `${key}/${name}` }));
  const value = op === "put" ? JSON.stringify(VALUES.small) : undefined;
  return {
    name: `batch of ${op}s`,
    bucket: "plain",
    nearest: [`${op} plain small`, BATCH_KEYS],
    fill: fillPage,
    request: (key) => ({
      method: "POST",
      path: "/v1/batch",
      headers: JSON_BODY,
      body: JSON.stringify({ ops: opsOf(key).map((one) => ({ ...one, bucket: "plain", value })) }),
    }),
    call: (values, key) => values.batch(opsOf(key)),
  };
}

function listRow(bucket: BucketName): HttpRow {
  return {
    name: `list ${bucket}`,
    bucket,
    nearest: ["batch of gets", 1],
    fill: fillPage,
    request: (key) => ({ method: "GET", path: `/v1/kv/${bucket}?prefix=${key}/&values=1` }),
    call: (values, key) => Array.fromAsync(values.entries({ prefix: `${key}/` })),
  };
}

/** A row's nearest one comes before it. */
export const HTTP_ROWS: readonly HttpRow[] = [
  ...SIZES.flatMap((size) => [
    ...(["plain", "newest", "strong", "cache"] as const).flatMap((name) => valueRows(name, size)),
    ...collectionRows(size),
  ]),
  ...patchRows("counter", "plain", "small", { increment: 1 }, { increment: 1 }),
  {
    name: "delete",
    bucket: "plain",
    nearest: ["put plain small", 1],
    fill: (values, key) => values.put(key, VALUES.small),
    request: (key) => ({ method: "DELETE", path: pathOf("plain", key) }),
    call: (values, key) => values.delete(key),
  },
  batchRow("get"),
  batchRow("put"),
  listRow("plain"),
  listRow("orders:grouped"),
];
