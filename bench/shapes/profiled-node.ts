/** Preloaded into a node: one SIGUSR2 starts the CPU profiler of its main thread, and the next saves the profile. */
import { renameSync, writeFileSync } from "node:fs";
import { Session } from "node:inspector/promises";

const file = `${process.env["BENCH_PROFILES"]}/${process.pid}`;
let session: Session | undefined;

async function toggle(): Promise<void> {
  if (session === undefined) {
    session = new Session();
    session.connect();
    await session.post("Profiler.enable");
    return session.post("Profiler.start");
  }
  writeFileSync(`${file}.part`, JSON.stringify((await session.post("Profiler.stop")).profile));
  renameSync(`${file}.part`, file);
  session.disconnect();
  session = undefined;
}

if (Bun.isMainThread) process.on("SIGUSR2", toggle);
