/** The calls of an application without a client library: one `fetch` each, with no retry and no header for one. */
import { type Store, WrongRead } from "./ledger.ts";
import type { Numbers } from "./other-calls.ts";

/** The application's token, if its nodes check one. */
export const TOKEN = process.env["BENCH_TOKEN"] || undefined;
export const CREDENTIALS: Record<string, string> = TOKEN
  ? { Authorization: `Bearer ${TOKEN}` }
  : {};

type Init = Omit<RequestInit, "headers"> & { readonly headers?: Record<string, string> };

const INCREMENT: Init = {
  method: "PATCH",
  headers: { "Content-Type": "application/json" },
  body: '{"increment":1}',
};

/** A response with a status that the call does not expect. */
export class Refusal extends Error {
  readonly code: string;

  constructor(status: number, body: string) {
    super(body);
    this.code = `HTTP ${status}`;
  }
}

/** Returns the body, or `undefined` for an absent key. */
async function send(url: string, init?: Init): Promise<string | undefined> {
  const response = await fetch(url, { ...init, headers: { ...CREDENTIALS, ...init?.headers } });
  const body = await response.text();
  if (response.status === 300) throw new WrongRead("siblings", url);
  if (response.status === 404 && init === undefined) return undefined;
  if (!response.ok) throw new Refusal(response.status, body);
  return body;
}

export function plainStore(url: string): Store {
  const urlOf = (key: string): string => `${url}/v1/kv/bench/${key}`;
  return {
    read: async (key) => [await send(urlOf(key))].filter((value) => value !== undefined),
    write: (key, body) => send(urlOf(key), { method: "PUT", body }),
  };
}

export function plainNumbers(url: string): Numbers {
  const call = async (bucket: string, key: string, init?: Init) => {
    const body = await send(`${url}/v1/kv/${bucket}/${key}`, init);
    return body ? Number(body) : undefined;
  };
  return {
    get: (bucket, key) => call(bucket, key),
    put: (bucket, key, value) => call(bucket, key, { method: "PUT", body: `${value}` }),
    increment: (bucket, key) => call(bucket, key, INCREMENT),
    async update(bucket, key) {
      const value = ((await call(bucket, key)) ?? 0) + 1;
      const headers = { "If-None-Match": "*" };
      await call(bucket, key, { method: "PUT", body: `${value}`, headers });
      return value;
    },
  };
}
