/**
 * A program that uses what this release has added; those of the earlier releases cover the rest. It has to pass the
 * type checker, to run, and to print what it printed with the release (`make.ts` keeps the shape of that).
 *
 *   bun program.ts URL DIRECTORY       HUTCH_TOKEN has a token, and HUTCH_CA names the authority
 */
import { readFileSync } from "node:fs";
import { HutchClient, type HutchClientOptions, type ReadOptions, text } from "hutch/client";
import { type DevNode, type DevOptions, start } from "hutch/dev";
import { hutchDriver } from "hutch/unstorage";
import { KvNamespace } from "hutch/workers";

const [url = "", directory = ""] = process.argv.slice(2);
const found: Record<string, unknown> = {};

// A private authority, and a burst.
const authority = readFileSync(process.env["HUTCH_CA"] ?? "");
const options: HutchClientOptions = {
  urls: [url],
  token: process.env["HUTCH_TOKEN"] ?? "",
  ca: authority.toString(),
  concurrency: 2,
};
const client = new HutchClient(options);
const notes = client.bucket("notes", { codec: text(), maxStalenessMs: 1000 });
found["burst"] = await Promise.all(["a", "b", "c", "d", "e"].map((key) => notes.put(key, key)));
found["unstorage"] = await hutchDriver({ ...options, ca: authority, bucket: "notes" }).getItem("a");

// Bounded staleness.
const bounded: ReadOptions<string> = { maxStalenessMs: 500 };
found["get"] = await notes.get("a");
found["getEntry"] = await notes.getEntry("a", bounded);
const kv = new KvNamespace(client, "notes", { cacheTtl: true });
found["workers"] = await kv.get("a", { cacheTtl: 60 });

// A patch of a field outside of the bucket's type.
const visitors = client.bucket<{ visits: number }>("visitors");
found["patch"] = await visitors.patch("ann", { increment: { visits: 1 }, delete: ["legacy"] });

// A node for development with a Redis port.
const developing: DevOptions = { dataDir: `${directory}-dev`, port: 0, redisPort: 0 };
const dev: DevNode = await start(developing);
found["redisUrl"] = dev.redisUrl;
found["dev"] = await new HutchClient({ urls: [dev.url] }).bucket("drafts").put("1", "hello");
await dev.stop();

console.log(JSON.stringify(found));
process.exit();
