/** The installer of the prerequisites, with an empty cache and a `PATH` that has only a mock of micromamba. */
// Needs real time.
import { expect, test } from "bun:test";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../../harness/pages.ts";

const PROGRAM = `import { Installer } from ${JSON.stringify(join(ROOT, "scripts/prerequisites.ts"))};
  console.error(new Installer().install(["seaweedfs"], [0, 0, 0]).join());`;

/** The mock writes the program, and then still fails its first `failureCount` calls. Without a count it is absent. */
function install(failureCount?: number) {
  const cwd = mkdtempSync(join(tmpdir(), "hutch-prerequisites-"));
  const calls = join(cwd, "calls");
  const mock = `#!/bin/sh
    read count < "${calls}"; echo $((count + 1)) > "${calls}"
    /bin/mkdir -p "$5/bin"; : > "$5/bin/weed"
    [ "$count" -ge ${failureCount} ] || { echo "the download broke" >&2; exit 1; }`;
  try {
    writeFileSync(calls, "0\n");
    if (failureCount !== undefined) writeFileSync(join(cwd, "micromamba"), mock, { mode: 0o755 });
    const env = { PATH: cwd, XDG_CACHE_HOME: cwd, BUN_BE_BUN: "1" };
    const { stderr } = Bun.spawnSync([process.execPath, "-e", PROGRAM], { cwd, env });
    return {
      error: stderr.toString().trim(),
      callCount: Number(readFileSync(calls, "utf8")),
      isInstalled: existsSync(join(cwd, "hutch/programs/seaweedfs/bin/weed")),
    };
  } finally {
    rmSync(cwd, { recursive: true });
  }
}

test.each([0, 2])("an installation succeeds after %d failures", (count) => {
  expect(install(count)).toEqual({ error: "", callCount: count + 1, isInstalled: true });
});

test("the last failure names the row and the cause, and leaves no partial installation", () => {
  const error = expect.stringMatching(/^Cannot install seaweedfs[^]*the download broke$/);
  expect(install(9)).toEqual({ error, callCount: 3, isInstalled: false });
});

test("a missing package manager is named", () => {
  expect(install().error).toEndWith("micromamba is not on the PATH");
});
