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
const pages = client.bucket<string>("computed");

// A computation may find nothing, which is not stored.
const find = async (): Promise<string | undefined> => undefined;
const missing: string | undefined = await pages.getOrSet("missing", find);
deepStrictEqual([missing, await pages.has("missing")], [undefined, false]);

// A computed value replaces no write.
const raced: string = await pages.getOrSet("raced", async () => {
  await pages.put("raced", "written");
  return "computed";
});
deepStrictEqual(raced, "written");

// The callback of a watch may take no marker.
await new Promise<void>((onReady) => void pages.watch({ onReady }).next());

console.log(JSON.stringify({ raced: await pages.getEntry("raced") }));
process.exit();
