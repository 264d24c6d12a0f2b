/**
 * Values that lie in chunks, beside nginx with WebDAV on the same disk: bun bench/large.ts [--mib 1024] [--rounds 5] [--seconds 5]
 *
 * One node, a file of random bytes, `curl` on the other side. hutch answers when the disk has the value, nginx when the kernel has it; so each upload to nginx is
 * timed twice, before and after a sync. A transfer is repeated until the round is over. Beside the uploads to hutch a client reads and writes small keys.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { temporaryDirectory } from "./support/cleanup.ts";
import { inMs, printTable, quantile, rangeText } from "./support/figures.ts";
import { medianRow, printRatios } from "./support/ratios.ts";
import { type Server, startHutch, startNginx } from "./support/servers.ts";
import { ROUND_OPTIONS, durationOf, orderIn, repeatFor } from "./support/timed-rounds.ts";

const { values } = parseArgs({
  options: { mib: { type: "string", default: "1024" }, ...ROUND_OPTIONS },
});
const MIB = Number(values.mib);
const ROUNDS = Number(values.rounds);
const SECONDS = Number(values.seconds);
const LOOK_MS = 20;
const SMALL_EVERY_MS = 10;

const file = join(temporaryDirectory("file"), "film");
await Bun.$`head -c ${MIB * 1024 * 1024} /dev/urandom > ${file}`;
const nginx = await startNginx();
const hutch = await startHutch();
await fetch(`${hutch.url}/v1/buckets/films`, { method: "PUT", body: `{"valueBytesMax":"1TiB"}` });
const filmAt = new Map([
  [hutch, `${hutch.url}/v1/kv/films/film`],
  [nginx, `${nginx.url}/film`],
]);

/** Returns the MiB that were sent. */
async function upload(server: Server): Promise<number> {
  await Bun.$`curl -sf -T ${file} ${filmAt.get(server)!}`.quiet();
  return MIB;
}

async function download(server: Server): Promise<number> {
  await Bun.$`curl -sf ${filmAt.get(server)!} -o /dev/null`;
  return MIB;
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

/** The p99 in ms of PUT and GET in turn, for as long as `work` lasts. */
async function smallKeysBeside(work: Promise<unknown>): Promise<number> {
  const times: number[] = [];
  const state = { isOver: false };
  const client = async (): Promise<void> => {
    for (let count = 0; !state.isOver; count++) {
      const startMs = performance.now();
      const init = count % 2 === 0 ? { method: "PUT", body: "x".repeat(100) } : {};
      const answer = await fetch(`${hutch.url}/v1/kv/demo/k${count >> 1}`, init);
      const text = await answer.text();
      if (!answer.ok) throw new Error(`A small key was answered with ${answer.status}: ${text}`);
      times.push(performance.now() - startMs);
      await Bun.sleep(SMALL_EVERY_MS);
    }
  };
  await Promise.all([client(), work.finally(() => (state.isOver = true))]);
  return quantile(times, 0.99);
}

/** One figure for each round. Rates are MiB a second. */
const series = (): number[] => [];
const own = { up: series(), down: series() };
const theirs = { up: series(), synced: series(), down: series() };
const memory = { up: series(), down: series() };
const smallKeys = { alone: series(), beside: series() };

async function transfersOfHutch(direction: "up" | "down"): Promise<void> {
  const transfer = direction === "up" ? upload : download;
  const work = async (): Promise<unknown> =>
    own[direction].push(await repeatFor(SECONDS, () => transfer(hutch)));
  memory[direction].push(await memoryFor(work));
}

async function uploadsToHutch(): Promise<void> {
  smallKeys.beside.push(await smallKeysBeside(transfersOfHutch("up")));
}

async function uploadsToNginx(): Promise<void> {
  let [mib, uploadMs, syncMs] = [0, 0, 0];
  do {
    uploadMs += await durationOf(() => upload(nginx));
    syncMs += await durationOf(() => Bun.$`sync`);
    mib += MIB;
  } while (uploadMs < SECONDS * 1000);
  theirs.up.push((mib * 1000) / uploadMs);
  theirs.synced.push((mib * 1000) / (uploadMs + syncMs));
}

const DOWNLOADS: readonly (() => Promise<unknown>)[] = [
  () => transfersOfHutch("down"),
  async () => theirs.down.push(await repeatFor(SECONDS, () => download(nginx))),
];

let firstMemory: number;
try {
  // The first upload also makes the node touch the memory of its memtables.
  firstMemory = await memoryFor(() => upload(hutch));
  await smallKeysBeside(Promise.all([download(hutch), Bun.$`sync`]));
  for (let round = 0; round < ROUNDS; round++) {
    for (const measure of orderIn(round, [uploadsToHutch, uploadsToNginx])) await measure();
    for (const measure of orderIn(round, DOWNLOADS)) await measure();
    smallKeys.alone.push(await smallKeysBeside(Bun.sleep(SECONDS * 1000)));
  }
} finally {
  await hutch.stop();
  await nginx.stop();
}

function rowOf(what: string, ours: readonly number[], peers: readonly number[]) {
  const pairs = ours.map((rate, round) => [rate, peers[round]!] as const);
  return medianRow(what, pairs, "nginx", 0.8);
}

printRatios(`a value of ${MIB} MiB, MiB a second, ${ROUNDS} rounds of at least ${SECONDS} s`, [
  rowOf("upload, nginx followed by a sync", own.up, theirs.synced),
  rowOf("upload, nginx without a sync", own.up, theirs.up),
  rowOf("download", own.down, theirs.down),
]);
const inMib = (mib: number): string => mib.toFixed(0);
printTable("while it is sent", [
  { what: "added MiB, the one first upload of the node", figure: inMib(firstMemory), goal: "96" },
  { what: "added MiB, later uploads", figure: rangeText(memory.up, inMib), goal: "96" },
  { what: "added MiB, downloads", figure: rangeText(memory.down, inMib), goal: "96" },
  { what: "small keys alone, p99 ms", figure: rangeText(smallKeys.alone, inMs), goal: "" },
  { what: "beside an upload, p99 ms", figure: rangeText(smallKeys.beside, inMs), goal: "2x" },
]);
