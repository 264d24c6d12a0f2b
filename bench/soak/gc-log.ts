/**
 * The pauses of the event loop in the log that `BUN_JSC_logGC=1` writes. An entry names its heap:
 *
 *   [GC<0x51>: START M 81672kb => FullCollection, ... p=9.4ms (max 12.9)...]       a pause, then marking goes on
 *   [GC<0x51>: M 81680kb ... p=0.4ms (max 12.9), cycle 31.3ms END]                 the last pause of the cycle
 *   [GC<0x51>: epilogue 0.1ms]
 *   [GC<0x51>: Full sweep: 64255kb => 511kb, 1.0ms]                                only after `Bun.gc(true)`
 *
 * The epilogue and the sweep follow the last pause on the same thread, so they count as a part of it. An entry is
 * written in pieces, and a worker's entry may stand in the middle of another one.
 */

export const MAIN_HEAP_MARK = "The main heap is collected next.";

export interface Pause {
  ms: number;
  readonly isFull: boolean;
}

const TOKENS =
  /\[GC<(?<opened>\w+)>|(?<kind>Full|Eden)Collection|\bp=(?<pause>[\d.]+)ms|(?:epilogue |Full sweep: \d+kb => \d+kb, )(?<rest>[\d.]+)ms|(?<=ms|END|\.\.\.)\]/g;

/** Returns the pauses of the main heap that were logged from the offset on. */
export function pausesIn(log: string, offset: number): Pause[] {
  const markAt = log.lastIndexOf(MAIN_HEAP_MARK);
  const mainHeap = markAt < 0 ? undefined : /\[GC<(\w+)>/.exec(log.slice(markAt))?.[1];
  if (mainHeap === undefined) throw new Error("Cannot read the pauses: the log names no main heap");
  const pauses: Pause[] = [];
  let openHeaps: string[] = [];
  let isFull = false;
  for (const { groups } of log.slice(offset).matchAll(TOKENS)) {
    const { opened, kind, pause, rest } = groups!;
    if (opened !== undefined) openHeaps = [...openHeaps.filter((heap) => heap !== opened), opened];
    else if ((kind ?? pause ?? rest) === undefined) openHeaps.pop();
    else if (openHeaps.at(-1) !== mainHeap) continue;
    else if (kind !== undefined) isFull = kind === "Full";
    else if (pause !== undefined) pauses.push({ ms: Number(pause), isFull });
    else if (pauses.length > 0) pauses.at(-1)!.ms += Number(rest);
  }
  return pauses;
}
