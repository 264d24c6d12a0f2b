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
const notes = client.bucket<string>("notes");
const added = [await notes.add("a", { prefix: "ann/" }), await notes.add("b", { prefix: "bob/" })];
const keys = added.map(({ key }) => key);

// A bound that is `null` counts as absent. This release also took such a prefix, which throws since 0.12.0.
const options = JSON.parse('{"start":null}');
const listed: string[] = [];
for await (const key of notes.keys(options)) listed.push(key);
deepStrictEqual(listed, keys);

console.log(JSON.stringify({ listed }));
process.exit();
