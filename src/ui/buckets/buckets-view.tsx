/** All buckets with kind, size and properties, one page at a time. Each name links to the bucket's keys. */
import { useState } from "preact/hooks";
import { formatBytes } from "../../base/text/rounded.ts";
import { isKnownSize, isOldSize } from "../../base/text/uncounted.ts";
import { bucketsThere } from "../keys/key-client.ts";
import { hashOf } from "../keys/keys-place.ts";
import { Choice } from "../parts/choice.tsx";
import { counted, formatCount, sinceText } from "../parts/format.ts";
import { useLoaded } from "../parts/loaded.ts";
import { Pager } from "../parts/pager.tsx";
import { type Column, Table, column, numbers } from "../parts/table.tsx";
import { Failure } from "../parts/work.tsx";
import {
  type BucketFacts,
  type BucketOrder,
  kindOf,
  propertiesOf,
  selectBuckets,
} from "./bucket-facts.ts";

const PAGE_BUCKETS = 50;
const EVERY_MS = 10_000;

const ORDERS = [
  ["name", "Name"],
  ["bytes", "Size"],
  ["keys", "Keys"],
] as const;

const COLUMNS: readonly Column<BucketFacts>[] = [
  column("Bucket", ({ name }) => (
    <a class="wraps" href={hashOf({ bucket: name })}>
      {name}
    </a>
  )),
  column("Kind", kindOf),
  numbers("Keys", ({ size }) => (isKnownSize(size) ? formatCount(size.keys) : "–")),
  numbers("Size", ({ size }) => (isKnownSize(size) ? formatBytes(size.bytes) : "–")),
  column("Counted", ({ size }) =>
    isOldSize(size) ? (
      <span class="tags">
        <span class="is-warn">{sinceText(size.ageMs)}</span>
      </span>
    ) : (
      size?.ageMs !== undefined && <span class="soft">just now</span>
    ),
  ),
  column("Properties", (bucket) => (
    <span class="tags">
      {propertiesOf(bucket).map((property) => (
        <span key={property}>{property}</span>
      ))}
      {isOverQuota(bucket) && <span class="is-bad">quota exceeded</span>}
    </span>
  )),
];

const isOverQuota = ({ size, quotaBytes }: BucketFacts): boolean =>
  !!quotaBytes && size !== undefined && size.bytes > quotaBytes;

export function BucketsView() {
  const { value, error, again } = useLoaded("buckets", bucketsThere, { everyMs: EVERY_MS });
  return (
    <>
      <div class="page-head">
        <h1>Buckets</h1>
        <p>
          Key counts and sizes are estimates. Properties at their defaults are omitted;{" "}
          <code>hutch buckets set</code> changes them.
        </p>
      </div>
      <Failure words={error} onAgain={again} />
      {value === undefined && error === "" && <p aria-busy="true">Loading…</p>}
      {value?.length === 0 && (
        <p class="card empty">
          There are no buckets. The first write creates one, unless its token lacks the role admin.
        </p>
      )}
      {value !== undefined && value.length > 0 && <BucketList buckets={value} />}
    </>
  );
}

function BucketList({ buckets }: { readonly buckets: readonly BucketFacts[] }) {
  const [filter, setFilter] = useState("");
  const [order, setOrder] = useState<BucketOrder>("name");
  const [chosenPage, setPage] = useState(1);
  const selected = selectBuckets(buckets, filter, order);
  const pageCount = Math.max(1, Math.ceil(selected.length / PAGE_BUCKETS));
  const page = Math.min(chosenPage, pageCount);
  const rows = selected.slice((page - 1) * PAGE_BUCKETS, page * PAGE_BUCKETS);
  const turnTo = (number: number) => (): void => setPage(number);
  return (
    <section class="card stack">
      <div class="bucket-search" role="search">
        <label class="field">
          Filter by name or kind
          <input
            type="search"
            value={filter}
            autocomplete="off"
            spellcheck={false}
            onInput={({ currentTarget }) => (setFilter(currentTarget.value), setPage(1))}
          />
        </label>
        <Choice
          name="Sort by"
          value={order}
          options={ORDERS}
          onChange={(chosen) => (setOrder(chosen), setPage(1))}
        />
      </div>
      <p class="soft" role="status">
        {selected.length < buckets.length && `${formatCount(selected.length)} of `}
        {counted(buckets.length, "bucket")}
      </p>
      {rows.length > 0 && (
        <Table label="Buckets" columns={COLUMNS} rows={rows} keyOf={({ name }) => name} hasCards />
      )}
      <Pager
        position={`Page ${page} of ${pageCount}`}
        back={page > 1 ? turnTo(page - 1) : undefined}
        next={page < pageCount ? turnTo(page + 1) : undefined}
      />
    </section>
  );
}
