/** The findings and notes of `hutch doctor`, each with its remedy. Renders nothing if there are none. */

import { Card } from "../parts/card.tsx";
import { listed } from "../parts/format.ts";
import { type Loaded, useAnswer } from "../parts/loaded.ts";
import type { Finding } from "./health.ts";

/** Each request makes the node query all other nodes. */
const EVERY_MS = 60_000;

const TAG_CLASSES = { problem: "is-bad", warning: "is-warn", note: undefined } as const;

type LoadedFindings = Loaded<{
  readonly findings: readonly Finding[];
  readonly notes?: readonly Omit<Finding, "severity">[];
  readonly pointAgeMs?: number;
}>;

/** @param version a change triggers a reload, so that the findings do not contradict the live data */
export function useFindings(version: string): LoadedFindings {
  return useAnswer(version === "" ? "" : "/v1/cluster/findings", { everyMs: EVERY_MS, version });
}

/** Remedies put commands between backticks. */
const withCode = (text: string) =>
  text.split("`").map((part, at) => (at % 2 === 0 ? part : <code key={at}>{part}</code>));

export function Findings({ loaded: { value, error } }: { readonly loaded: LoadedFindings }) {
  const findings = value?.findings ?? [];
  const notes = (value?.notes ?? []).map((note) => ({ ...note, severity: "note" as const }));
  const title = findings.length === 0 && error === "" ? "Notes" : "Findings";
  if (findings.length + notes.length === 0 && error === "") return null;
  return (
    <Card title={title} beside={<span>Checked once a minute</span>}>
      {error !== "" && <p class="soft">The last check failed: {error}</p>}
      <ul class="plain findings">
        {[...findings, ...notes].map(({ code, severity, nodes, message, remedy }) => (
          <li key={`${code} ${message}`}>
            <span class="tags">
              <span class={TAG_CLASSES[severity]}>{severity}</span>
              {nodes.length > 0 && <span>{listed(nodes)}</span>}
            </span>
            <p>{message}</p>
            <p class="soft">{withCode(remedy)}</p>
          </li>
        ))}
      </ul>
    </Card>
  );
}
