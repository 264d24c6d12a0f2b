/** The executables that a bench measures. */
import { join } from "node:path";
import { runProgram, temporaryDirectory } from "./cleanup.ts";
import { CHECKOUT } from "./clusters.ts";

/** The flags of `bun run build:executable` for each build. */
const FLAGS = { jit: [], aot: ["--aot"] } as const;
export type BuildName = keyof typeof FLAGS;

export const isBuildName = (name: string): name is BuildName => Object.hasOwn(FLAGS, name);

/** Builds a checkout in another process, so that the compiler's heap does not slow the load generator. */
export async function executableOf(name: BuildName, checkout: string = CHECKOUT): Promise<string> {
  const file = join(temporaryDirectory(name), "hutch");
  const script = join(checkout, "scripts", "builds", "build-executable.ts");
  await runProgram([process.execPath, script, "--outfile", file, ...FLAGS[name]]);
  return file;
}

/** The words that start an executable. With the variable that every server of a bench gets, it would act as Bun. */
export const asHutch = (executable: string): string[] => ["env", "-u", "BUN_BE_BUN", executable];
