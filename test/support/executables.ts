/** For tests that need one particular build, whichever the other tests of their batch start. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { buildExecutable } from "../../scripts/builds/build-executable.ts";
import type { Build } from "../../src/base/build.ts";

/** Returns the executable that the runner has built. Without the runner, it is built in `directory`. */
export async function executableOf(build: Build, directory: string): Promise<string> {
  const outfile = join(process.env["TEST_BUILDS"] || directory, build, "hutch");
  if (!existsSync(outfile)) await buildExecutable({ outfile, isAot: build === "aot" });
  return outfile;
}
