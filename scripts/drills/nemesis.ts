/**
 * Five real nodes under load while everything around them fails (`bun run nemesis`), judged by the checkers of the simulator.
 *
 *   --minutes 10        --seed N             drawn and printed where it is left out
 *   --on namespaces     or loopback; what the machine can do where it is left out
 *   --kinds kill,stop   only these kinds of faults     --pace 0.5   pauses between faults are half as long
 *   --operations 400    in a second, of all clients together
 *   --args="--fsync os" for every node, behind what it gets anyway
 *   --endurance         the run for a release: 120 minutes at 30 operations, with TLS, Redis clients, documents and a
 *                       watch for leaks. It builds the default executable, unless `TESTED_PROGRAM` names a program
 *   --out DIR           where plan, evidence and logs are kept
 *   --check             only says what this machine can and cannot do
 *   --judge DIR         judges the evidence that was kept there once more, with the checkers of today
 *
 * Three processes, so that it cleans up whatever happens:
 *
 *   this one   looks what the machine can do, makes namespaces, waits for the run
 *   run        has the relay, the clients and the checkers, inside the router's namespace, and the nodes as its children
 *   janitor    sleeps until this one has ended, in whatever way, and then removes all that the run has left
 *
 * What even the janitor could not remove the next start does. Exits with 1 on a violation.
 */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { storyOf } from "../../src/simulator/run-parts.ts";
import {
  type Abilities,
  type Place,
  abilitiesOfThisMachine,
  describeAbilities,
  whyWithout,
} from "../../test/harness/nemesis/abilities.ts";
import { writeCredentials } from "../../test/harness/nemesis/endurance/credentials.ts";
import { loadEvidence } from "../../test/harness/nemesis/history-file.ts";
import { withJanitor } from "../../test/harness/nemesis/janitor.ts";
import { judge } from "../../test/harness/nemesis/judge.ts";
import { entering, hubOf, makeNamespaces } from "../../test/harness/nemesis/namespaces.ts";
import {
  type FaultKind,
  FAULT_KINDS,
  NODES,
  describeFault,
  drawEndurancePlan,
  drawPlan,
} from "../../test/harness/nemesis/plan.ts";
import { reportOf } from "../../test/harness/nemesis/report.ts";
import { type RunOptions, runNemesis } from "../../test/harness/nemesis/run.ts";
import { makeDirectory, runNameOf, sweep } from "../../test/harness/nemesis/scratch.ts";
import { buildExecutable } from "../builds/build-executable.ts";

const MINUTE_MS = 60_000;
const SEED_MAX = 1_000_000;
const OPTIONS_FILE = "options.json";
const USUAL = { minutes: "10", operations: "400", draw: drawPlan };
const ENDURANCE = { minutes: "120", operations: "30", draw: drawEndurancePlan };
/** Of a run that was told to end from outside. */
const INTERRUPTED = 130;

const { values } = parseArgs({
  options: {
    minutes: { type: "string" },
    endurance: { type: "boolean", default: false },
    seed: { type: "string" },
    on: { type: "string" },
    kinds: { type: "string" },
    pace: { type: "string", default: "1" },
    operations: { type: "string" },
    out: { type: "string" },
    args: { type: "string", default: "" },
    check: { type: "boolean", default: false },
    judge: { type: "string" },
    // Of the process that has the run.
    inside: { type: "string" },
  },
});

function placeOf({ namespaces }: Abilities): Place {
  const { on } = values;
  if (on === undefined) return namespaces === undefined ? "namespaces" : "loopback";
  if (on !== "loopback" && on !== "namespaces")
    throw new Error(`--on ${on}: want loopback or namespaces`);
  if (on === "namespaces" && namespaces !== undefined)
    throw new Error(`--on namespaces: this machine cannot: ${namespaces}`);
  return on;
}

function kindsOf(abilities: Abilities, place: Place): readonly FaultKind[] {
  if (values.endurance && values.kinds !== undefined)
    throw new Error("--kinds: an endurance run has its own kinds of faults");
  const wanted = values.kinds?.split(",") ?? FAULT_KINDS;
  const unknown = wanted.find((kind) => !FAULT_KINDS.some((known) => known === kind));
  if (unknown !== undefined) throw new Error(`--kinds ${unknown}: want ${FAULT_KINDS.join()}`);
  return FAULT_KINDS.filter(
    (kind) => wanted.includes(kind) && whyWithout(kind, abilities, place) === undefined,
  );
}

