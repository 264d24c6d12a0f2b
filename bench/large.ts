/**
 * Values that lie in chunks, beside nginx with WebDAV on the same disk: bun bench/large.ts [--mib 1024] [--rounds 5]
 *
 * One node, a file of random bytes, `curl` on the other side. hutch answers when the disk has the value, nginx when the kernel has it; so the file is also put with a
 * sync behind it. Beside the last upload a client reads and writes small keys.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { inMs, printTable } from "./support/figures.ts";
import { type RatePair, medianRow, printRatios } from "./support/ratios.ts";
import { type Server, startHutch, startNginx } from "./support/servers.ts";

if (Bun.which("nginx") === null) {
  console.log("nginx is not installed: there is nothing to measure beside");
  process.exit(0);
}

const { values } = parseArgs({
  options: { mib: { type: "string", default: "1024" }, rounds: { type: "string", default: "5" } },
});
const MIB = Number(values.mib);
const ROUNDS = Number(values.rounds);
const LOOK_MS = 20;
const SMALL_MS = 5000;
const SMALL_EVERY_MS = 10;

const folder = mkdtempSync(join(tmpdir(), "hutch-bench-file-"));
const file = join(folder, "film");
await Bun.$`head -c ${MIB * 1024 * 1024} /dev/urandom > ${file}`;
const hutch = await startHutch();
const nginx = await startNginx();
await fetch(`${hutch.url}/v1/buckets/films`, { method: "PUT", body: `{"valueBytesMax":"1TiB"}` });
const filmAt = new Map([
  [hutch, `${hutch.url}/v1/kv/films/film`],
  [nginx, `${nginx.url}/film`],
]);

/** MiB a second. */
async function rateOf(server: Server, direction: "up" | "up, synced" | "down"): Promise<number> {
  const url = filmAt.get(server)!;
  const startMs = performance.now();
  if (direction === "down") await Bun.$`curl -sf ${url} -o /dev/null`;
  else await Bun.$`curl -sf -T ${file} ${url}`.quiet();
  if (direction === "up, synced" && server === nginx) await Bun.$`sync`;
  return MIB / ((performance.now() - startMs) / 1000);
}

/** Of the process without mapped files, MiB: the most that is seen while `work` goes on, above what it was. */
async function memoryFor(work: () => Promise<unknown>): Promise<number> {
  const now = async (): Promise<number> => {
    const status = await Bun.file(`/proc/${hutch.pid}/status`).text();
    return Number(/RssAnon:\s+(\d+)/.exec(status)![1]) / 1024;
  };
  const before = await now();
  let most = before;
  const timer = setInterval(() => void now().then((mib) => (most = Math.max(most, mib))), LOOK_MS);
  await work();
  clearInterval(timer);
  return most - before;
}

/** Of GET and PUT in turn, ms. */
async function smallKeys(): Promise<number> {
  const times: number[] = [];
  const endMs = performance.now() + SMALL_MS;
  for (let count = 0; performance.now() < endMs; count++) {
    const startMs = performance.now();
    const init = count % 2 === 0 ? { method: "PUT", body: "x".repeat(100) } : {};
    const answer = await fetch(`${hutch.url}/v1/kv/demo/k${count >> 1}`, init);
    await answer.arrayBuffer();
    times.push(performance.now() - startMs);
    await Bun.sleep(SMALL_EVERY_MS);
  }
  return times.sort((a, b) => a - b)[Math.floor(times.length * 0.99)]!;
}

// The first upload also makes the node touch the memory of its memtables.
const firstMemory = await memoryFor(() => rateOf(hutch, "up"));
const DIRECTIONS = ["up", "up, synced", "down"] as const;
const pairs = new Map(DIRECTIONS.map((direction) => [direction, [] as RatePair[]]));
const memory: number[] = [];
for (let round = 0; round < ROUNDS; round++)
  for (const direction of DIRECTIONS) {
    const pair = { own: 0, theirs: 0 };
    const own = async (): Promise<void> => {
      memory.push(await memoryFor(async () => (pair.own = await rateOf(hutch, direction))));
    };
    if (round % 2 === 0) await own();
    pair.theirs = await rateOf(nginx, direction);
    if (round % 2 === 1) await own();
    pairs.get(direction)!.push([pair.own, pair.theirs]);
  }

const alone = await smallKeys();
const uploading = rateOf(hutch, "up");
const beside = await smallKeys();
await uploading;
await hutch.stop();
await nginx.stop();
rmSync(folder, { recursive: true });

printRatios(
  `a value of ${MIB} MiB, MiB a second`,
  DIRECTIONS.map((direction) => medianRow(direction, pairs.get(direction)!, "nginx", 0.8)),
);
printTable("while it is sent", [
  { what: "added memory, new node (MiB)", figure: firstMemory.toFixed(0), goal: "96" },
  { what: "added memory, later (MiB)", figure: Math.max(...memory).toFixed(0), goal: "96" },
  { what: "small keys, p99 ms", figure: `${inMs(beside)}, alone ${inMs(alone)}`, goal: "2x" },
]);
