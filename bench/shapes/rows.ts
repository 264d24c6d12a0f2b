/** The table of calls. A call throws if its response is wrong, and the message names the problem in the report. */
import { type HutchCaller, type Range, type StoreCaller, expectThat } from "./callers.ts";
import {
  type DataSet,
  anyKey,
  collections,
  groupOf,
  groups,
  memberOf,
  padded,
  plain,
  randomBelow,
  valueOf,
} from "./data-sets.ts";
import * as byPrefix from "./prefix-calls.ts";
import * as wide from "./wide-calls.ts";

export type Call<Caller> = (caller: Caller, data: DataSet) => Promise<void>;

/** A row has one of `call`, `hutchCall` and `command`. */
export interface Row {
  readonly name: string;
  readonly what: string;
  readonly data: DataSet;
  /** Its data take a minute or more to load. */
  readonly isSlow?: boolean;
  readonly call?: Call<StoreCaller>;
  /** A call that etcd lacks. */
  readonly hutchCall?: Call<HutchCaller>;
  /** Runs once in a round, to its end, beside the bystander. */
  readonly command?: "save" | "restore" | "delete";
}

const SMALL = plain("small", 10_000, 300);
const VALUES_10KB = plain("values-10kb", 1000, 10_000);
const VALUES_50KB = plain("values-50kb", 4000, 50_000);
const VALUES_100KB = plain("values-100kb", 1000, 100_000);
const DEEP = plain("deep", 20_000, 100_000);
const DELETED = { ...plain("deleted", 50_010, 300), survivorCount: 10 };
const ORDERS = groups("orders", 200_000, 10);
const DOOMED = groups("doomed", 200_000, 10);
const GROUPED = groups("orders:grouped", 200_000, 10);
const ONE_GROUP = groups("history:grouped", 1_000_000, Infinity);
const LARGE_SET = collections("set", 9000);
const LARGE_HASH = collections("hash", 10_000);
const LARGE_ZSET = collections("zset", 10_000);
const THREAD_KEYS = 1000;
const THREADS = { ...groups("threads:grouped", 50_000, THREAD_KEYS), valueBytes: 1000 };

const get: Call<StoreCaller> = async (caller, data) => {
  const index = randomBelow(data.keyCount);
  const value = await caller.get(data.bucket, data.keyOf(index));
  expectThat(value === valueOf(data, index), "wrong value");
};

const put: Call<StoreCaller> = (caller, data) => {
  const index = randomBelow(data.keyCount);
  return caller.put(data.bucket, data.keyOf(index), valueOf(data, index));
};

/** Expects `count` successive keys, from the index `first`. */
async function expectPage(
  caller: StoreCaller,
  data: DataSet,
  range: Range,
  first: number,
  count = range.limit,
): Promise<void> {
  const page = await caller.list(data.bucket, range);
  expectThat(page.length === count, "wrong number of keys");
  page.forEach(({ key, value, size = data.valueBytes }, at) => {
    const index = range.reverse ? first - at : first + at;
    expectThat(key === data.keyOf(index) && size === data.valueBytes, "wrong key or size");
    expectThat(value === (range.values ? valueOf(data, index) : undefined), "wrong value");
  });
}

function page(limit: number, values = false): Call<StoreCaller> {
  return (caller, data) => {
    const first = randomBelow(data.keyCount - limit);
    return expectPage(caller, data, { start: data.keyOf(first), limit, values }, first);
  };
}

/** @param end of the prefix, as for `slice` */
function tenOfUser(end?: number): Call<StoreCaller> {
  return (caller, data) => {
    const first = 10 * randomBelow(data.keyCount / 10);
    const range = { prefix: groupOf(data, first).slice(0, end), limit: 1000, values: true };
    return expectPage(caller, data, range, first, 10);
  };
}

const survivors: Call<StoreCaller> = (caller, data) =>
  expectPage(caller, data, { limit: 10 }, data.keyCount - 10);

const newest: Call<StoreCaller> = (caller, data) => {
  const range = { prefix: groupOf(data, 0), limit: 20, values: true, reverse: true };
  return expectPage(caller, data, range, data.keyCount - 1);
};

let insertCount = 0;

/** 95 % scans of 1 to 100 records, from uniform starts. The inserts go to the ends of the groups. */
const workloadE: Call<StoreCaller> = (caller, data) => {
  const limit = 1 + randomBelow(100);
  const group = randomBelow(data.keyCount / THREAD_KEYS);
  const first = group * THREAD_KEYS + randomBelow(THREAD_KEYS - limit);
  const prefix = groupOf(data, first);
  if (randomBelow(20) === 0)
    return caller.put(data.bucket, `${prefix}new-${padded(insertCount++)}`, valueOf(data, first));
  return expectPage(caller, data, { prefix, start: data.keyOf(first), limit, values: true }, first);
};

const anyMember = (data: DataSet): string => memberOf(randomBelow(data.collection!.memberCount));

/** The member exists and gets a new dot, so the set keeps its size. */
const add: Call<HutchCaller> = (caller, data) =>
  caller.add(data.bucket, anyKey(data), [anyMember(data)]);

const hset: Call<HutchCaller> = async (caller, data) => {
  const reply = await caller.redis("HSET", anyKey(data), anyMember(data), `${randomBelow(1e6)}`);
  expectThat(reply === 0, "wrong reply");
};

