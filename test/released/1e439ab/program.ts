/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { ok, strictEqual } from "node:assert";
import { HutchClient, RequestError } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const options = { urls: [url], token: process.env["HUTCH_TOKEN"] ?? "" };
const notes = new HutchClient(options).bucket<string>("repeats");

// The error of an uncertain write has the key with which to repeat it.
const broken = (): Promise<Response> => Promise.reject(new Error("the connection broke"));
const cutOff = new HutchClient({ ...options, fetch: broken, retries: 0 }).bucket<string>("repeats");
const error: unknown = await cutOff.add("once").catch((thrown: unknown) => thrown);
ok(error instanceof RequestError);
strictEqual(error.retry, "safe-with-idempotency-key");
const idempotencyKey: string = error.idempotencyKey;
const first = await notes.add("once", { idempotencyKey });
const second = await notes.add("once", { idempotencyKey });
strictEqual(second.key, first.key);

// `add` returns its key, also if the idempotency key has an empty segment.
const added = await notes.add("slashes", { idempotencyKey: "a//b/" });
strictEqual(await notes.get(added.key), "slashes");

console.log(JSON.stringify({ idempotencyKey, key: added.key }));
process.exit();
