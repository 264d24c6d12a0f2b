/** The calls of etcd's gRPC API that the benches measure. The field numbers are those of its `rpc.proto` and `kv.proto`. */
import type { Caller, Done, Endpoint } from "./caller.ts";
import { Channel, methodOf } from "./grpc.ts";
import { bytesIn, encode, numberIn, repeatedIn } from "./protobuf.ts";

const RANGE = methodOf("/etcdserverpb.KV/Range");
const PUT = methodOf("/etcdserverpb.KV/Put");
const TXN = methodOf("/etcdserverpb.KV/Txn");
const WATCH = methodOf("/etcdserverpb.Watch/Watch");

const HEADER = { field: 1, revision: 3 } as const;
const KEY_VALUE = { key: 1, modRevision: 3, value: 5 } as const;
const RANGE_REQUEST = { key: 1, end: 2, limit: 3, sortOrder: 5, keysOnly: 8 } as const;
const DESCENDING = 2;
const RANGE_KVS = 2;
const COMPARE = { target: 2, key: 3, modRevision: 6 } as const;
const TARGET_MOD = 2;
const OPERATION = { range: 1, put: 2, delete: 3 } as const;
const TXN_REQUEST = { compare: 1, success: 2, failure: 3 } as const;
const TXN_RESPONSE = { succeeded: 2, responses: 3 } as const;
const WATCH_START_REVISION = 3;
const WATCH_RESPONSE = { created: 3, canceled: 4, events: 11 } as const;
const EVENT_KV = 2;
const AUTHENTICATE_TOKEN = 2;

export interface Swap {
  readonly isDone: boolean;
  /** Of the key's last change. */
  readonly revision: number;
}

/** One connection to one member. */
export class EtcdClient implements Caller {
  readonly #channel: Channel;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** A linearizable read, which is etcd's default. */
  read(key: string, done: Done): void {
    this.#call(RANGE, encode({ 1: key }), done, (response) => {
      return bytesIn(response, RANGE_KVS, KEY_VALUE.value) ?? "not found";
    });
  }

  write(key: string, value: Buffer, done: Done): void {
    this.#call(PUT, encode({ 1: key, 2: value }), done, (response) =>
      revisionOf(response) > 0 ? response : "no revision",
    );
  }

  /** Writes only if the key does not exist. */
  create(key: string, value: Buffer, done: Done): void {
    this.#call(TXN, encode(putIf(key, value, 0)), done, (response) =>
      numberIn(response, TXN_RESPONSE.succeeded) === 1 ? response : "exists",
    );
  }

  /** Writes only if the key was last changed at `revision`, and otherwise reads it in the same transaction. */
  async swap(key: string, value: Buffer, revision: number): Promise<Swap> {
    const read = encode({ [OPERATION.range]: encode({ 1: key }) });
    const request = encode({ ...putIf(key, value, revision), [TXN_REQUEST.failure]: read });
    const response = await responseOf((done) => this.#channel.call(TXN, request, done));
    if (numberIn(response, TXN_RESPONSE.succeeded) === 1)
      return { isDone: true, revision: revisionOf(response) };
    const found = bytesIn(response, TXN_RESPONSE.responses, OPERATION.range, RANGE_KVS);
    return { isDone: false, revision: numberIn(found, KEY_VALUE.modRevision) };
  }

  async put(key: string, value: Buffer): Promise<void> {
    await responseOf((done) => this.write(key, value, done));
  }

  /** A linearizable read of the keys from `start` to before `end`, or only of `start` if `end` is empty. */
  async range(
    start: string,
    end: string,
    { limit = 0, values = false, reverse = false },
  ): Promise<{ key: Buffer; value: Buffer | undefined }[]> {
    const request = encode({
      [RANGE_REQUEST.key]: start,
      // etcd takes an empty end that is present for the end of all keys.
      ...(end !== "" && { [RANGE_REQUEST.end]: end }),
      [RANGE_REQUEST.limit]: limit,
      [RANGE_REQUEST.sortOrder]: reverse ? DESCENDING : 0,
      [RANGE_REQUEST.keysOnly]: values ? 0 : 1,
    });
    const response = await responseOf((done) => this.#channel.call(RANGE, request, done));
    return repeatedIn(response, RANGE_KVS).map((found) => ({
      key: bytesIn(found, KEY_VALUE.key)!,
      value: values ? bytesIn(found, KEY_VALUE.value) : undefined,
    }));
  }

  /** Writes up to 128 keys in one transaction, and deletes those without a value. */
  async putAll(
    entries: readonly (readonly [key: string, value: Buffer | string | undefined])[],
  ): Promise<void> {
    const puts = entries.map(([key, value]) => {
      const operation =
        value === undefined
          ? { [OPERATION.delete]: encode({ 1: key }) }
          : { [OPERATION.put]: encode({ 1: key, 2: value }) };
      return encode({ [TXN_REQUEST.success]: encode(operation) });
    });
    await responseOf((done) => this.#channel.call(TXN, Buffer.concat(puts), done));
  }

  /**
   * Returns the store's revision when the watch is established. A watch that ends before `close` ends the process with an error.
   *
   * @param onKey gets the key of each event; without it, the events are received but not decoded
   * @param startRevision of the first event; 0 for new changes only
   */
  watch(
    prefix: string,
    onKey?: (key: string, revision: number) => void,
    startRevision = 0,
  ): Promise<number> {
    const range = prefix === "" ? { 1: "\0", 2: "\0" } : { 1: prefix, 2: `${prefix}~` };
    const fail = (why: string): never => {
      throw new Error(`Cannot watch "${prefix}" in etcd: ${why}`);
    };
    return new Promise((established) => {
      const onResponse = (response: Buffer): void => {
        if (numberIn(response, WATCH_RESPONSE.canceled) === 1) fail("canceled");
        if (numberIn(response, WATCH_RESPONSE.created) === 1) established(revisionOf(response));
        if (onKey === undefined) return;
        for (const event of repeatedIn(response, WATCH_RESPONSE.events))
          onKey(
            bytesIn(event, EVENT_KV, KEY_VALUE.key)?.toString() ?? fail("an event has no key"),
            numberIn(bytesIn(event, EVENT_KV), KEY_VALUE.modRevision),
          );
      };
      const create = encode({ ...range, [WATCH_START_REVISION]: startRevision });
      this.#channel.stream(WATCH, encode({ 1: create }), onResponse, (problem) =>
        fail(problem ?? "the stream has ended"),
      );
    });
  }

  close(): void {
    this.#channel.close();
  }

  #call(method: Buffer, request: Buffer, done: Done, check: (response: Buffer) => Buffer | string) {
    this.#channel.call(method, request, (result) =>
      done(typeof result === "string" ? result : check(result)),
    );
  }
}

