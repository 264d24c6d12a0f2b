/** docs/reference/bucket-properties.md. The type checker demands a row for each member of `BucketProperties`. */
import {
  CACHE_BYTES_MAX,
  CACHE_BYTES_MIN,
  LINKS_MAX,
  SIBLINGS_MAX_MAX,
  VALUE_BYTES_MAX_MAX,
} from "../../../src/cluster/local/buckets/property-rules.ts";
import { CACHE_BYTES, N_MAX } from "../../../src/http/admin/bucket-routes.ts";
import { TTL_MS_MAX } from "../../../src/http/request/header-values.ts";
import {
  type BucketProperties,
  type CachePolicy,
  DEFAULT_BUCKET_PROPERTIES,
} from "../../../src/quorum/operation.ts";
import { WHOLE_VALUE_BYTES_MAX } from "../../../src/quorum/whole-value.ts";
import { code, count, duration, page, problem, size, table } from "./markdown.ts";

type Property = readonly [command: string, values: string, meaning: string];

const SWITCH = "`true`, `false`";

export const PROPERTIES: Readonly<Record<keyof BucketProperties, Property>> = {
  n: [
    "--n",
    `1 to ${N_MAX}`,
    "The replication factor. A cluster with fewer nodes keeps one replica on each node. A change moves data, as a layout change does, and is refused if that [cannot fit](cluster.md#layout-changes). A strong bucket must be empty to change it.",
  ],
  conflicts: [
    "--conflicts",
    "`siblings`, `lww`",
    "`siblings` keeps all [concurrent values](../consistency.md#concurrent-writes), and `lww` (last write wins) only the latest.",
  ],
  blindPut: [
    "--blind-put",
    "`supersede`, `sibling`",
    "The effect of a PUT without a causal context. `supersede` replaces the values that its coordinator holds. `sibling` adds the new value beside them.",
  ],
  consistency: [
    "--consistency",
    "a [level](rest.md#consistency-levels) other than `STRONG`",
    "The consistency level of requests that name none. Strong buckets and caches ignore it.",
  ],
  strict: ["--strict", SWITCH, "Turns the sloppy quorum off: fallback nodes do not count."],
  strong: [
    "--strong",
    SWITCH,
    "Makes each key [linearizable](../consistency.md#strong-buckets). [Changing it](kinds-of-bucket.md#change-the-kind) needs an empty bucket.",
  ],
  kindChosen: [
    "hutch buckets show --json",
    SWITCH,
    "Whether someone has [chosen the kind](../from-redis.md#choose-a-bucket). If not, the first Redis write makes the bucket strong. Send it only with the other properties of a GET or a backup, whose default values are otherwise a choice.",
  ],
  cache: [
    "--cache, --cache-policy",
    '`null`, or `{"bytesMax": …, "policy": …}`',
    `Makes the bucket a [cache](../buckets.md#caches) with [eviction](#eviction-policies). \`bytesMax\` is its memory on each node, ${size(CACHE_BYTES_MIN)} to ${size(CACHE_BYTES_MAX)} (default ${size(CACHE_BYTES)}).`,
  ],
  ttl: [
    "--ttl",
    `seconds, up to ${duration(TTL_MS_MAX)}`,
    "The time to live of writes that name none. A `PATCH` applies it only to a new key. 0 means no expiry.",
  ],
  siblingsMax: [
    "--siblings-max",
    `1 to ${count(SIBLINGS_MAX_MAX)}`,
    "The most concurrent values of one key.",
  ],
  valueBytesMax: [
    "--value-bytes-max",
    `1 byte to ${size(VALUE_BYTES_MAX_MAX)}`,
    `The largest value. Above ${size(WHOLE_VALUE_BYTES_MAX)} the bucket stores [large values](../buckets.md#large-values) in chunks. The node setting \`value-bytes-max\` caps it.`,
  ],
  links: [
    "hutch link",
    `up to ${LINKS_MAX} clusters`,
    "The clusters that [replicate this bucket](../two-data-centres.md). Each is a string of one or more URLs with commas.",
  ],
  quotaBytes: [
    "--quota-bytes",
    "a size, or 0 for none",
    "A [soft quota](../tenants.md#quotas) on the estimated bytes.",
  ],
  expiryEvents: [
    "--expiry-events",
    SWITCH,
    "Watches [report each key that expires](guarantees.md#expiry-events).",
  ],
  readOnly: [
    "--read-only",
    SWITCH,
    `A client's write is ${problem("read-only")}. Linked clusters still write to the bucket. A restore can write to it only if it has no links.`,
  ],
  impliedLinks: [
    "hutch link",
    "an object",
    "`hutch link` notes here which links it has added by itself, and `hutch unlink` reads these notes.",
  ],
};

const POLICIES: Readonly<Record<CachePolicy, string>> = {
  lru: "the least recently used key; this is the default",
  lfu: "the least frequently used key, by approximate counts that decay",
  fifo: "the oldest key",
  "volatile-ttl":
    "the key that expires soonest; keys without a TTL stay, and writes fail when only they are left",
  "no-eviction": `no key; the write is ${problem("cache-full")}`,
};

const INTRO = `A [new bucket](security.md#missing-buckets) has the defaults below. \`hutch buckets set NAME\` and [\`PATCH /v1/buckets/NAME\`](rest.md#buckets) create it if necessary, and change the named properties for the whole cluster. \`PUT\` also resets the others to their defaults, and is refused if it omits the \`links\` or \`readOnly\` that a bucket has. One that names no kind keeps \`"strong": false\`, and the \`strong\` that a Redis write has set.`;

const COMBINATIONS = `These combinations are ${problem("bad-property")}:

- \`strong\` or \`expiryEvents\` with \`cache\`
- \`strong\` or \`cache\` with \`links\`
- \`cache\` with \`readOnly\`
- \`valueBytesMax\` above ${size(WHOLE_VALUE_BYTES_MAX)} with \`cache\`, \`links\` or \`readOnly\`
- a \`consistency\` that needs more replicas than \`n\`, or has \`sloppy=?1\` with \`strict\`
- \`cache\` with an \`n\` other than 1, or with more memory than the other caches leave of the setting \`cache-bytes\`
- \`strong\` on a node with \`fsync=os\`, or with a \`gc-delay\` below 10 s

A request may also carry \`"merge": true\`, which is not stored. It allows a new link although both clusters already hold keys in the bucket.`;

export function bucketPropertiesPage(): string {
  const rows = Object.entries(PROPERTIES).map(([name, [command, values, meaning]]) => {
    const value =
      DEFAULT_BUCKET_PROPERTIES[name as keyof BucketProperties] ??
      { quotaBytes: 0, expiryEvents: false, kindChosen: false }[name] ??
      null;
    return [code(name), code(command), code(JSON.stringify(value)), values, meaning];
  });
  return page(
    "scripts/manual/reference/bucket-properties.ts",
    "# Bucket properties",
    INTRO,
    table(["property", "command line", "default", "values", "meaning"], rows),
    "Responses leave out `impliedLinks`, `quotaBytes` and `expiryEvents` until they are set.",
    "## Combinations",
    COMBINATIONS,
    "## Eviction policies",
    table(
      ["policy", "a full cache evicts"],
      Object.entries(POLICIES).map(([name, victim]) => [code(name), victim]),
    ),
  );
}
