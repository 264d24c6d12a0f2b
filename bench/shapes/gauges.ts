/** The resources of server processes, from /proc. A process that has ended counts as 0. */
import { textOf } from "../../src/bun/memory/control-group.ts";

const TICK_MS = 10;
const IDLE_WINDOW_MS = 150;
const IDLE_CORES_MAX = 0.25;
const IDLE_WAIT_MS_MAX = 3000;

function figureOf(pid: number, file: string, name: string): number {
  return Number(
    new RegExp(`^${name}:\\s*(\\d+)`, "m").exec(textOf(`/proc/${pid}/${file}`))?.[1] ?? 0,
  );
}

export const memoryMiBOf = (pid: number): number => figureOf(pid, "status", "RssAnon") / 1024;

export function writtenBytesOf(pids: readonly number[]): number {
  return pids.reduce((sum, pid) => sum + figureOf(pid, "io", "write_bytes"), 0);
}

export function cpuMsOf(pids: readonly number[]): number {
  const ticks = pids.flatMap(
    (pid) => textOf(`/proc/${pid}/stat`).split(") ")[1]?.split(" ").slice(11, 13) ?? [],
  );
  return ticks.reduce((sum, count) => sum + TICK_MS * Number(count), 0);
}

export async function untilIdle(
  pids: readonly number[],
  waitMsMax: number = IDLE_WAIT_MS_MAX,
): Promise<void> {
  for (let waitedMs = 0; waitedMs < waitMsMax; waitedMs += IDLE_WINDOW_MS) {
    const beforeMs = cpuMsOf(pids);
    await Bun.sleep(IDLE_WINDOW_MS);
    if (cpuMsOf(pids) - beforeMs <= IDLE_CORES_MAX * IDLE_WINDOW_MS) return;
  }
  console.log("  the nodes are still busy, which may slow the next round");
}
