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
const messages = client.bucket<string>("messages:grouped");

// New keys lie in their group, and sort by time.
for (const text of ["first", "second", "third"]) await messages.add(text, { prefix: "room/" });
const newest: unknown[] = [];
for await (const key of messages.keys({ prefix: "room/", isReverse: true, take: 2 }))
  newest.push(await messages.get(key));
deepStrictEqual(newest, ["third", "second"]);

console.log(JSON.stringify({ page: await messages.list({ prefix: "room/" }) }));
process.exit();
