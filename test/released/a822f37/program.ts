/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { deepStrictEqual, ok } from "node:assert";
import { HutchClient } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const client = new HutchClient({ urls: [url], token: process.env["HUTCH_TOKEN"] ?? "" });
const pages = client.bucket<{ title: string }>("pages");

// The value keeps its type although the loader returns `any`.
for (const key of ["a", "b", "c"]) {
  const page = await pages.getOrSet(key, async () => JSON.parse(`{"title":"${key}"}`));
  deepStrictEqual(page.title, key);
}

// `keys` continues from the cursor of a page.
const first = await pages.list({ limit: 1 });
ok(first.cursor);
const rest: string[] = [];
for await (const key of pages.keys({ cursor: first.cursor })) rest.push(key);
deepStrictEqual(rest, ["b", "c"]);

console.log(JSON.stringify({ first }));
process.exit();
