/**
 * Settings that Bun reads when its process starts and at no other time. `hutch serve` gives them to
 * itself: the process becomes the same program once more (`execve`), with the same process id,
 * files and parent, some 20 ms later. The user's own values are kept
 * (docs/internals/decisions/load.md#compiler-settings).
 */
import { BUILD, type Build } from "../../base/build.ts";
import { messageOf } from "../../base/errors.ts";
import { isExecutable } from "../../bun/own-files.ts";
import { note } from "../console/terminal.ts";

type Settings = Readonly<Record<string, string>>;

/**
 * Bun exits at once on a `BUN_JSC_` name that it does not know, and the names change without notice. Add a version only
 * after a node has run on it with all the settings.
 */
const TRIED_VERSIONS: readonly string[] = ["1.4.5", "1.5.0"];

const FOR_MEMORY: Settings = {
  // Freed memory goes back to the system after ten seconds, not at once to be fetched again for the next request.
  MIMALLOC_PURGE_DELAY: "10000",
  // So do the free parts of pages that are in use.
  MIMALLOC_PURGE_HOLES_MIN_INTERVAL: "10000",
  // The node decides when garbage is collected (src/bun/memory/garbage-collector.ts). Only the timer that follows
  // the rate of allocation stays, because downloads would take 200 MB more without it.
  BUN_GC_TIMER_DISABLE: "1",
  BUN_JSC_percentCPUPerMBForFullTimer: "0",
  // A thread that prepares memory ahead takes 8 % of two cores.
  BUN_JSC_useWarmUpMarkedBlocks: "false",
};

const FOR_THE_JIT: Settings = {
  // The two cheap tiers of the compilers begin sooner, because a node under load leaves the interpreter anyway.
  BUN_JSC_thresholdForJITAfterWarmUp: "100",
  BUN_JSC_thresholdForOptimizeAfterWarmUp: "300",
  // The last tier begins later, because it takes a third of the machine in the first seconds under load.
  BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "400000",
};

export function runtimeSettingsOf(bunVersion: string, build: Build = BUILD): Settings {
  if (!TRIED_VERSIONS.includes(bunVersion)) return {};
  return build === "aot" ? FOR_MEMORY : { ...FOR_MEMORY, ...FOR_THE_JIT };
}

export const RUNTIME_SETTINGS: Settings = runtimeSettingsOf(Bun.version);

/** Returns where all is set already; otherwise this process begins anew. */
export function applyRuntimeSettings(): void {
  if (Object.keys(RUNTIME_SETTINGS).every((name) => name in process.env)) return;
  try {
    beginAnew({ ...RUNTIME_SETTINGS, ...process.env });
  } catch (error) {
    note(`the node runs without its settings for Bun, and is slower: ${messageOf(error)}`);
  }
}

/** Replaces this process by the same program with another environment. */
export function beginAnew(environment: NodeJS.ProcessEnv): void {
  const command = isExecutable
    ? process.argv.slice(2)
    : [...process.execArgv, ...process.argv.slice(1)];
  process.execve?.(process.execPath, [process.execPath, ...command], environment);
}
