/** The recommended node count, as a sentence. */
import { loadText } from "../../base/text/load-text.ts";
import type { ScaleAdvice } from "../../administration/scaling.ts";
import { counted } from "../parts/format.ts";

export function wordsOfAdvice({ nodes, wanted, load, because, hold }: ScaleAdvice): string {
  const measured = loadText(load, because);
  if (wanted !== nodes) return `The recommended size is ${counted(wanted, "node")}: ${measured}.`;
  if (hold !== "") return `Scaling is on hold because ${hold}; ${measured}.`;
  return `The cluster has the recommended number of nodes: ${measured}.`;
}