export async function etcdClient(target: Endpoint): Promise<EtcdClient> {
  return new EtcdClient(await Channel.open(target));
}

/** Makes the cluster refuse calls without a token, and returns one. */
export async function requireToken(target: Endpoint): Promise<string> {
  const channel = await Channel.open(target);
  const call = (name: string, fields: Record<number, string>): Promise<Buffer> =>
    responseOf((done) =>
      channel.call(methodOf(`/etcdserverpb.Auth/${name}`), encode(fields), done),
    );
  const user = { 1: "root", 2: crypto.randomUUID() };
  await call("UserAdd", user);
  await call("RoleAdd", { 1: "root" });
  await call("UserGrantRole", { 1: "root", 2: "root" });
  await call("AuthEnable", {});
  const token = bytesIn(await call("Authenticate", user), AUTHENTICATE_TOKEN)!.toString();
  const anonymous = await new Promise((done) => channel.call(RANGE, encode({ 1: "key" }), done));
  channel.close();
  if (typeof anonymous !== "string") throw new Error("etcd still serves calls without a token");
  return token;
}

/** A caller whose writes succeed only for new keys. */
export async function etcdCreator(target: Endpoint): Promise<Caller> {
  const client = await etcdClient(target);
  return {
    read: (key, done) => client.read(key, done),
    write: (key, value, done) => client.create(key, value, done),
    close: () => client.close(),
  };
}

/** The revision of a key that does not exist is 0. */
function putIf(key: string, value: Buffer, revision: number): Record<number, Buffer> {
  return {
    [TXN_REQUEST.compare]: encode({
      [COMPARE.target]: TARGET_MOD,
      [COMPARE.key]: key,
      [COMPARE.modRevision]: revision,
    }),
    [TXN_REQUEST.success]: encode({ [OPERATION.put]: encode({ 1: key, 2: value }) }),
  };
}

function revisionOf(response: Buffer): number {
  return numberIn(bytesIn(response, HEADER.field), HEADER.revision);
}

async function responseOf(call: (done: Done) => void): Promise<Buffer> {
  const result = await new Promise<Buffer | string>(call);
  if (typeof result === "string") throw new Error(`Cannot call etcd: ${result}`);
  return result;
}
