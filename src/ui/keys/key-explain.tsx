/**
 * `explain` for a key: its position on the ring, its replicas, and the state and response time of
 * each. The picture shows this at a glance, and the table below repeats it in words, also for
 * screen readers.
 */
import type { ExplainAnswer, RingSummary } from "../../administration/reports.ts";
import { formatLatencyMs } from "../../base/text/rounded.ts";
import { useLive } from "../live/live.ts";
import { type Column, Table, column, numbers } from "../parts/table.tsx";
import { ExplainRing } from "./explain-ring.tsx";
import { Failure } from "../parts/work.tsx";
import type { KeyOfBucket } from "./key-client.ts";
import { useAnswer } from "../parts/loaded.ts";
import {
  type JudgedNode,
  VERDICT_SIGNS,
  VERDICT_WORDS,
  judgedNodes,
  shortDot,
  summaryOf,
} from "./verdicts.ts";
import { Button } from "../parts/button.tsx";

const COLUMNS: readonly Column<JudgedNode>[] = [
  column("Node", ({ node }) => node),
  column("Role", ({ place, state }) => (
    <>
      {place === 0 ? "fallback" : `replica ${place}`}
      {state !== "up" && <span class="soft">, {state}</span>}
    </>
  )),
  column("State", ({ verdict }) => (
    <>
      <span class="verdict" aria-hidden="true">
        {VERDICT_SIGNS[verdict]}
      </span>{" "}
      {VERDICT_WORDS[verdict]}
    </>
  )),
  column("Dots", ({ dots }) =>
    dots.map((dot) => (
      <code key={dot} title={dot}>
        {shortDot(dot)}
      </code>
    )),
  ),
  numbers("Latency", ({ reachable, latencyMs }) => (reachable ? formatLatencyMs(latencyMs) : "–")),
];

export interface KeyExplainProps {
  readonly stored: KeyOfBucket;
  /** A new number triggers a reload. */
  readonly turn: number;
}

export function KeyExplain({ stored, turn }: KeyExplainProps): preact.JSX.Element {
  const { sample } = useLive();
  const states = sample?.nodes.map(({ id, state }) => `${id} ${state}`).join() ?? "";
  const explained = useAnswer<ExplainAnswer>(`${stored.path}?explain=1`, {
    version: `${turn} ${states}`,
  });
  const explanation = explained.value;
  const nodes = explanation === undefined ? [] : judgedNodes(explanation);
  const ring = useAnswer<RingSummary>(sample === undefined ? "" : "/v1/cluster/ring", {
    version: sample?.cluster.layoutVersion,
  });
  return (
    <section class="key-explain" aria-label="Replicas">
      <header class="key-head">
        <h3>Replicas</h3>
        <Button kind="quiet" onClick={explained.again}>
          Refresh
        </Button>
      </header>
      <Failure words={explained.error} />
      {explanation !== undefined && (
        <>
          <p>
            Partition {explanation.partition}
            {sample !== undefined && ` of ${sample.cluster.q}`}.{" "}
            <strong>{summaryOf(explanation)}</strong>
          </p>
          <div class="explain-both">
            {sample !== undefined && ring.value !== undefined && (
              <ExplainRing
                partition={explanation.partition}
                partitions={ring.value.partitions}
                names={sample.nodes.map((node) => node.id)}
                nodes={nodes}
              />
            )}
            <Table
              label="State of each replica"
              columns={COLUMNS}
              rows={nodes}
              hasCards
              keyOf={({ node }) => node}
              attributesOf={({ verdict }) => ({ class: `verdict-${verdict}` })}
            />
          </div>
        </>
      )}
    </section>
  );
}
