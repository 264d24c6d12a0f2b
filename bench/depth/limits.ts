/**
 * Limits of memory, disk and CPU for one server process, through control groups.
 *
 * Each group is a new child of the group that the bench is in, so the limits above it stay in force, and it is removed
 * when the server has ended. No existing group is changed. Version 2 therefore works only where the bench's own group
 * already passes the controller on to its children.
 */
import { existsSync, mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { messageOf } from "../../src/base/errors.ts";
import { textOf } from "../../src/bun/memory/control-group.ts";

export const MIB = 1024 * 1024;
export const MEMORY_BYTES = 512 * MIB;
export const READS_PER_SECOND = 3000;
export const READ_BYTES_PER_SECOND = 125 * MIB;

/** With the usual 100 ms, a server with a small quota would stand still for most of that time at once. */
const CPU_PERIOD_US = 20_000;
const GROUPS = "/sys/fs/cgroup";
/** A process that was killed stays in its group for a moment. */
const REMOVE_TRIES = 100;
const REMOVE_PAUSE_MS = 20;

export type Limit = "memory" | "disk" | "cpu";
const CONTROLLERS_V1 = { memory: "memory", disk: "blkio", cpu: "cpu" } as const;

const unremoved = new Set<ControlGroups>();
let groupCount = 0;

export class ControlGroups {
  /** The limits that the machine refused, each with the reason. */
  readonly refused = new Map<Limit, string>();
  readonly #directories = new Set<string>();
  readonly #name = `hutch-bench-${process.pid}-${++groupCount}`;

  /**
   * @param dataDirectory the disk limit applies to the device that holds it
   * @param cores the CPU limit
   */
  constructor(limits: readonly Limit[], dataDirectory: string, cores = 1) {
    // The handler of `support/cleanup.ts` is older than this one, and kills the servers first.
    if (groupCount === 1) process.on("exit", () => unremoved.forEach((each) => each.remove()));
    unremoved.add(this);
    for (const limit of limits)
      try {
        this.#set(limit, dataDirectory, cores);
      } catch (thrown) {
        this.refused.set(limit, messageOf(thrown));
      }
  }

  #set(limit: Limit, dataDirectory: string, cores: number): void {
    const { parent, version } = ownGroup(limit);
    const directory = join(parent, this.#name);
    if (!this.#directories.has(directory)) mkdirSync(directory);
    this.#directories.add(directory);
    for (const [file, value] of Object.entries(settingsOf(limit, version, dataDirectory, cores))) {
      if (!existsSync(join(directory, file)))
        throw new Error(`the children of "${parent}" have no ${file}`);
      writeFileSync(join(directory, file), value);
    }
  }

  /** Returns a command that enters the groups before it becomes `command`, so that all its memory is counted. */
  around(command: readonly string[]): string[] {
    const files = [...this.#directories].map((directory) => join(directory, "cgroup.procs"));
    const enter = files.map(() => 'echo $$ > "$1" && shift && ').join("");
    return ["sh", "-c", `${enter}exec "$@"`, "sh", ...files, ...command];
  }

  /** Moves a running process into the groups, with all its threads. */
  add(pid: number): void {
    for (const directory of this.#directories)
      writeFileSync(join(directory, "cgroup.procs"), String(pid));
  }

  remove(): void {
    for (const directory of this.#directories) removeGroup(directory);
    this.#directories.clear();
    unremoved.delete(this);
  }
}

function ownGroup(limit: Limit): { parent: string; version: 1 | 2 } {
  const lines = textOf("/proc/self/cgroup").split("\n");
  const groups = lines.map((line) => /^\d+:([^:]*):(.*)$/.exec(line) ?? []);
  const controller = CONTROLLERS_V1[limit];
  const first = groups.find(([, names]) => names?.split(",").includes(controller))?.[2];
  if (first !== undefined) return { parent: join(GROUPS, controller, first), version: 1 };
  const second = groups.find(([, names]) => names === "")?.[2];
  if (second !== undefined && existsSync(join(GROUPS, "cgroup.controllers")))
    return { parent: join(GROUPS, second), version: 2 };
  throw new Error(`no control group limits the ${limit}`);
}

function settingsOf(
  limit: Limit,
  version: 1 | 2,
  dataDirectory: string,
  cores: number,
): Record<string, string> {
  if (limit === "memory")
    return { [version === 1 ? "memory.limit_in_bytes" : "memory.max"]: String(MEMORY_BYTES) };
  if (limit === "cpu") {
    const quotaUs = Math.round(cores * CPU_PERIOD_US);
    if (version === 2) return { "cpu.max": `${quotaUs} ${CPU_PERIOD_US}` };
    return { "cpu.cfs_period_us": String(CPU_PERIOD_US), "cpu.cfs_quota_us": String(quotaUs) };
  }
  const device = deviceOf(dataDirectory);
  if (version === 2)
    return { "io.max": `${device} riops=${READS_PER_SECOND} rbps=${READ_BYTES_PER_SECOND}` };
  return {
    "blkio.throttle.read_iops_device": `${device} ${READS_PER_SECOND}`,
    "blkio.throttle.read_bps_device": `${device} ${READ_BYTES_PER_SECOND}`,
  };
}

/** Returns `MAJOR:MINOR` of the whole disk, because a partition takes no limit. */
function deviceOf(path: string): string {
  const { dev } = statSync(path);
  const device = `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`;
  const file = existsSync(`${device}/partition`) ? `${device}/../dev` : `${device}/dev`;
  return readFileSync(file, "utf8").trim();
}

function removeGroup(directory: string): void {
  for (let tries = 1; ; tries++)
    try {
      return rmdirSync(directory);
    } catch (thrown) {
      if (tries === REMOVE_TRIES) throw thrown;
      Bun.sleepSync(REMOVE_PAUSE_MS);
    }
}
