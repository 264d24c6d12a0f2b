/**
 * The time and the memory of `hutch snapshot save` and `restore`:
 * bun bench/backup.ts [--keys 100000,1000000] [--rounds 5] [--seconds 5] [--places directory,s3]
 *
 * A lone node holds keys with 1,000 random characters each. Every round saves them to each place and restores them
 * into a new node. A command is repeated until its runs have taken `--seconds` together. The time of a round is the mean
 * of these runs, with the start of the command, and its memory is their highest peak resident set size.
 */
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { HAS_S3_SERVER, S3Server } from "../test/harness/s3-server.ts";
import { temporaryDirectory } from "./support/cleanup.ts";
import { median, printTable, rangeText } from "./support/figures.ts";
import { freePort } from "../test/harness/free-port.ts";
import { type Server, startHutch } from "./support/servers.ts";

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
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    places: { type: "string", default: HAS_S3_SERVER ? "directory,s3" : "directory" },
  },
});
const KEY_COUNTS = values.keys.split(",").map(Number);
const ROUNDS = Number(values.rounds);
const SECONDS = Number(values.seconds);
const PLACES = values.places.split(",");
const KNOWN_PLACES = HAS_S3_SERVER ? ["directory", "s3"] : ["directory"];
if (
  ![...KEY_COUNTS, ROUNDS, SECONDS].every((count) => Number.isInteger(count) && count > 0) ||
  !PLACES.every((place) => KNOWN_PLACES.includes(place))
) {
  console.log(
    `--keys, --rounds and --seconds take positive integers, --places ${KNOWN_PLACES.join(", ")}`,
  );
  process.exit(64);
}

interface Run {
  readonly seconds: number;
  readonly rssMb: number;
}

const directory = temporaryDirectory("backup");
const s3 = PLACES.includes("s3") ? await S3Server.start(directory) : undefined;
/** The rounds of each command and place, by the number of keys. */
const runs = new Map<string, Map<number, Run[]>>();

async function withNode<Result>(body: (node: Server) => Promise<Result>): Promise<Result> {
  const node = await startHutch(["--peer", `127.0.0.1:${freePort()}`, "--log-level", "error"]);
  try {
    return await body(node);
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

/** Runs `hutch snapshot ARGS`. */
async function snapshot(node: Server, args: readonly string[]): Promise<Run & { stdout: string }> {
  const startMs = performance.now();
  const child = Bun.spawn([process.execPath, MAIN, "snapshot", ...args, "--url", node.url], {
    env: { ...process.env, ...s3?.environment, BUN_BE_BUN: "1", XDG_STATE_HOME: directory },
    stderr: "pipe",
  });
  const [stdout, stderr] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  if ((await child.exited) !== 0) throw new Error(`snapshot ${args[0]} failed: ${stderr}`);
  const seconds = (performance.now() - startMs) / 1000;
  return { seconds, rssMb: child.resourceUsage()!.maxRSS / 1e6, stdout };
}

async function measureRound(what: string, keys: number, run: () => Promise<Run>): Promise<void> {
  let [count, totalSeconds, rssMb] = [0, 0, 0];
  for (; totalSeconds < SECONDS; count++) {
    const one = await run();
    totalSeconds += one.seconds;
    rssMb = Math.max(rssMb, one.rssMb);
  }
  const seconds = totalSeconds / count;
  const byKeys = runs.get(what) ?? new Map<number, Run[]>();
  runs.set(what, byKeys.set(keys, [...(byKeys.get(keys) ?? []), { seconds, rssMb }]));
  console.log(`${what}, ${keys} keys: ${count} x ${seconds.toFixed(2)} s, ${rssMb.toFixed(0)} MB`);
}

async function saveAndRestore(source: Server, keys: number, kind: string): Promise<void> {
  const parent = kind === "s3" ? s3!.objects : directory;
  let [name, place] = ["", ""];
  const remove = (): void => rmSync(join(parent, name), { recursive: true });
  await measureRound(`save, ${kind}`, keys, () => {
    if (name !== "") remove();
    // The S3 server caches its listings, so a name is not used twice.
    name = `backup-${crypto.randomUUID()}`;
    place = kind === "s3" ? `s3://backups/${name}` : join(parent, name);
    return snapshot(source, ["save", place]);
  });
  await measureRound(`restore, ${kind}`, keys, async () => {
    const run = await withNode((target) => snapshot(target, ["restore", place, "--yes", "--json"]));
    if (JSON.parse(run.stdout).counts.restored !== keys)
      throw new Error(`keys are missing: ${run.stdout}`);
    return run;
  });
  remove();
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
      seconds: rangeText(seconds, (figure) => figure.toFixed(2)),
      "ratio of times": keys === baseKeys ? "" : verdict,
      "peak RSS, MB": rangeText(rssMb, (figure) => figure.toFixed(0)),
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
  `keys of 1 KB on a lone node: the median of ${ROUNDS} rounds of at least ${SECONDS} s, and the range`,
  [...runs].flatMap(([what, byKeys]) => rowsOf(what, byKeys)),
);
