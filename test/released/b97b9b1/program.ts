/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { deepStrictEqual } from "node:assert";
import { HutchClient } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const client = new HutchClient({ urls: [url], token: process.env["HUTCH_TOKEN"] ?? "" });
const pages = client.bucket<string>("slashes");

// Keys that differ only in an empty segment stay apart.
const keys = ["/a", "a", "a/", "https://a", "https:/a"];
for (const key of keys) await pages.put(key, key);
const listed: string[] = [];
for await (const key of pages.keys()) listed.push(key);
deepStrictEqual(listed, keys);

console.log(JSON.stringify({ listed }));
process.exit();
