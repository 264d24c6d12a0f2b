/** The recommended node count, as a sentence. */
import type { ScaleAdvice } from "../../quorum/scaling.ts";
import { counted } from "../parts/format.ts";

export function wordsOfAdvice({ nodes, wanted, load, hold }: ScaleAdvice): string {
  const measured = `load is ${load}, its target 1`;
  if (wanted !== nodes) return `There should be ${counted(wanted, "node")}: ${measured}.`;
  if (hold !== "") return `Another number of nodes has to wait, as ${hold}; ${measured}.`;
  return `There are as many nodes as there should be: ${measured}.`;
}
