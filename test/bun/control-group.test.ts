/** The memory that a service, a container or a slice may have, in files as the kernel shows them. */
import { expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { controlGroupCores, controlGroupLimit } from "../../src/bun/memory/control-group.ts";

const MIB = 1024 ** 2;
const NO_LIMIT_V1 = "9223372036854771712\n";

test.each([
  [
    "MemoryMax= of a systemd unit",
    "0::/system.slice/hutch.service\n",
    {
      "system.slice/memory.max": "max\n",
      "system.slice/hutch.service/memory.max": `${512 * MIB}\n`,
    },
    512 * MIB,
  ],
  [
    "a slice that has less than its unit",
    "0::/a.slice/a-b.slice/hutch.service\n",
    {
      "a.slice/memory.max": `${256 * MIB}\n`,
      "a.slice/a-b.slice/memory.max": `${900 * MIB}\n`,
      "a.slice/a-b.slice/hutch.service/memory.max": `${512 * MIB}\n`,
    },
    256 * MIB,
  ],
  [
    "a container that sees itself as the root",
    "0::/\n",
    { "memory.max": `${64 * MIB}\n` },
    64 * MIB,
  ],
  [
    "a container that is told a path of its host",
    "0::/docker/3f2a\n",
    { "memory.max": `${64 * MIB}\n` },
    64 * MIB,
  ],
  ["MemoryHigh= alone", "0::/\n", { "memory.max": "max\n", "memory.high": `${MIB}\n` }, MIB],
  [
    "MemoryHigh= of a slice, below MemoryMax= of its unit",
    "0::/a.slice/hutch.service\n",
    {
      "a.slice/memory.high": `${300 * MIB}\n`,
      "a.slice/hutch.service/memory.high": "max\n",
      "a.slice/hutch.service/memory.max": `${512 * MIB}\n`,
    },
    300 * MIB,
  ],
  ["MemoryMax= below MemoryHigh=", "0::/\n", { "memory.max": "1\n", "memory.high": "2\n" }, 1],
  ["no limit anywhere", "0::/user.slice\n", { "user.slice/memory.max": "max\n" }, Infinity],
  [
    "version 1, where each controller has its own path",
    "5:cpu,cpuacct:/other\n4:memory:/system.slice/hutch.service\n0::/\n",
    {
      "memory/memory.limit_in_bytes": NO_LIMIT_V1,
      "memory/system.slice/hutch.service/memory.limit_in_bytes": `${128 * MIB}\n`,
      "memory/other/memory.limit_in_bytes": "1\n",
    },
    128 * MIB,
  ],
  ["another system", undefined, {}, Infinity],
])("the least limit counts: %s", (_, group, files, bytes) => {
  expect(inGroups(group, files, controlGroupLimit)).toBe(bytes);
});

test.each([
  ["half a core of a container", "0::/\n", { "cpu.max": "50000 100000\n" }, 0.5],
  [
    "a slice that has less than its unit",
    "0::/a.slice/hutch.service\n",
    { "a.slice/cpu.max": "150000 100000\n", "a.slice/hutch.service/cpu.max": "max 100000\n" },
    1.5,
  ],
  ["no limit anywhere", "0::/user.slice\n", { "cpu.max": "max 100000\n" }, Infinity],
  [
    "version 1",
    "5:cpu,cpuacct:/hutch\n4:memory:/other\n",
    {
      "cpu/cpu.cfs_quota_us": "-1\n",
      "cpu/cpu.cfs_period_us": "100000\n",
      "cpu/hutch/cpu.cfs_quota_us": "200000\n",
      "cpu/hutch/cpu.cfs_period_us": "100000\n",
    },
    2,
  ],
  ["another system", undefined, {}, Infinity],
])("the fewest cores count: %s", (_, group, files, cores) => {
  expect(inGroups(group, files, controlGroupCores)).toBe(cores);
});

/** What `look` finds below a root with these files of control groups. */
function inGroups(group, files, look) {
  const root = mkdtempSync(join(tmpdir(), "hutch-groups-"));
  const write = (path, text) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  };
  if (group !== undefined) write("proc/self/cgroup", group);
  for (const [path, text] of Object.entries(files)) write(`sys/fs/cgroup/${path}`, text);
  try {
    return look(root);
  } finally {
    rmSync(root, { recursive: true });
  }
}
