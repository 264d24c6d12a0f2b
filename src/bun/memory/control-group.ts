/**
 * How much memory the kernel lets this process have: the least limit on the way from its own
 * control group up to the root, as each of them holds.
 *
 *   /proc/self/cgroup                                 the limit, and those above it
 *   version 2   0::/system.slice/hutch.service         /sys/fs/cgroup/system.slice/hutch.service/memory.max
 *   version 1   4:memory:/system.slice/hutch.service   /sys/fs/cgroup/memory/.../memory.limit_in_bytes
 *
 * Version 2 also has `memory.high`. Above it the kernel stalls a process whose memory it cannot reclaim.
 *
 * A container may be given a path that it cannot see. The limit of its visible root applies then.
 */
import { readFileSync } from "node:fs";
import { attempt } from "../../base/errors.ts";

const LINE = /^\d+:([^:]*):(.*)$/;
const GROUPS = "/sys/fs/cgroup";
const MEMORY_FILES = { 1: ["memory.limit_in_bytes"], 2: ["memory.max", "memory.high"] } as const;

/**
 * Bytes; `Infinity` where there is no limit, or no control group.
 *
 * @param root a prefix for all paths, for tests
 */
export function controlGroupLimit(root = ""): number {
  const limits = groupsOf(root, "memory").flatMap(({ directory, version }) =>
    MEMORY_FILES[version].map((file) => textOf(`${directory}/${file}`)),
  );
  return least(limits.map((text) => Number.parseInt(text, 10)));
}

/**
 * How many cores the kernel lets this process use, found like the memory limit above, as CPU time
 * per period.
 *
 *   version 2   cpu.max             "50000 100000", or "max 100000" for no limit
 *   version 1   cpu.cfs_quota_us    50000, or -1 for no limit; the period is beside it
 *
 * @param root a prefix for all paths, for tests
 */
export function controlGroupCores(root = ""): number {
  const limits = groupsOf(root, "cpu").map(({ directory, version }) =>
    version === 1
      ? ["cpu.cfs_quota_us", "cpu.cfs_period_us"].map((file) => textOf(`${directory}/${file}`))
      : textOf(`${directory}/cpu.max`).split(" "),
  );
  return least(
    limits.map(
      ([quota = "", period = ""]) => Number.parseInt(quota, 10) / Number.parseInt(period, 10),
    ),
  );
}

const least = (limits: readonly number[]): number =>
  Math.min(...limits.filter((limit) => limit > 0), Infinity);

interface Group {
  readonly directory: string;
  readonly version: 1 | 2;
}

/** The groups that bound this process in that respect: its own and all above it. */
function groupsOf(root: string, controller: "cpu" | "memory"): Group[] {
  return textOf(`${root}/proc/self/cgroup`)
    .split("\n")
    .flatMap((line): Group[] => {
      const [, controllers = "", path = ""] = LINE.exec(line) ?? [];
      const isFirst = controllers.split(",").includes(controller);
      if (controllers !== "" && !isFirst) return [];
      const mount = `${root}${GROUPS}${isFirst ? `/${controller}` : ""}`;
      const names = path.split("/").filter((name) => name !== "");
      return ["", ...names].map((_, depth) => ({
        directory: [mount, ...names.slice(0, depth)].join("/"),
        version: isFirst ? 1 : 2,
      }));
    });
}

/** Returns "" for a missing file, as on another system. */
export function textOf(file: string): string {
  return attempt(Error, () => readFileSync(file, "utf8")) ?? "";
}
