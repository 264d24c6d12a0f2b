/** The built client on Node and Bun, against a real node on its port and on its socket. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../support/pages.ts";
import { NodeProcess } from "./node-process.ts";

/** It ends by itself, so no idle connection keeps it alive. */
const APPLICATION = `
import { HutchClient, RequestError, bytes } from "hutch/client";
const [url, name] = process.argv.slice(2);
const client = new HutchClient({ urls: [url] });
await client.ensure({ [name]: { valueBytesMax: "32MiB" } });
const bucket = client.bucket(name);
const times = (count, call) => Promise.all(Array.from({ length: count }, (_, i) => call(i)));
await times(3000, (i) => bucket.put("small/" + i, i));
const values = await times(3000, (i) => bucket.get("small/" + i));
await times(20, (i) => bucket.upload("large/" + i, new Uint8Array(2_000_000)));
await bucket.put("zipped", "text", { contentEncoding: "gzip", metadata: { by: "Zoë" } });
const { value, metadata } = await bucket.getEntry("zipped", { maxStalenessMs: 1000 });
const large = await client.bucket(name, { codec: bytes() }).get("large/0");
const jobs = await times(10, (i) => bucket.deletePrefix("small/29" + i).then((job) => job.done()));
const refusal = await bucket.put("k", 1, { ttl: "soon" }).catch((error) => error);
console.log(JSON.stringify({
  isDirect: Object.getPrototypeOf(HutchClient) !== Function.prototype,
  allRead: values.every((each, i) => each === i),
  zipped: [value, metadata.by],
  large: large.length,
  deleted: jobs.reduce((sum, { deleted }) => sum + deleted, 0),
  refusal: refusal instanceof RequestError && refusal.code,
}));
`;

const directory = mkdtempSync(join(tmpdir(), "hutch-bursts-"));
const socket = join(directory, "node.sock");
let node: NodeProcess;

beforeAll(async () => {
  node = await NodeProcess.start(join(directory, "node"), { args: ["--socket", socket] });
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(ROOT, join(directory, "node_modules", "hutch"));
  writeFileSync(join(directory, "app.mjs"), APPLICATION);
}, 60_000);
afterAll(async () => {
  await node.end("SIGKILL");
  rmSync(directory, { recursive: true, force: true });
});

test.each([
  ["node", "port"],
  ["node", "socket"],
  ["bun", "port"],
  ["bun", "socket"],
])(
  "on %s, bursts through the %s succeed",
  async (runtime, way) => {
    const program = runtime === "bun" ? process.execPath : "node";
    const url = way === "port" ? node.url : `unix:${socket}`;
    const env = { ...process.env, BUN_BE_BUN: "1" };
    const child = Bun.spawn([program, "app.mjs", url, `${runtime}-${way}`], {
      cwd: directory,
      env,
      stderr: "pipe",
    });
    const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
    expect([await child.exited, stderr]).toEqual([0, ""]);
    expect(JSON.parse(stdout)).toEqual({
      isDirect: true,
      allRead: true,
      zipped: ["text", "Zoë"],
      large: 2_000_000,
      deleted: 110,
      refusal: "bad-ttl",
    });
  },
  120_000,
);
