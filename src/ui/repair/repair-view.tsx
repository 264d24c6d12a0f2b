/** The anti-entropy of this node, and when each partition was last found or made consistent. */
import { formatBytes } from "../../base/text/rounded.ts";
import { fewNames } from "../../base/text/uncounted.ts";
import type { Job, RepairSummary, RingSummary } from "../../administration/reports.ts";
import { client } from "../api.ts";
import { atShownNode, useLive } from "../live/live.ts";
import { Waiting } from "../overview/overview-view.tsx";
import { Card } from "../parts/card.tsx";
import { Fact } from "../parts/fact.tsx";
import { formatCount, formatPercent, sinceText } from "../parts/format.ts";
import { useAnswer } from "../parts/loaded.ts";
import { Failure, useChanging } from "../parts/work.tsx";
import {
  AGES,
  type Cell,
  REPLICA_DOWN,
  cellsOf,
  colourOfAge,
  hasReplicaDown,
  roundOf,
} from "./verified.ts";
import { Button } from "../parts/button.tsx";

const PATH = "/v1/admin/repair";
const RELOAD_MS = 5000;

export function RepairView() {
  const shown = useLive();
  const path = atShownNode(PATH, shown);
  const { value, error, again } = useAnswer<RepairSummary>(path, { everyMs: RELOAD_MS });
  const { sample } = shown;
  const down = new Set(sample?.nodes.filter(({ state }) => state === "down").map(({ id }) => id));
  const ring = useAnswer<RingSummary>(down.size === 0 ? "" : "/v1/cluster/ring", {
    version: sample?.cluster.layoutVersion,
  });
  if (sample === undefined || (value === undefined && error === "")) return <Waiting />;
  if (value === undefined)
    return (
      <>
        <div class="page-head">
          <h1>Repair</h1>
        </div>
        <Failure words={error} />
      </>
    );
  const { partitions = [], totals, running, jobs } = value;
  const cells = cellsOf(sample.cluster.q, partitions, sample.atMs);
  const partial = new Set(
    cells.filter((cell) => hasReplicaDown(cell, ring.value?.partitions ?? [], down)),
  );
  return (
    <>
      <div class="page-head">
        <h1>Repair</h1>
        <p>
          {sample.node} continuously compares the Merkle tree of each of its partitions with those
          of the other replicas (anti-entropy). Keys that differ are repaired in both directions.
        </p>
      </div>
      <Failure words={error || ring.error} />
      {down.size > 0 && (
        <p class="notice is-warn">
          {fewNames([...down])} {down.size === 1 ? "is" : "are"} down. The replicas there are
          neither compared nor repaired, and may lack writes.
        </p>
      )}
      <dl class="facts">
        <Fact
          name="This round"
          {...roundOf(running ? running.done / Math.max(1, running.total) : null, down.size)}
        />
        <Fact name="Rounds completed" value={formatCount(totals?.rounds ?? 0)} />
        <Fact name="Trees found equal" value={formatCount(totals?.treesEqual ?? 0)} />
        <Fact
          name="Keys repaired"
          value={formatCount((totals?.keysSent ?? 0) + (totals?.keysReceived ?? 0))}
        />
        <Fact
          name="Bytes transferred"
          value={formatBytes((totals?.bytesSent ?? 0) + (totals?.bytesReceived ?? 0))}
        />
      </dl>
      <Card
        title="Last verified, by partition"
        beside={<CompareButton path={path} jobs={jobs} onStarted={again} />}
      >
        <Strip cells={cells} partial={partial} />
        <div class="legend">
          {[...AGES, REPLICA_DOWN].map(({ name, colour }) => (
            <span key={name}>
              <i class="swatch is-area" style={{ background: colour }} />
              {name}
            </span>
          ))}
        </div>
      </Card>
    </>
  );
}

interface StripProps {
  readonly cells: readonly Cell[];
  /** The cells with a replica that is down. */
  readonly partial: ReadonlySet<Cell>;
}

function Strip({ cells, partial }: StripProps) {
  const never = cells.filter((cell) => cell.ageMs < 0 || partial.has(cell)).length;
  const oldest = Math.max(-1, ...cells.map(({ ageMs }) => ageMs));
  const words =
    `${cells.length - never} of ${cells.length} ` +
    `verified${oldest < 0 ? "" : `, the oldest ${sinceText(oldest)}`}`;
  return (
    <div class="strip" role="img" aria-label={words}>
      {cells.map((cell) => (
        <i
          key={cell.from}
          class={cell.differed ? "differed" : ""}
          style={{ background: partial.has(cell) ? REPLICA_DOWN.colour : colourOfAge(cell.ageMs) }}
          title={titleOf(cell) + (partial.has(cell) ? `; ${REPLICA_DOWN.name}` : "")}
        />
      ))}
    </div>
  );
}

function titleOf({ from, to, ageMs, lastPeer, differed }: Cell): string {
  const name = from === to ? `Partition ${from}` : `Partitions ${from} to ${to}`;
  if (ageMs < 0) return `${name}: not compared by this node yet`;
  return `${name}: ${sinceText(ageMs)}, with ${lastPeer}${differed ? "; keys were repaired" : ""}`;
}

interface CompareProps {
  readonly path: string;
  readonly jobs: readonly Job[];
  readonly onStarted: () => void;
}

function CompareButton({ path, jobs, onStarted }: CompareProps) {
  const work = useChanging(onStarted);
  const running = jobs.find(({ state }) => state === "running");
  return (
    <span class="actions">
      {work.failed}
      <Button
        disabled={running !== undefined}
        onClick={() => void work.run(() => client.post(path, {}))}
      >
        {running === undefined
          ? "Compare all now"
          : `Comparing, ${formatPercent(running.progress)}`}
      </Button>
    </span>
  );
}
