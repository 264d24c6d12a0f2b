/**
 * The cluster at a glance: its health, its nodes, and the current activity of the node that serves
 * the page.
 */
import { formatBytes, formatLatencyMs } from "../../base/text/rounded.ts";
import { uncountedIn } from "../../base/text/uncounted.ts";
import type { LiveRates, LiveSample } from "../../http/api/live-api.ts";
import { latencyIn, pointsOf } from "../live/history.ts";
import { type LiveState, useLive } from "../live/live.ts";
import { type Looked, isComplete, look } from "../conflicts/look.ts";
import { bucketsThere } from "../keys/key-client.ts";
import { Card } from "../parts/card.tsx";
import { Chart, type Line } from "../parts/chart.tsx";
import { Fact } from "../parts/fact.tsx";
import { formatCount, formatRate, sinceText } from "../parts/format.ts";
import { useLoaded } from "../parts/loaded.ts";
import { roundOf } from "../repair/verified.ts";
import { Scopes } from "../session/scopes.tsx";
import { session } from "../session/session.ts";
import { Caches, Links, useLinks } from "./buckets.tsx";
import { Findings, useFindings } from "./findings.tsx";
import { absentIn } from "./outage.ts";
import { healthOf } from "./health.ts";
import { NodeTable } from "./node-table.tsx";
import { ProcessCharts } from "./process-charts.tsx";
import { Transfer } from "./transfer.tsx";

const BUCKETS_EVERY_MS = 10_000;

export function OverviewView() {
  const state = useLive();
  const { sample } = state;
  const links = useLinks() ?? [];
  const states = [...(sample?.nodes ?? []), ...links].map((each) => each.state);
  const findings = useFindings(
    sample === undefined ? "" : [...states, sample.cluster.partitions.syncing].join(),
  );
  const isWhole = sample === undefined || absentIn(sample) === 0;
  const buckets = useLoaded(isWhole ? "" : "buckets", bucketsThere, { everyMs: BUCKETS_EVERY_MS });
  if (sample === undefined) return <Waiting />;
  const { title, detail, level } = healthOf(sample, links, findings.value?.findings, buckets.value);
  return (
    <>
      <div class={`page-head health is-${level}`}>
        <h1>{title}</h1>
        <p>{detail}</p>
      </div>
      <Facts sample={sample} pointAgeMs={findings.value?.pointAgeMs} />
      <Transfer />
      <Findings loaded={findings} />
      <Charts state={state} />
      <Card title="Nodes" beside={<a href="#/ring">Replica placement</a>}>
        <NodeTable sample={sample} />
      </Card>
      <Caches />
      <Links links={links} />
    </>
  );
}

export function Waiting() {
  const { status, reason } = useLive();
  if (status === "limited")
    return (
      <section class="empty">
        <h1>This token cannot show the whole cluster</h1>
        {session.holder?.scopes === undefined ? <p>{reason}.</p> : <Scopes />}
      </section>
    );
  return (
    <section class="empty">
      <h1>{status === "gone" ? "No data from the server" : "Connecting to the node"}</h1>
      <p>
        {status === "gone"
          ? `${reason}. Trying again.`
          : "The node reports its state once a second."}
      </p>
    </section>
  );
}

interface FactsProps {
  readonly sample: LiveSample;
  readonly pointAgeMs: number | undefined;
}

function Facts({ sample, pointAgeMs }: FactsProps) {
  const { cluster, nodes, disk, hints, repair, watches } = sample;
  const present = nodes.filter(({ state }) => state !== "left");
  const copies = Math.min(cluster.n, present.length);
  // A node that did not respond has no current count, so the others stand in for it.
  const countedShare = 1 - uncountedIn(present).length / Math.max(1, present.length);
  const keys =
    present.reduce((sum, node) => sum + (node.uncounted ? 0 : node.keys), 0) /
    (copies * countedShare || 1);
  const bytes = present.reduce((sum, node) => sum + node.bytes, 0);
  const held = hints.reduce((sum, { count }) => sum + count, 0);
  const forAdmins = (href: string) => (session.may("admin") ? { href } : {});
  return (
    <dl class="facts">
      <Fact name="Nodes up" value={`${cluster.nodes.up}`} unit={`of ${present.length}`} />
      <KeyFacts estimate={keys} />
      <Fact name="Data on disk" value={formatBytes(bytes)} unit="in total" />
      <Fact name={`Free on ${sample.node}`} value={formatBytes(disk.freeBytes)} />
      <Fact name="Pending hints" value={formatCount(held)} {...forAdmins("#/hints")} />
      <Fact
        name="Repair"
        {...forAdmins("#/repair")}
        {...roundOf(repair.progress, cluster.nodes.down)}
      />
      {watches.open > 0 && (
        <Fact
          name={`Watches on ${sample.node}`}
          value={formatCount(watches.open)}
          unit={`open, ${formatCount(watches.late)} late`}
        />
      )}
      {pointAgeMs !== undefined && <Fact name="Recovery point" value={sinceText(pointAgeMs)} />}
    </dl>
  );
}

