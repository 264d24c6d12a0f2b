/**
 * Bursts of an application, bundled for Node and Bun: PROGRAM URLS CA KIND COUNT [AT-A-TIME]. It prints the rate and the
 * number of failed calls as JSON. CA is the path of an authority, or empty.
 */
import { HutchClient, bytes } from "../../src/client/index.ts";

const [urls, ca, kind, count, atATime = count] = process.argv.slice(2) as [
  string,
  string,
  string,
  string,
  string?,
];
const client = new HutchClient({ urls: urls.split(","), ca });
await client.ensure({ uploads: { valueBytesMax: "32MiB" } });
const [small, uploads] = ["burst", "uploads"].map((name) =>
  client.bucket(name, { codec: bytes() }),
);
const value = new Uint8Array(kind === "upload" ? 2_000_000 : 100).fill(120);
const CALLS: Readonly<Record<string, (index: number) => Promise<unknown>>> = {
  put: (index) => small!.put(`key-${index}`, value),
  upload: (index) => uploads!.upload(`key-${index}`, value),
  deletePrefix: (index) => small!.deletePrefix(`key-${index + 100}`).then((job) => job.done()),
};

let [next, failed] = [0, 0];
const startMs = performance.now();
const work = async (): Promise<void> => {
  while (next < Number(count))
    await CALLS[kind]!(next++).catch(
      (error: Error) => failed++ === 0 && process.stderr.write(`${error.message}\n`),
    );
};
await Promise.all(Array.from({ length: Number(atATime) }, work));
console.log(
  JSON.stringify({ rate: (1000 * Number(count)) / (performance.now() - startMs), failed }),
);