const zincrby: Call<HutchCaller> = async (caller, data) => {
  const reply = await caller.redis("ZINCRBY", anyKey(data), "1", anyMember(data));
  expectThat(Number(reply) > 1, "wrong reply");
};

function row(name: string, what: string, data: DataSet, call: Call<StoreCaller>): Row {
  return { name, what, data, call, isSlow: data === DEEP || data === ONE_GROUP };
}

function hutchRow(name: string, what: string, data: DataSet, hutchCall: Call<HutchCaller>): Row {
  return { name, what, data, hutchCall };
}

export const ROWS: readonly Row[] = [
  row("get", "get 300 bytes", SMALL, get),
  row("names-100", "list 100 names of small values", SMALL, page(100)),
  row("names-1000", "list 1,000 names", SMALL, page(1000)),
  row("names-10kb", "list 100 names of values of 10 KB", VALUES_10KB, page(100)),
  row("names-50kb", "list 100 names among 4,000 values of 50 KB", VALUES_50KB, page(100)),
  row("names-100kb", "list 100 names of values of 100 KB", VALUES_100KB, page(100)),
  row("values-100kb", "list ten values of 100 KB", VALUES_100KB, page(10, true)),
  row("after-deleted", "list the ten keys after 50,000 deleted ones", DELETED, survivors),
  row("user-ten", "list a user's ten keys with values, among 200,000", ORDERS, tenOfUser()),
  row("user-ten-bare", "the same by a prefix without its separator", ORDERS, tenOfUser(-1)),
  hutchRow("ten-workers", "list a user's ten keys by Workers KV", ORDERS, byPrefix.workersList),
  hutchRow("ten-unstorage", "the same by unstorage's getKeys", ORDERS, byPrefix.unstorageKeys),
  hutchRow("ten-scan", "the same by SCAN MATCH, to its end", ORDERS, byPrefix.scan),
  hutchRow("ten-delete", "delete a user's ten keys by their prefix", DOOMED, byPrefix.deletion),
  row("group-ten", "list a group's ten keys with values, among 200,000", GROUPED, tenOfUser()),
  row("group-newest", "list the newest 20 of a group of a million keys", ONE_GROUP, newest),
  row("user-get", "get a user's key in an ordinary bucket", ORDERS, get),
  row("group-get", "get a key of a group", GROUPED, get),
  row("get-100kb", "get 100 KB", VALUES_100KB, get),
  row("put", "put 300 bytes", SMALL, put),
  row("user-put", "put a user's key in an ordinary bucket", ORDERS, put),
  row("group-put", "put a key of a group", GROUPED, put),
  row("group-ycsb-e", "YCSB's workload E, with scans inside a group", THREADS, workloadE),
  row("put-100kb", "put 100 KB, on 100 MB", VALUES_100KB, put),
  row("put-100kb-deep", "put 100 KB, on 2 GB", DEEP, put),
  hutchRow("set-1000", "add to a set of 1,000 members", collections("set", 1000), add),
  hutchRow("set-5000", "add to a set of 5,000 members", collections("set", 5000), add),
  hutchRow("set-9000", "add to a set of 9,000 members", LARGE_SET, add),
  hutchRow("hset", "HSET on 10,000 fields", LARGE_HASH, hset),
  hutchRow("zincrby", "ZINCRBY on 10,000 members", LARGE_ZSET, zincrby),
  hutchRow("set-get", "get a set of 9,000 members", LARGE_SET, wide.getSet),
  hutchRow("hgetall", "HGETALL of 10,000 fields", LARGE_HASH, wide.allOf("HGETALL")),
  hutchRow("zrange", "ZRANGE of 10,000 members", LARGE_ZSET, wide.allOf("ZRANGE", "0", "-1")),
  hutchRow("eval", "a script that reads 10,000 fields", LARGE_HASH, wide.script),
  hutchRow("list-push", "RPUSH and LPOP on 10,000 items", collections("list", 10_000), wide.rotate),
  hutchRow("mget", "MGET of ten values of 100 KB", VALUES_100KB, wide.mget),
  hutchRow("keys", "KEYS over 10,000 keys", SMALL, wide.keys),
  hutchRow("keys-deleted", "KEYS after 50,000 deleted keys", DELETED, wide.keys),
  hutchRow("batch-1000", "a batch of 1,000 gets", SMALL, wide.batch(1000)),
  hutchRow("batch-100kb", "a batch of ten gets of 100 KB", VALUES_100KB, wide.batch(10)),
  hutchRow("folders", "list 100 prefixes with a delimiter", ORDERS, wide.folders),
  hutchRow("export", "export 1,000 values of 10 KB", VALUES_10KB, wide.exportAll),
  hutchRow("import", "import 1,000 small values", SMALL, wide.importSome),
  hutchRow("touch", "touch 100 KB", VALUES_100KB, wide.touch),
  hutchRow("unstorage-keys", "unstorage's list of 10,000 keys", SMALL, wide.unstorageKeys),
  { name: "save", what: "save 200,000 keys", data: ORDERS, command: "save" },
  { name: "restore", what: "restore 200,000 keys", data: ORDERS, command: "restore" },
  { name: "delete", what: "delete 200,000 keys", data: ORDERS, command: "delete" },
];
