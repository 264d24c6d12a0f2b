/** The workloads of the soak bench, and the options that change them. */
import { parseArgs } from "node:util";
import { messageOf } from "../../src/base/errors.ts";
import { positive, refuse, respelled } from "../support/options.ts";

/** Memory rises while the first memtables fill, so a workload with fewer writes has a longer warm-up. */
const WORKLOADS = {
  single: { nodeCount: 1, gigabytes: 10, rate: 4000, warmupSeconds: 180, peer: "Kvrocks" },
  cluster: { nodeCount: 3, gigabytes: 1, rate: 2000, warmupSeconds: 900, peer: "etcd" },
  application: { nodeCount: 3, gigabytes: 1, rate: 600, warmupSeconds: 900, peer: undefined },
} as const;

/** The keys have eight digits. */
const GIGABYTES_MAX = 80;
const GIGABYTES_MIN = 0.001;

export type WorkloadName = keyof typeof WORKLOADS;
/** Requests a second of an open loop, or a closed loop. */
export type Rate = number | "max";

export interface Plan {
  readonly workload: WorkloadName;
  readonly nodeCount: number;
  readonly gigabytes: number;
  readonly rates: readonly Rate[];
  readonly rowSeconds: number;
  readonly warmupRowCount: number;
  readonly measuredRowCount: number;
  readonly pairCount: number;
  readonly against: string | undefined;
  readonly peer: "Kvrocks" | "etcd" | undefined;
  readonly nodeFlags: readonly string[];
  readonly mappedTerabytes: number;
  readonly logsCollections: boolean;
}

export type Files = Readonly<Partial<Record<"keep" | "save" | "from" | "chart", string>>>;

const OPTIONS = {
  workload: { type: "string", default: "single" },
  minutes: { type: "string", default: "10" },
  warmup: { type: "string" },
  interval: { type: "string", default: "60" },
  rate: { type: "string" },
  gb: { type: "string" },
  flags: { type: "string", default: "" },
  base: { type: "string" },
  pairs: { type: "string", default: "1" },
  "no-peer": { type: "boolean", default: false },
  "mapped-tb": { type: "string" },
  "gc-pauses": { type: "boolean", default: false },
  keep: { type: "string" },
  save: { type: "string" },
  from: { type: "string" },
  chart: { type: "string" },
} as const;

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>["values"];

/** A mistake ends the process. */
export function readOptions(args: string[]): { plan: Plan; files: Files } {
  const values = parsed(args);
  const { workload, "mapped-tb": mapped } = values;
  if (!isWorkload(workload))
    refuse(`Cannot use --workload "${workload}": want one of ${Object.keys(WORKLOADS).join()}`);
  const defaults = WORKLOADS[workload];
  const gigabytes = positive("gb", values.gb ?? `${defaults.gigabytes}`);
  if (gigabytes < GIGABYTES_MIN || gigabytes > GIGABYTES_MAX)
    refuse(`Cannot use --gb "${values.gb}": want ${GIGABYTES_MIN} to ${GIGABYTES_MAX}`);
  const rowSeconds = whole("interval", values.interval);
  const rowsOf = (seconds: number): number =>
    Math.ceil(Math.max(1, Math.round(seconds)) / rowSeconds);
  const rates = (values.rate ?? `${defaults.rate}`).split(",");
  const plan: Plan = {
    workload,
    nodeCount: defaults.nodeCount,
    gigabytes,
    rates: [...new Set(rates.map((rate) => (rate === "max" ? rate : positive("rate", rate))))],
    rowSeconds,
    warmupRowCount: rowsOf(positive("warmup", values.warmup ?? `${defaults.warmupSeconds}`)),
    measuredRowCount: rowsOf(60 * positive("minutes", values.minutes)),
    pairCount: whole("pairs", values.pairs),
    against: values.base,
    peer: values["no-peer"] ? undefined : defaults.peer,
    nodeFlags: values.flags.split(" ").filter((word) => word !== ""),
    mappedTerabytes: mapped === undefined ? 0 : positive("mapped-tb", mapped),
    logsCollections: values["gc-pauses"],
  };
  return { plan, files: values };
}

/** A search for the highest rate overloads the servers on purpose. */
export function isSearch({ rates }: Plan): boolean {
  return rates.length > 1 || rates[0] === "max";
}

function parsed(args: string[]): Values {
  try {
    return parseArgs({ args: respelled(args), options: OPTIONS }).values;
  } catch (thrown) {
    return refuse(messageOf(thrown));
  }
}

function isWorkload(name: string): name is WorkloadName {
  return Object.hasOwn(WORKLOADS, name);
}

function whole(name: string, text: string): number {
  const value = positive(name, text);
  return Number.isInteger(value)
    ? value
    : refuse(`Cannot use --${name} "${text}": want a whole number`);
}
