/**
 * The time and the memory of `hutch snapshot save` and `restore`:
 * bun bench/backup.ts [--keys 100000,1000000] [--rounds 3] [--places directory,s3]
 *
 * A lone node holds keys with 1,000 random characters each. Every round saves them to each place and restores them
 * into a new node. The time includes the start of the command, and the memory is its peak resident set size.
 */
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HAS_S3_SERVER, S3Server } from "../test/support/s3-server.ts";
import { temporaryDirectory } from "./support/cleanup.ts";
import { medianBy, printTable } from "./support/figures.ts";
import { freePort, type Server, startHutch } from "./support/servers.ts";

const MAIN = join(import.meta.dir, "..", "src", "cli", "main.ts");
/** Their base64 form has 1,000 characters. */
const RANDOM_BYTES = 750;
const LINES_PER_REQUEST = 1000;
const RSS_MB_GOAL = 200;
/** Ten times the keys may take twelve times as long. */
const GROWTH_GOAL = 1.2;

const { values } = parseArgs({
  options: {
    keys: { type: "string", default: "100000,1000000" },
    rounds: { type: "string", default: "3" },
    places: { type: "string", default: HAS_S3_SERVER ? "directory,s3" : "directory" },
  },
});
const KEY_COUNTS = values.keys.split(",").map(Number);
const ROUNDS = Number(values.rounds);
const PLACES = values.places.split(",");
const KNOWN_PLACES = HAS_S3_SERVER ? ["directory", "s3"] : ["directory"];
if (
  ![...KEY_COUNTS, ROUNDS].every((count) => Number.isInteger(count) && count > 0) ||
  !PLACES.every((place) => KNOWN_PLACES.includes(place))
) {
  console.log(`--keys and --rounds take positive integers, --places ${KNOWN_PLACES.join(", ")}`);
  process.exit(64);
}

interface Run {
  readonly seconds: number;
  readonly rssMb: number;
}

const directory = temporaryDirectory("backup");
const s3 = PLACES.includes("s3") ? await S3Server.start(directory) : undefined;
/** The runs of each command and place, by the number of keys. */
const runs = new Map<string, Map<number, Run[]>>();

async function withNode(body: (node: Server) => Promise<void>): Promise<void> {
  const node = await startHutch(["--peer", `127.0.0.1:${freePort()}`, "--log-level", "error"]);
  try {
    await body(node);
  } finally {
    await node.stop();
  }
}

async function fill(node: Server, count: number): Promise<void> {
  for (let first = 0; first < count; first += LINES_PER_REQUEST) {
    const lines = Array.from({ length: Math.min(LINES_PER_REQUEST, count - first) }, (_, at) =>
      JSON.stringify({ key: `user-${first + at}`, value: randomBytes(RANDOM_BYTES).toBase64() }),
    );
    const request = { method: "POST", body: lines.join("\n") };
    const answer = await (await fetch(`${node.url}/v1/import/users`, request)).text();
    if (JSON.parse(answer).imported !== lines.length) throw new Error(`cannot fill: ${answer}`);
  }
}

/** Runs `hutch snapshot ARGS`, records its figures, and returns its standard output. */
async function measure(what: string, keys: number, node: Server, args: string[]): Promise<string> {
  const startMs = performance.now();
  const child = Bun.spawn([process.execPath, MAIN, "snapshot", ...args, "--url", node.url], {
    env: { ...process.env, ...s3?.environment, BUN_BE_BUN: "1", XDG_STATE_HOME: directory },
    stderr: "pipe",
  });
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  if ((await child.exited) !== 0) throw new Error(`${what} failed: ${stderr}`);
  const seconds = (performance.now() - startMs) / 1000;
  const rssMb = child.resourceUsage()!.maxRSS / 1e6;
  const byKeys = runs.get(what) ?? new Map<number, Run[]>();
  runs.set(what, byKeys.set(keys, [...(byKeys.get(keys) ?? []), { seconds, rssMb }]));
  console.log(`${what}, ${keys} keys: ${seconds.toFixed(2)} s, ${rssMb.toFixed(0)} MB`);
  return stdout;
}

async function saveAndRestore(source: Server, keys: number, kind: string): Promise<void> {
  const folder = join(kind === "s3" ? s3!.objects : directory, "backup");
  const place = kind === "s3" ? "s3://backups/backup" : folder;
  await measure(`save, ${kind}`, keys, source, ["save", place]);
  await withNode(async (target) => {
    const args = ["restore", place, "--yes", "--json"];
    const report = await measure(`restore, ${kind}`, keys, target, args);
    if (JSON.parse(report).counts.restored !== keys) throw new Error(`keys are missing: ${report}`);
  });
  rmSync(folder, { recursive: true });
}

const median = (figures: readonly number[]): number => medianBy(figures, (figure) => figure);

function withRange(figures: readonly number[], digits: number): string {
  const [middle, least, most] = [median(figures), Math.min(...figures), Math.max(...figures)];
  return `${middle.toFixed(digits)} (${least.toFixed(digits)} to ${most.toFixed(digits)})`;
}

function rowsOf(what: string, byKeys: ReadonlyMap<number, readonly Run[]>): object[] {
  const baseKeys = KEY_COUNTS[0]!;
  const baseSeconds = median(byKeys.get(baseKeys)!.map((run) => run.seconds));
  return [...byKeys].map(([keys, own]) => {
    const [seconds, rssMb] = [own.map((run) => run.seconds), own.map((run) => run.rssMb)];
    const ratio = median(seconds) / baseSeconds;
    const goal = (GROWTH_GOAL * keys) / baseKeys;
    const verdict = `${ratio.toFixed(1)}x, goal ${goal.toFixed(1)}x${ratio > goal ? ", missed" : ""}`;
    return {
      what,
      keys: keys.toLocaleString("en"),
      seconds: withRange(seconds, 2),
      "ratio of times": keys === baseKeys ? "" : verdict,
      "peak RSS, MB": withRange(rssMb, 0),
      goal: `${RSS_MB_GOAL} MB${Math.max(...rssMb) < RSS_MB_GOAL ? "" : ", missed"}`,
    };
  });
}

try {
  for (const keys of KEY_COUNTS)
    await withNode(async (source) => {
      await fill(source, keys);
      for (let round = 0; round < ROUNDS; round++)
        for (const kind of PLACES) await saveAndRestore(source, keys, kind);
    });
} finally {
  await s3?.stop();
}
printTable(
  `keys of 1 KB on a lone node: the median of ${ROUNDS} and the range`,
  [...runs].flatMap(([what, byKeys]) => rowsOf(what, byKeys)),
);