async function supervise(): Promise<number> {
  const dead = await sweep();
  if (dead.length > 0) console.log(`removed what was left of ${dead.join(", ")}`);
  const abilities = await abilitiesOfThisMachine();
  const place = placeOf(abilities);
  console.log(["this machine:", ...describeAbilities(abilities, place)].join("\n"));
  if (values.check) return 0;
  const run = runNameOf(process.pid);
  return withJanitor(run, () => superviseRun(run, place, abilities));
}

async function superviseRun(run: string, place: Place, abilities: Abilities): Promise<number> {
  const directory = makeDirectory(run);
  const seed = values.seed ?? String(Math.floor(Math.random() * SEED_MAX));
  const { minutes, operations, draw } = { ...(values.endurance ? ENDURANCE : USUAL), ...values };
  const durationMs = Number(minutes) * MINUTE_MS;
  const pace = Number(values.pace);
  const plan = draw(seed, { durationMs, pace, kinds: kindsOf(abilities, place) });
  const out = values.out ?? join(".hutch", "nemesis", `seed-${seed}`);
  const operationsPerSecond = Number(operations);
  const args = values.args.split(" ").filter((word) => word !== "");
  const options: RunOptions = {
    run,
    directory,
    place,
    abilities,
    plan,
    isEndurance: values.endurance,
    operationsPerSecond,
    out,
    args,
  };
  mkdirSync(out, { recursive: true });
  writeFileSync(join(directory, OPTIONS_FILE), JSON.stringify(options));
  console.log([`seed ${seed}, ${minutes} minutes:`, ...plan.faults.map(describeFault)].join("\n"));
  if (place === "namespaces") await makeNamespaces(run, NODES);
  const own = [process.execPath, "--no-orphans", import.meta.path, "--inside", directory];
  const command = place === "namespaces" ? entering(hubOf(run), own) : own;
  const added = values.endurance ? await prepareEndurance(directory) : {};
  // Whatever makes files for a while makes them where the janitor looks.
  const env = { ...process.env, ...added, BUN_BE_BUN: "1", TMPDIR: directory };
  const child = Bun.spawn([...command], { env, stdio: ["ignore", "inherit", "inherit"] });
  const interrupt = (): void => child.kill("SIGKILL");
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  const exitCode = await child.exited;
  console.log(`seed ${seed}; plan, evidence and logs are in ${out}`);
  return child.signalCode === null ? exitCode : INTERRUPTED;
}

/** Returns the variables for the process that has the run. */
async function prepareEndurance(directory: string): Promise<Record<string, string>> {
  const given = process.env["TESTED_PROGRAM"];
  const outfile = given || join(directory, "hutch");
  if (!given) await buildExecutable({ outfile });
  console.log(`the nodes run ${given || "the default executable of this checkout"}`);
  return { TESTED_PROGRAM: outfile, NODE_EXTRA_CA_CERTS: writeCredentials(directory) };
}

async function inside(directory: string): Promise<number> {
  const options = JSON.parse(readFileSync(join(directory, OPTIONS_FILE), "utf8")) as RunOptions;
  const result = await runNemesis(options, (line) => console.log(line));
  console.log(reportOf(result));
  // A long run is too costly to repeat for a look at the nodes' files.
  if (options.isEndurance)
    for (const machine of result.machines)
      cpSync(machine.options.dataDir, join(options.out, machine.name), { recursive: true });
  return judgeKept(options.out);
}

async function judgeKept(directory: string): Promise<number> {
  const evidence = await loadEvidence(directory);
  const { history, explained } = evidence;
  console.log(
    `REST, ordinary buckets: ${history.operations.length} operations on ${explained.length} keys`,
  );
  const { violations, figures } = judge(evidence);
  console.log(figures.join("\n"));
  console.log(violations.length === 0 ? "no violations" : storyOf(violations, history, ""));
  return violations.length === 0 ? 0 : 1;
}

if (values.judge !== undefined) process.exitCode = await judgeKept(values.judge);
else if (values.inside !== undefined) process.exit(await inside(values.inside));
else process.exitCode = await supervise();
