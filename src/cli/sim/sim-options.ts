/** The options of `hutch sim`: which runs to do, what happens in them, and how they are reported. */

import { HutchError, messageOf } from "../../base/errors.ts";
import { SETTING_KEYS, type SettingKey, settingName } from "../../config.ts";
import { removalOf } from "../../config/removed-settings.ts";
import { nearest } from "../../base/text/nearest.ts";
import { configOf } from "../../simulator/cluster-config.ts";
import { type DrawOptions, drawPlan } from "../../simulator/draw-plan.ts";
import {
  CHANGE_KINDS,
  FAULT_KINDS,
  FEATURE_NAMES,
  type Plan,
  readPlan,
  type PlannedBucket,
} from "../../simulator/plan.ts";
import { type Workload, workloadSchema } from "../../simulator/workload.ts";
import { CLUSTER_SETTINGS } from "../console/setting-options.ts";
import { type Options, durationIfGiven, numberIfGiven } from "../console/option-values.ts";
import { kindOption } from "./sim-words.ts";
import { BUCKET_BODY } from "../../http/admin/bucket-routes.ts";
import { checkBucket } from "../../http/exchange/key-path.ts";
import { checkDefaultConsistency } from "../../quorum/parse-consistency.ts";

/** How many runs, and for how long they begin; one of the two may be infinite. */
interface Limits {
  readonly count: number;
  readonly forMs: number;
}

export interface SimRequest {
  readonly source: Limits &
    ({ readonly plan: Plan; readonly path: string } | { readonly first: number });
  readonly draw: DrawOptions;
  /** Kinds of faults and changes that may occur. */
  readonly kinds: readonly string[];
  readonly jobs: number;
  readonly words: number;
  readonly isShrunk: boolean;
  readonly keepsGoing: boolean;
  readonly isTraced: boolean;
  readonly isJson: boolean;
  readonly directory: string;
  readonly isSaved: boolean;
}

/** The inputs that come from the machine. */
export interface SimMachine {
  readonly cores: number;
  freshSeed(): number;
  readFile(path: string): string;
}

const DIRECTORY_DEFAULT = ".hutch/sim";
const SEED_MAX = 2 ** 32;
const SEEDS_MAX = 1_000_000;
const FOR_MS_MAX = 7 * 86_400_000;
const LENGTH_MS_MAX = 3_600_000;
/** Some simulated clients wait for 100 ms only, and a write can take four round trips. */
const DISTANCE_MS_MAX = 20;
const LENGTH_MS_MIN = 1000;
const NODES_MAX = 16;
const CLIENTS_MAX = 100;
const JOBS_MAX = 64;
const WORDS_DEFAULT = 40;
const WORDS_MAX = 10_000;

/** @throws HutchError `usage` for invalid usage, `bad-config` for an invalid value */
export function readSimRequest(options: Options, machine: SimMachine): SimRequest {
  const source = sourceOf(options, machine);
  const draw = drawOf(options, machine);
  return {
    source,
    draw,
    kinds:
      "plan" in source
        ? kindsIn(source.plan)
        : [...(draw.faults ?? FAULT_KINDS), ...(draw.changes ?? CHANGE_KINDS)],
    jobs: Math.min(source.count, numberIfGiven(options, "jobs", JOBS_MAX) ?? machine.cores),
    words: numberIfGiven(options, "words", WORDS_MAX, 0) ?? WORDS_DEFAULT,
    isShrunk: options["shrink"] === true,
    keepsGoing: options["keepGoing"] === true,
    isTraced: options["trace"] === true,
    isJson: options["json"] === true,
    directory: String(options["save"] ?? DIRECTORY_DEFAULT),
    isSaved: options["save"] !== undefined,
  };
}

function sourceOf(options: Options, machine: SimMachine): SimRequest["source"] {
  const path = options["plan"];
  if (typeof path === "string")
    return { plan: readPlan(machine.readFile(path)), path, count: 1, forMs: Infinity };
  const forMs = durationIfGiven(options, "for", 1, FOR_MS_MAX);
  const count = numberIfGiven(options, "seeds", SEEDS_MAX);
  return {
    first: numberIfGiven(options, "seed", SEED_MAX, 0) ?? machine.freshSeed(),
    count: count ?? (forMs === undefined ? 1 : Infinity),
    forMs: forMs ?? Infinity,
  };
}

function kindsIn({ faults, changes }: Plan): string[] {
  return [...new Set([...faults, ...changes].map(({ kind }) => kind))];
}

function drawOf(options: Options, machine: SimMachine): DrawOptions {
  const all = {
    nodes: numberIfGiven(options, "nodes", NODES_MAX),
    racks: numberIfGiven(options, "racks", NODES_MAX),
    distanceMs: durationIfGiven(options, "distance", 1, DISTANCE_MS_MAX),
    clients: numberIfGiven(options, "clients", CLIENTS_MAX),
    durationMs: durationIfGiven(options, "length", LENGTH_MS_MIN, LENGTH_MS_MAX),
    faults: kindsOf(options, "faults", FAULT_KINDS),
    changes: kindsOf(options, "changes", CHANGE_KINDS),
    features: featuresOf(options),
    knobs: settingsOf(options["set"]),
    workload: workloadOf(options["workload"], machine),
  };
  const given = Object.entries(all).filter(([, value]) => value !== undefined);
  // Each has the type that `all` says; only the omitted options are missing.
  const draw = Object.fromEntries(given) as DrawOptions;
  checkSettings(draw);
  return draw;
}

