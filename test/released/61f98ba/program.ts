/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { strictEqual } from "node:assert";
import { HutchClient } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const client = new HutchClient({ urls: [url], token: process.env["HUTCH_TOKEN"] ?? "" });
const visits = client.bucket<number>("updates");

// An update takes an idempotency key.
await visits.update("visits", (count) => (count ?? 0) + 1, { idempotencyKey: "first visit" });
const count = await visits.get("visits");
strictEqual(count, 1);

console.log(JSON.stringify({ count }));
process.exit();
