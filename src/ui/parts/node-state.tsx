/** A node's state as a mark and a word: the word is what counts, the colour only helps. */
import type { NodeSummary } from "../../administration/reports.ts";

interface NodeStateProps {
  readonly state: NodeSummary["state"] | "joining";
  readonly slow?: NodeSummary["slow"] | undefined;
}

export function NodeState({ state, slow }: NodeStateProps) {
  const word = slow && state === "up" ? "slow" : state;
  return (
    <span class="state">
      <i class={`dot is-${word}`} aria-hidden="true" />
      {word}
    </span>
  );
}

/** `dc1 / rack2`, without the parts that are not set. */
export function zoneText({ dc, rack }: NodeSummary["zone"]): string {
  return [dc, rack].filter((part) => part !== "").join(" / ");
}
