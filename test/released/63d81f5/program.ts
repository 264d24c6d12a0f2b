/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { deepStrictEqual } from "node:assert";
import { HutchClient, type LeaseOptions, ValueError, bytes, text } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const found: Record<string, unknown> = {};
const client = new HutchClient({ urls: [url], token: process.env["HUTCH_TOKEN"] ?? "" });

// The writes of one key take effect in the order of their calls, also after a read.
const notes = client.bucket("notes", { codec: text() });
await notes.put("a", "0");
await notes.get("a");
found["ordered"] = await Promise.all(["1", "2", "3"].map((value) => notes.put("a", value)));
deepStrictEqual(await notes.get("a"), "3");

// A call takes its arguments when it is made, and `bytes()` refuses a plain array.
const files = client.bucket("files", { codec: bytes() });
const buffer = Uint8Array.of(1, 2);
const writing = files.put("a", buffer);
buffer.fill(0);
await writing;
deepStrictEqual(await files.get("a"), Uint8Array.of(1, 2));
const refusal = await files.put("b", [1] as never).catch((thrown: unknown) => thrown);
deepStrictEqual(refusal instanceof ValueError, true);

// A lease that waits for its holder, and ends with its scope.
const locks = client.bucket("strong");
const options: LeaseOptions = { ttl: "30s", wait: "20s" };
async function hold(): Promise<number | undefined> {
  await using lease = await locks.lease("report", options);
  return lease?.fencingToken;
}
[found["first"], found["second"]] = await Promise.all([hold(), hold()]);

console.log(JSON.stringify(found));
process.exit();
