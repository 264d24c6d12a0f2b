/** Details of caches and linked buckets. Renders nothing if there are none. */
import type { CacheReport, CacheSummary, LinkSummary } from "../../administration/reports.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { atShownNode, useLive } from "../live/live.ts";
import { Card } from "../parts/card.tsx";
import { formatCount, formatPercent, listed } from "../parts/format.ts";
import { useAnswer } from "../parts/loaded.ts";
import { Meter } from "../parts/meter.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";

const EVERY_MS = 2000;

const CACHE_COLUMNS: readonly Column<CacheSummary>[] = [
  column("Cache", ({ bucket }) => bucket),
  column("Policy", ({ policy }) => policy),
  column("In use", ({ bytes, roomBytes }) => (
    <Meter part={bytes / roomBytes} words={`${formatBytes(bytes)} of ${formatBytes(roomBytes)}`} />
  )),
  numbers("Keys", ({ keys }) => formatCount(keys)),
  column("Hits", hitsOf),
  numbers(
    "Evicted",
    ({ evictions }) => formatCount(evictions),
    "Keys evicted before their expiry to free memory",
  ),
];

function hitsOf({ hits, misses }: CacheSummary) {
  const reads = hits + misses;
  if (reads === 0) return <span class="soft">none yet</span>;
  const part = hits / reads;
  return <Meter part={part} words={`${formatPercent(part)} of ${formatCount(reads)}`} />;
}

export function Caches() {
  const { value } = useAnswer<CacheReport>("/v1/caches", { everyMs: EVERY_MS });
  if (value === undefined || value.caches.length === 0) return null;
  const { caches, silent } = value;
  return (
    <Card title="Caches" beside={silent.length > 0 && <span>without {listed(silent)}</span>}>
      <Table
        label="Caches"
        columns={CACHE_COLUMNS}
        rows={caches}
        keyOf={({ bucket }) => bucket}
        hasCards
      />
    </Card>
  );
}

const LINK_COLUMNS: readonly Column<LinkSummary>[] = [
  column("Bucket", ({ bucket }) => bucket),
  column("Cluster", ({ cluster }) => cluster),
  column("State", ({ state, why }) => (
    <span class="wraps">{why === "" ? state : `${state}: ${why}`}</span>
  )),
  numbers("Lag", ({ lagSeconds }) => `${formatCount(lagSeconds)} s`),
];

/** As the node that the page shows sees them. */
export function useLinks(): readonly LinkSummary[] | undefined {
  const path = atShownNode("/v1/links", useLive());
  const { value } = useAnswer<{ links: readonly LinkSummary[] }>(path, {
    everyMs: EVERY_MS,
  });
  return value?.links;
}

export function Links({ links }: { readonly links: readonly LinkSummary[] }) {
  if (links.length === 0) return null;
  return (
    <Card title="Linked clusters">
      <Table
        label="Linked clusters"
        columns={LINK_COLUMNS}
        rows={links}
        keyOf={({ bucket, addresses }) => `${bucket} ${addresses[0]}`}
        hasCards
      />
    </Card>
  );
}