/** Unlike with faults, `all` is more than a seed draws. */
function featuresOf(options: Options): DrawOptions["features"] {
  if (options["features"] === "all") return FEATURE_NAMES;
  const names = kindsOf(options, "features", FEATURE_NAMES);
  if (names?.length === 0)
    throw new HutchError("usage", `--features: want all, or some of ${FEATURE_NAMES.join(",")}`);
  if (names?.includes("keys") === false && (options["workload"] ?? options["clients"]))
    throw new HutchError(
      "usage",
      '--features: add "keys", which --workload and --clients describe',
    );
  return names && [...new Set(names)];
}

function kindsOf<Kind extends string>(
  options: Options,
  name: string,
  known: readonly Kind[],
): readonly Kind[] | undefined {
  const text = options[name];
  if (text === undefined || text === "all") return undefined;
  if (text === "none") return [];
  const words = String(text).split(",");
  return words.map((word) => {
    const kind = known.find((own) => kindOption(own) === kindOption(word.trim()));
    if (kind === undefined) throw unknownKind(name, word.trim(), known.map(kindOption));
    return kind;
  });
}

function unknownKind(name: string, word: string, known: readonly string[]): HutchError {
  return new HutchError(
    "usage",
    `--${name}: there is no "${word}"${guess(word, known)}: want all, none, or some of ${known.join(",")}`,
  );
}

function settingsOf(settings: unknown): Partial<Record<SettingKey, string>> | undefined {
  if (!Array.isArray(settings)) return undefined;
  const values: Partial<Record<SettingKey, string>> = {};
  for (const setting of settings as readonly string[]) {
    const [name, ...value] = setting.split("=");
    if (name === undefined || value.length === 0)
      throw new HutchError("usage", `--set: "${setting}" is not SETTING=VALUE`);
    values[settingKeyOf(name)] = value.join("=");
  }
  return values;
}

/**
 * Validates each setting and their combination as a node would, both with and without layout
 * changes.
 */
function checkSettings(draw: DrawOptions): void {
  if (draw.knobs === undefined) return;
  const kinds = draw.changes === undefined ? [[], CHANGE_KINDS] : [draw.changes];
  for (const changes of kinds) {
    const { knobs } = drawPlan("knobs", { ...draw, changes, durationMs: LENGTH_MS_MIN });
    configOf("n1", 0, [], {}, knobs);
  }
}

function settingKeyOf(name: string): SettingKey {
  const open = SETTING_KEYS.filter((key) => !CLUSTER_SETTINGS.includes(key));
  const key = open.find((own) => settingName(own) === name);
  if (key !== undefined) return key;
  const question = guess(name, open.map(settingName));
  const mistake = removalOf(name) ?? `there is no setting "${name}" to set here${question}`;
  throw new HutchError("usage", `--set: ${mistake}`);
}

function guess(word: string, known: readonly string[]): string {
  const meant = nearest(word, known);
  return meant === undefined ? "" : ` (did you mean "${meant}"?)`;
}

function workloadOf(path: unknown, machine: SimMachine): Workload | undefined {
  return typeof path === "string" ? readWorkload(path, machine.readFile(path)) : undefined;
}

const REPLICATION_FACTOR_DEFAULT = 3;
const CONSISTENCY_DEFAULT = "QUORUM";

type Issues = readonly { readonly path: readonly PropertyKey[]; readonly message: string }[];

/**
 * A file of `--workload` (docs/internals/simulator.md), checked as a node would check it: a workload that
 * nodes reject would fail every run, and say nothing about nodes.
 *
 * @throws HutchError `usage`, one line for each thing that is wrong
 */
function readWorkload(path: string, text: string): Workload {
  const refuse = (lines: readonly string[]): HutchError =>
    new HutchError("usage", lines.map((line) => `--workload: "${path}": ${line}`).join("\n"));
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (thrown) {
    throw refuse([`it is not JSON: ${messageOf(thrown)}`]);
  }
  const parsed = workloadSchema.safeParse(json);
  if (!parsed.success) throw refuse(linesOf(parsed.error.issues));
  const wrong = complaintsOn(parsed.data);
  if (wrong.length > 0) throw refuse(wrong);
  return parsed.data;
}

function complaintsOn(workload: Workload): string[] {
  const names = workload.buckets.map(({ name }) => name);
  const twice = names.filter((name, index) => names.indexOf(name) < index);
  return [
    ...twice.map((name) => `there are two buckets "${name}"`),
    ...workload.buckets.flatMap((bucket) => bucketComplaints(bucket, workload)),
  ];
}

function bucketComplaints(bucket: PlannedBucket, workload: Workload): string[] {
  const { name, conflicts, blindPut, strict, n, properties } = bucket;
  const named = (line: string): string => `bucket "${name}": ${line}`;
  const parsed = BUCKET_BODY.safeParse({ ...properties, n, conflicts, blindPut, strict });
  if (!parsed.success) return linesOf(parsed.error.issues).map(named);
  const { strictLevels, writeLevels, readLevels } = workload;
  const own = strict ? strictLevels : [...writeLevels, ...readLevels];
  const levels = new Set([parsed.data.consistency ?? CONSISTENCY_DEFAULT, ...own]);
  // "" means the bucket's own level.
  levels.delete("");
  return [
    ...complaintOf(() => checkBucket(name)),
    ...[...levels].flatMap((level) =>
      complaintOf(() => checkDefaultConsistency(level, n ?? REPLICATION_FACTOR_DEFAULT, strict)),
    ),
  ].map(named);
}

function complaintOf(check: () => unknown): string[] {
  try {
    check();
    return [];
  } catch (thrown) {
    return [messageOf(thrown)];
  }
}

function linesOf(issues: Issues): string[] {
  return issues.map(({ path, message }) => [...path.map(String), message].join(": "));
}
