/** The plan of `hutch bench`, validated once from its options and passed to every process as plain data. */

import { parseSizeBytes } from "../../base/text/spellings.ts";
import {
  type Options,
  duration,
  numberIfGiven,
  optionValue,
  refusedOption,
  wholeNumber,
} from "../console/option-values.ts";
import type { Target } from "../../load/lane.ts";
import { KEY_BYTES } from "../../load/protocol.ts";
import type { Shares } from "../../load/workload.ts";

export type Distribution = "uniform" | "zipfian" | "latest";

export interface BenchPlan {
  /** `a` to `f`, or `mix`. */
  readonly workload: string;
  readonly shares: Shares;
  readonly distribution: Distribution;
  readonly consistency: string;
  readonly bucket: string;
  readonly keyCount: number;
  readonly valueBytes: number;
  readonly seed: string;
  readonly connections: number;
  /** Operations per second over all processes; `undefined` means as fast as possible. */
  readonly rate: number | undefined;
  readonly durationMs: number;
  readonly warmupMs: number;
  readonly processes: number;
}

/** The input of one process, in addition to the plan. */
export interface BenchShare {
  readonly plan: BenchPlan;
  readonly targets: readonly Target[];
  /** `Name: value`, for every request. */
  readonly headers: readonly string[];
  /** From 0. */
  readonly index: number;
}

type Mix = Pick<BenchPlan, "shares"> & Partial<Pick<BenchPlan, "distribution">>;

/** YCSB's core workloads; E is left out: it is short scans. */
const CORE: Readonly<Record<string, Mix>> = {
  a: { shares: { read: 0.5, write: 0.5 } },
  b: { shares: { read: 0.95, write: 0.05 } },
  c: { shares: { read: 1 } },
  d: { shares: { read: 0.95, insert: 0.05 }, distribution: "latest" },
  f: { shares: { read: 0.5, modify: 0.5 } },
};

const DISTRIBUTIONS: readonly string[] = ["uniform", "zipfian", "latest"];
/** The key has eight digits, and inserts need some of them. */
const KEYS_MAX = 50_000_000;
const VALUE_BYTES_MAX = 16 * 1024 * 1024;
const CONNECTIONS_MAX = 10_000;
const RATE_MAX = 10_000_000;
const PROCESSES_MAX = 64;
const DURATION_MS_MAX = 24 * 3_600_000;

/** @throws HutchError `bad-config` */
export function benchPlan(options: Options): BenchPlan {
  const workload = options["readRatio"] === undefined ? String(options["workload"]) : "mix";
  const core: Mix | undefined =
    workload === "mix" ? { shares: sharesOf(options) } : CORE[workload.toLowerCase()];
  if (core === undefined) throw refusedOption(options, "workload", "one of a, b, c, d, f");
  const connections = wholeNumber(options, "connections", CONNECTIONS_MAX);
  const processes = wholeNumber(options, "processes", PROCESSES_MAX);
  if (processes > connections)
    throw refusedOption(options, "processes", `no more than the ${connections} connections`);
  return {
    workload,
    shares: core.shares,
    distribution: distributionOf(options, core.distribution ?? "zipfian"),
    consistency: consistencyOf(options),
    bucket: String(options["bucket"]),
    keyCount: wholeNumber(options, "keys", KEYS_MAX),
    valueBytes: valueBytesOf(options),
    seed: String(options["seed"]),
    connections,
    rate: numberIfGiven(options, "rate", RATE_MAX),
    durationMs: duration(options, "duration", 100, DURATION_MS_MAX),
    warmupMs: duration(options, "warmup", 0, DURATION_MS_MAX),
    processes,
  };
}

function sharesOf(options: Options): Shares {
  const read = Number(options["readRatio"]);
  if (!(read >= 0 && read <= 1)) throw refusedOption(options, "readRatio", "a share from 0 to 1");
  return { read, write: 1 - read };
}

function distributionOf(options: Options, usual: Distribution): Distribution {
  const asked = options["distribution"];
  if (asked === undefined) return usual;
  if (typeof asked === "string" && DISTRIBUTIONS.includes(asked)) return asked as Distribution;
  throw refusedOption(options, "distribution", `one of ${DISTRIBUTIONS.join(", ")}`);
}

/** The level goes into a request verbatim. */
function consistencyOf(options: Options): string {
  const text = String(options["consistency"] ?? "");
  if (/^[\x20-\x7e]*$/.test(text)) return text;
  throw refusedOption(options, "consistency", "plain text");
}

function valueBytesOf(options: Options): number {
  const parse = (text: string): number | undefined => {
    const bytes = parseSizeBytes(text) ?? 0;
    return bytes >= KEY_BYTES && bytes <= VALUE_BYTES_MAX ? bytes : undefined;
  };
  return optionValue(options, "valueBytes", parse, `a size from ${KEY_BYTES} to 16MiB`);
}
