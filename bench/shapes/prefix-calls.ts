/** The calls that find the ten keys of one user by their prefix, in the interfaces besides the listing of REST. */
import { hutchDriver } from "../../src/adapters/unstorage.ts";
import { KvNamespace } from "../../src/adapters/workers.ts";
import { type HutchCaller, expectThat } from "./callers.ts";
import { type DataSet, groupOf, randomBelow } from "./data-sets.ts";

type Call = (caller: HutchCaller, data: DataSet) => Promise<void>;

const USER_KEYS = 10;
const POLL_MS = 1;

function finding(
  namesOf: (caller: HutchCaller, bucket: string, prefix: string) => Promise<string[]>,
): Call {
  return async (caller, data) => {
    const first = USER_KEYS * randomBelow(data.keyCount / USER_KEYS);
    const names = await namesOf(caller, data.bucket, groupOf(data, first));
    expectThat(names.length === USER_KEYS, "wrong number of keys");
    expectThat(
      names.every((name, at) => name === data.keyOf(first + at)),
      "wrong key",
    );
  };
}

export const workersList = finding(async ({ client }, bucket, prefix) => {
  const { keys } = await new KvNamespace(client, bucket).list({ prefix });
  return keys.map(({ name }) => name);
});

export const unstorageKeys = finding(async ({ client }, bucket, prefix) => {
  const keys = await hutchDriver({ client, bucket }).getKeys(prefix.replace("/", ":"));
  return keys.map((key) => key.replace(":", "/"));
});

export const scan = finding(async (caller, bucket, prefix) => {
  const names: string[] = [];
  let cursor = "0";
  do {
    const words = JSON.stringify(["SCAN", cursor, "MATCH", `${prefix}*`]);
    const { result } = JSON.parse(await caller.request("POST", `/redis/${bucket}`, words));
    cursor = result[0];
    names.push(...result[1]);
  } while (cursor !== "0");
  return names;
});

/** Each contestant has its own copy of a data set. */
const DELETED_KEYS = new WeakMap<DataSet, number>();

/** Takes the next user, and waits for the end of the job. */
export const deletion: Call = async (caller, data) => {
  const first = DELETED_KEYS.get(data) ?? 0;
  expectThat(first < data.keyCount, "no user left; raise --scale");
  DELETED_KEYS.set(data, first + USER_KEYS);
  const path = `/v1/deletions/${data.bucket}`;
  let job = JSON.parse(await caller.request("POST", `${path}?prefix=${groupOf(data, first)}`));
  while (job.state === "running") {
    await Bun.sleep(POLL_MS);
    job = JSON.parse(await caller.request("GET", `${path}/${job.id}`));
  }
  expectThat(job.state === "done" && job.deleted === USER_KEYS, "wrong end of the job");
};
