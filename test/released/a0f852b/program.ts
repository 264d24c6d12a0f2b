/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { strictEqual } from "node:assert";
import { HutchClient } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const token = process.env["HUTCH_TOKEN"] ?? "";
const client = new HutchClient({ urls: [url], token, coalesce: true });
const roles = client.bucket<object>("roles");

// A nested `Set` is refused, and its array is stored.
const refusal = await roles.put("ann", { roles: new Set(["admin"]) }).catch(({ name }) => name);
strictEqual(refusal, "ValueError");
await roles.put("ann", { roles: ["admin"] });

console.log(JSON.stringify({ stored: await roles.get("ann") }));
process.exit();
