/** The recommended node count, as a sentence. */
import type { ScaleAdvice } from "../../quorum/scaling.ts";
import { counted } from "../parts/format.ts";

export function wordsOfAdvice({ nodes, wanted, load, hold }: ScaleAdvice): string {
  const measured = `the load is ${load}, and the target is 1`;
  if (wanted !== nodes) return `The recommended size is ${counted(wanted, "node")}: ${measured}.`;
  if (hold !== "") return `Scaling is on hold because ${hold}; ${measured}.`;
  return `The cluster has the recommended number of nodes: ${measured}.`;
}
