/** A process that sleeps until the supervisor of a run has ended, in whatever way, and then removes all that the run has left. */
import { removeRun } from "./scratch.ts";

/** Settles when `work` has ended and nothing is left of the run. */
export async function withJanitor<T>(run: string, work: () => Promise<T>): Promise<T> {
  // With `--no-orphans` the janitor would end with this process.
  const { BUN_FEATURE_FLAG_NO_ORPHANS: _, ...env } = process.env;
  const janitor = Bun.spawn([process.execPath, import.meta.path, run], {
    env: { ...env, BUN_BE_BUN: "1" },
    stdio: ["pipe", "ignore", "inherit"],
    // In a session of its own, it survives the end of the terminal.
    detached: true,
  });
  try {
    return await work();
  } finally {
    await janitor.stdin.end();
    await janitor.exited;
  }
}

if (import.meta.main) {
  const stay = (): void => undefined;
  process.on("SIGINT", stay).on("SIGTERM", stay).on("SIGHUP", stay);
  // The standard input ends with the supervisor.
  for await (const _ of Bun.stdin.stream()) stay();
  await removeRun(process.argv[2]!);
}
