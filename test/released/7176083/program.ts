/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { deepStrictEqual } from "node:assert";
import { HutchClient } from "hutch/client";

const [url = ""] = process.argv.slice(2);
const found: Record<string, unknown> = {};
const token = process.env["HUTCH_TOKEN"] ?? "";
const client = new HutchClient({ urls: [url], token, coalesce: true });

// A touch extends the life of a key, alone or with a read.
const sessions = client.bucket<{ user: string }>("sliding");
await sessions.put("a", { user: "ada" }, { ttl: "1m" });
deepStrictEqual(await sessions.touch("a", { ttl: "1h" }), true);
deepStrictEqual(await sessions.touch("absent", { ttl: "1h" }), false);
deepStrictEqual(await sessions.get("a", { touch: "2h" }), { user: "ada" });
found["touched"] = await sessions.getEntry("a");

// Simultaneous calls compute a value once.
const pages = client.bucket<string>("computed");
const errors: unknown[] = [];
let loads = 0;
const options = { ttl: "5m", onError: (error: unknown) => void errors.push(error) } as const;
const load = (): Promise<string> => pages.getOrSet("about", () => `page ${++loads}`, options);
deepStrictEqual(await Promise.all([load(), load()]), ["page 1", "page 1"]);
deepStrictEqual([await load(), errors], ["page 1", []]);

// A watch passes its markers on.
const markers: string[] = [];
const onMarker = (marker: string): void => void markers.push(marker);
const onReady = (marker: string): void => void pages.put("marker", marker);
for await (const { key } of pages.watch({ prefix: "marker", onReady, onMarker })) {
  found["changed"] = key;
  break;
}

console.log(JSON.stringify(found));
process.exit();
