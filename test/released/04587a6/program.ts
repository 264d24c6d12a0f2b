/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { deepStrictEqual } from "node:assert";
import { HutchClient } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const token = process.env["HUTCH_TOKEN"] ?? "";
const client = new HutchClient({ urls: [url], token });
const profiles = client.bucket<object>("profiles");

// A list keeps its order and its repeats, and a field may have any name but `__proto__`.
deepStrictEqual(await profiles.patch("draws", { replace: [52, 13, 52] }), [52, 13, 52]);
await profiles.patch("car", { replace: { constructor: "Lotus" } }, { ttl: 600 });

console.log(JSON.stringify({ stored: await profiles.get("car") }));
process.exit();
