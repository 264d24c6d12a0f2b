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
const client = new HutchClient({ urls: [url], token });
const profiles = client.bucket<object>("profiles");

// A whole value becomes a CRDT, and only a write that says so makes it plain again.
await profiles.patch("ann", { replace: { name: "Ann", visits: 1 } });
await profiles.patch("ann", { increment: { visits: 1 } });
const listed = await Array.fromAsync(profiles.entries());
const marks = listed.map(({ isCrdt }) => isCrdt);
const isRefused = await profiles.put("ann", {}).then(
  () => false,
  () => true,
);
strictEqual(isRefused, true);
await profiles.put("ann", { name: "Ann" }, { replaceCrdt: true, ttl: "never" });

const siblingCount = await profiles.siblingCount("ann");
console.log(JSON.stringify({ marks, siblingCount, stored: await profiles.get("ann") }));
process.exit();