const LOOK_EVERY_MS = 30_000;

/**
 * How many keys there are, and how many of them have siblings.
 *
 * @param estimate of the number of keys, shown until the scan has ended, and if they are too many to scan
 */
function KeyFacts({ estimate }: { readonly estimate: number }) {
  const find = (signal: AbortSignal): Promise<Looked> => look(undefined, signal);
  const { value, error } = useLoaded("keys", find, { everyMs: LOOK_EVERY_MS });
  if (value === undefined)
    return (
      <>
        <Fact name="Keys" value={about(estimate)} />
        <Fact
          name="Conflicts"
          value="–"
          unit={error === "" ? "scanning" : "not known"}
          href="#/conflicts"
        />
      </>
    );
  const { keyCount, conflicts } = value;
  const isAll = isComplete(value);
  const found = formatCount(conflicts.length);
  const scanned = `in ${formatCount(keyCount)} keys, the rest not scanned`;
  const [least, unit] = conflicts.length === 0 ? ["?", `none ${scanned}`] : [`≥ ${found}`, scanned];
  return (
    <>
      <Fact
        name="Keys"
        value={isAll ? formatCount(keyCount) : about(Math.max(keyCount, estimate))}
      />
      <Fact
        name="Conflicts"
        value={isAll ? found : least}
        unit={isAll ? "" : unit}
        href="#/conflicts"
      />
    </>
  );
}

const about = (count: number): string => `≈ ${formatCount(count)}`;

function Charts({ state }: { readonly state: LiveState }) {
  const { history, sample, lacksPast } = state;
  const node = sample?.node ?? "";
  const points = pointsOf(history);
  const seconds = points.map(({ atMs }) => atMs / 1000);
  const shaded = points.map(({ past }) => (past?.nodesDown ? 1 : null));
  const rates = (name: keyof LiveRates, colour: string): Line => ({
    name,
    colour,
    values: points.map(({ past }) => past?.rates[name] ?? null),
  });
  const latencies = (kind: "read" | "write", part: "p50" | "p99", colour: string): Line => ({
    name: `${kind} ${part}`,
    colour,
    values: points.map(({ past }) => (past ? latencyIn(past, kind, part) : null)),
  });
  const hasFailed = history.some((past) => past.rates.failed > 0);
  return (
    <>
      <div class="columns">
        <Chart
          key={hasFailed ? "with failures" : "all well"}
          title={`Operations per second on ${node}`}
          shaded={shaded}
          seconds={seconds}
          format={formatRate}
          topMin={5}
          quiet={<SendOne />}
          lines={[
            rates("reads", "var(--accent)"),
            rates("writes", "#0ea5a0"),
            rates("deletes", "#8e6a5b"),
            rates("listings", "#c084fc"),
            ...(hasFailed ? [rates("failed", "var(--bad-mark)")] : []),
          ]}
        />
        <Chart
          title={`Latency on ${node}`}
          shaded={shaded}
          seconds={seconds}
          format={formatLatencyMs}
          topMin={1}
          quiet={<p>No requests to measure.</p>}
          lines={[
            latencies("read", "p50", "var(--accent)"),
            latencies("read", "p99", "#c084fc"),
            latencies("write", "p50", "#0ea5a0"),
            latencies("write", "p99", "#e08c00"),
          ]}
        />
      </div>
      <ProcessCharts node={node} points={points} seconds={seconds} shaded={shaded} />
      {lacksPast && (
        <p class="soft">
          The charts begin when this page was opened, because the history of {node} is not
          available.
        </p>
      )}
    </>
  );
}

function SendOne() {
  return (
    <>
      <p>No requests to show. Send one:</p>
      <code>curl -X PUT {window.location.origin}/v1/kv/demo/hello -d hi</code>
    </>
  );
}
