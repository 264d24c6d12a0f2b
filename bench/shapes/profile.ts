/** The CPU profile of a node during one round, without its start and the loading of data. */
import { existsSync, mkdirSync, renameSync } from "node:fs";
import type { Profiler } from "node:inspector";
import { basename, join, resolve } from "node:path";
import { until } from "../../test/harness/until.ts";

const FUNCTIONS_SHOWN = 25;
const SAVE_MS_MAX = 60_000;

export function profiledEnvironment(directory: string): Record<string, string> {
  mkdirSync(directory, { recursive: true });
  return {
    BUN_OPTIONS: `--preload=${join(import.meta.dir, "profiled-node.ts")}`,
    BENCH_PROFILES: resolve(directory),
  };
}

/** Returns the function that ends the profile, names its file and prints its top. */
export function startProfile(pid: number, directory: string): (name: string) => Promise<void> {
  process.kill(pid, "SIGUSR2");
  return async (name) => {
    const [saved, file] = [join(directory, `${pid}`), join(directory, `${name}.cpuprofile`)];
    process.kill(pid, "SIGUSR2");
    await until("the profile is saved", () => existsSync(saved), Boolean, SAVE_MS_MAX);
    renameSync(saved, file);
    console.log(`  ${file}`);
    printTop(await Bun.file(file).json());
  };
}

function printTop({ nodes, samples = [] }: Profiler.Profile): void {
  const parents = new Map(
    nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id])),
  );
  const names = new Map(
    nodes.map(({ id, callFrame }) => [id, `${callFrame.functionName} ${basename(callFrame.url)}`]),
  );
  const stackOf = (id: number): string[] =>
    parents.has(id) ? [names.get(id)!, ...stackOf(parents.get(id)!)] : [];
  const topOf = (hits: readonly string[]): string[] =>
    [...Map.groupBy(hits, (name) => name)]
      .sort(([, a], [, b]) => b.length - a.length)
      .slice(0, FUNCTIONS_SHOWN)
      .map(
        ([name, { length }]) =>
          `${((100 * length) / samples.length).toFixed(1).padStart(7)} % ${name}`,
      );
  const own = ["  self", ...topOf(samples.map((id) => names.get(id)!))];
  const total = ["  with callees", ...topOf(samples.flatMap((id) => [...new Set(stackOf(id))]))];
  total.forEach((line, index) => console.log((own[index] ?? "").padEnd(64) + line));
}
