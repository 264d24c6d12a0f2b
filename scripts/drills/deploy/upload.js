/** Uploads its input, which can be read only once, so no retry hides a cut. Prints the SHA-256 of the stored value. */
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import { HutchClient } from "hutch/client";

const urls = (process.env.HUTCH_URL ?? "").split(",");
const media = new HutchClient({ urls, token: process.env.HUTCH_TOKEN }).bucket("media");
await media.upload("video", Readable.toWeb(process.stdin));
const hash = createHash("sha256");
for await (const chunk of (await media.download("video")).stream) hash.update(chunk);
console.log(hash.digest("hex"));
