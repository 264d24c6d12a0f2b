/** Records results with their origin, and writes the manual's figures from them. */
import { availableParallelism, cpus } from "node:os";
import { join } from "node:path";
import { runProgram } from "../support/cleanup.ts";
import { CHECKOUT } from "../support/clusters.ts";
import { watchStolenTime } from "../support/stolen-time.ts";
import { type Origin, type ResultOfFile, writeResult } from "./results.ts";

/** Notes the commit at the start of a run. The function that it returns adds the steal time since then. */
export async function watchRun(isSmokeRun: boolean): Promise<() => Origin> {
  const git = async (...words: string[]): Promise<string> =>
    (await Bun.$`git -C ${CHECKOUT} ${words}`.text()).trim();
  const start = {
    commit: await git("rev-parse", "--short=8", "HEAD"),
    isModified: (await git("status", "--porcelain", "--", "src/*.ts", "bench/*.ts")) !== "",
    isSmokeRun,
    cores: availableParallelism(),
    processor: cpus()[0]!.model,
    bun: Bun.version,
  };
  const stolenPercent = watchStolenTime();
  return () => ({ ...start, stolenPercent: stolenPercent() });
}

export async function record<File extends keyof ResultOfFile>(
  file: File,
  result: ResultOfFile[File],
): Promise<void> {
  const path = await writeResult(file, result);
  await runProgram([process.execPath, "fmt", path]);
  await runProgram([process.execPath, join(CHECKOUT, "scripts", "manual", "docs.ts")]);
  console.log(`Wrote ${path}, and the manual's figures.`);
}
