/** The client as others get it: one file of plain JavaScript. */
// Needs real time.
import { expect, test } from "bun:test";
import { createContext, runInContext } from "node:vm";
import type { HutchClient } from "../../src/client/index.ts";
import { importsOf, readSource } from "../support/source-text.ts";

const ENTRY = new URL("../../src/client/index.ts", import.meta.url).pathname;
const GZIP_BYTES_MAX = 42 * 1024;

async function built(minify: boolean): Promise<string> {
  const { outputs } = await Bun.build({ entrypoints: [ENTRY], target: "browser", minify });
  expect(outputs).toHaveLength(1);
  return outputs[0]!.text();
}

test(`is smaller than ${GZIP_BYTES_MAX} bytes compressed`, async () => {
  const bytes = Bun.gzipSync(new TextEncoder().encode(await built(true)), { level: 9 }).length;
  expect(bytes).toBeLessThan(GZIP_BYTES_MAX);
  expect(bytes).toBeGreaterThan(GZIP_BYTES_MAX / 4);
});

test("imports nothing and names no runtime", async () => {
  const code = await built(false);
  expect(importsOf(readSource("client.ts", code))).toEqual([]);
  // Node's modules are looked up at run time, where bundlers do not see them.
  const names =
    /\b(Bun|process|require|Buffer|Deno|__dirname)\b\s*[.(]|(?<![bB]uiltin(?:Module)?\()"node:|"bun:/g;
  // Younger than Node 20.0.
  const young =
    /\.bytes\(\)|withResolvers|toBase64\(|\.fromBase64\(|fromAsync|URL\.parse|Promise\.try/g;
  expect([...code.matchAll(names), ...code.matchAll(young)].map(([found]) => found)).toEqual([]);
});

/** Jest runs tests so: `TypeError` is not the one that `fetch` and `URL` throw. */
test("works where the classes of the web are from outside", async () => {
  const bundle = (await built(false)).replace(/export \{[^}]*\};?\s*$/, "HutchClient;");
  const own: readonly string[] = runInContext(
    "Object.getOwnPropertyNames(globalThis)",
    createContext(),
  );
  const web = Object.getOwnPropertyNames(globalThis).filter((name) => !own.includes(name));
  const outside = Object.fromEntries(web.map((name) => [name, Reflect.get(globalThis, name)]));
  const OutsideClient = runInContext(bundle, createContext(outside)) as typeof HutchClient;
  const headers = { "X-Node": "n1", "Content-Range": "bytes 0-1/2", ETag: '"1"' };
  const broken = new ReadableStream({ pull: (controller) => controller.error(new TypeError()) });
  const answers = [
    new Response('{"code":"key-not-found"}', { status: 404, headers }),
    new Response(broken, { status: 206, headers }),
    new Response("hi", { status: 206, headers }),
  ];
  const client = new OutsideClient({ urls: ["http://n1"], fetch: async () => answers.shift()! });
  const bucket = client.bucket("demo");
  expect(await bucket.get("absent")).toBeUndefined();
  const download = await bucket.download("k");
  expect(await new Response(download?.stream).text()).toBe("hi");
});
