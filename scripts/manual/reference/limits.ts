/** docs/reference/limits.md. The figures come from the constants that the code enforces; a new limit needs a row here. */
import * as workers from "../../../src/adapters/workers/kv-namespace.ts";
import { BUCKET_NAME } from "../../../src/base/bucket-name.ts";
import { SERIES_MAX } from "../../../src/base/telemetry/metrics.ts";
import { OLD_LISTENERS_MAX } from "../../../src/bun/socket/http-server.ts";
import { CLIENTS_MAX } from "../../../src/bun/socket/redis-listener.ts";
import { PARTS_MAX } from "../../../src/causality/change-parts.ts";
import { CHANGES_MAX } from "../../../src/causality/change.ts";
import * as doctor from "../../../src/cli/admin/doctor-report.ts";
import { LOCAL_NODES_MAX } from "../../../src/cli/cluster/cluster-plan.ts";
import { MACHINES_MAX } from "../../../src/cli/init/machines.ts";
import { FILE_BYTES_MAX } from "../../../src/cli/keys/import-folder.ts";
import { CORES_MAX } from "../../../src/cli/serve/core-folders.ts";
import { DECODED_BYTES_MAX } from "../../../src/client/values/content-encoding.ts";
import { keyValuesBytesMax } from "../../../src/ports/memory-shares.ts";
import { SMALL_REWRITE_BYTES_MAX } from "../../../src/quorum/large-rewrite.ts";
import { REWRITING_BYTES_MAX, SLOTLESS_REWRITES_MAX } from "../../../src/quorum/rewrite-budget.ts";
import * as lease from "../../../src/client/operations/lease.ts";
import * as prefixFilter from "../../../src/storage/table/prefix-filter.ts";
import * as sidecar from "../../../src/sidecar/limits.ts";
import { UPLOAD_SILENT_MS } from "../../../src/client/operations/upload.ts";
import { RECENT_BYTES_MAX } from "../../../src/base/collections/recent-reads.ts";
import { JOBS_MAX } from "../../../src/cluster/interface/admin/admin-jobs.ts";
import { SURVEYED_PER_SECOND_MAX } from "../../../src/cluster/interface/admin/paced-survey.ts";
import { INLINE_DESCRIPTORS_MAX, RECOUNT_MS } from "../../../src/bun/meters/descriptor-counts.ts";
import { NODE_ROWS_MAX } from "../../../src/cli/admin/node-rows.ts";
import * as survey from "../../../src/cluster/interface/admin/node-survey.ts";
import * as buckets from "../../../src/cluster/local/buckets/bucket-limits.ts";
import * as properties from "../../../src/cluster/local/buckets/property-rules.ts";
import { METERED_BUCKETS_MAX } from "../../../src/cluster/whole-buckets/sizes/local-sizes.ts";
import { CACHES_MAX } from "../../../src/cluster/keys/cache/cache-counts.ts";
import { QUEUE_BYTES_MAX } from "../../../src/cluster/whole-buckets/broadcast/shared-channels.ts";
import { HINTS_BYTES_MAX } from "../../../src/cluster/local/hints/hint-store.ts";
import { SCANNED_KEYS_MAX } from "../../../src/cluster/whole-buckets/listing/live-scan.ts";
import { PAGE_VALUE_BYTES_MAX } from "../../../src/cluster/whole-buckets/listing/page-builder.ts";
import { SCAN_BYTES_MAX } from "../../../src/cluster/whole-buckets/listing/scan-memory.ts";
import { LINK_IDLE_MS, LINKS_KEPT } from "../../../src/cluster/peers/peer-client.ts";
import * as keyRing from "../../../src/cluster/peers/sealed/key-ring.ts";
import { CLAIMED_WRITES_MAX } from "../../../src/cluster/local/replica/claims.ts";
import { IDEMPOTENCY_WINDOW_MS } from "../../../src/cluster/local/replica/idempotency.ts";
import {
  SUSPECTS_BYTES_MAX,
  SUSPECTS_COUNT_MAX,
  SUSPECTS_KEPT_MS,
} from "../../../src/cluster/repair/tombstones/suspect-store.ts";
import { SETTINGS } from "../../../src/config.ts";
import { STRAY_BODY_BYTES_MAX } from "../../../src/http/exchange/option-rule.ts";
import { BODY_BOUNDS } from "../../../src/http/exchange/json-body.ts";
import { KEY_BYTES_MAX } from "../../../src/http/exchange/key-path.ts";
import { SUBSCRIBERS_MAX, TRANSFERS_MAX } from "../../../src/http/exchange/services.ts";
import { WATCHED_BUCKETS_MAX, WATCHES_MAX } from "../../../src/http/exchange/watch-streams.ts";
import * as deletion from "../../../src/administration/prefix-deletion.ts";
import { PLACE_BYTES } from "../../../src/http/exchange/streams.ts";
import { FAILING_LINKS_MAX } from "../../../src/http/findings/node-facts.ts";
import * as admission from "../../../src/http/gate/admission.ts";
import { LIST_LIMIT_MAX } from "../../../src/http/keys/list-routes.ts";
import * as unstorage from "../../../src/http/keys/unstorage-routes.ts";
import { LISTENERS_MAX } from "../../../src/http/observe/live-feed.ts";
import { STREAMS_MAX } from "../../../src/http/request/answer-places.ts";
import * as headers from "../../../src/http/request/header-values.ts";
import { DEFAULT_HTTP_LIMITS as http } from "../../../src/http/request/limits.ts";
import { JSON_DEPTH_MAX } from "../../../src/http/text/json-text.ts";
import { SCOPES_MAX, TOKENS_MAX } from "../../../src/http/tokens/token-file.ts";
import { DEFAULT_BUCKET_PROPERTIES as bucket, FIRST_PAGE } from "../../../src/quorum/operation.ts";
import { WHOLE_VALUE_BYTES_MAX } from "../../../src/quorum/whole-value.ts";
import { HEADING_LENGTH_MAX } from "../../../src/records/heading.ts";
import { CARRIED_BYTES_MAX } from "../../../src/redis/bucket-commands.ts";
import {
  CHANNEL_BYTES_MAX,
  MESSAGE_BYTES_MAX,
} from "../../../src/redis/pubsub/channel-commands.ts";
import * as channels from "../../../src/redis/pubsub/channels.ts";
import * as lua from "../../../src/redis/lua/operators.ts";
import { SCRIPT_LENGTH_MAX } from "../../../src/redis/lua/script.ts";
import * as manyKeys from "../../../src/redis/many-keys.ts";
import * as gathered from "../../../src/redis/connection/gathered-replies.ts";
import * as transaction from "../../../src/redis/connection/open-transaction.ts";
import { REPLY_BYTES_MAX } from "../../../src/redis/reply.ts";
import { BACKLOG_BYTES_MAX, WORDS_MAX } from "../../../src/redis/connection/resp-connection.ts";
import { AHEAD_BYTES_MAX, AHEAD_MS_MAX } from "../../../src/redis/names-ahead.ts";
import { CURSORS_MAX, PAGE_KEYS } from "../../../src/redis/scan-cursors.ts";
import { SCRIPTS_MAX } from "../../../src/redis/scripts.ts";
import * as subscriber from "../../../src/redis/pubsub/subscriber.ts";
import { ACTIVE_LAYOUTS_MAX } from "../../../src/ring/layout-history.ts";
import { LAYOUT_MEMBERS_MAX } from "../../../src/ring/layout.ts";
import { PARTITION_COUNT_MAX, PARTITION_COUNT_MIN } from "../../../src/ring/partition.ts";
import * as storage from "../../../src/storage/options.ts";
import { SNAPSHOTS_MAX } from "../../../src/storage/snapshot-files.ts";
import { code, count, duration, page, problem, size, table } from "./markdown.ts";
import { READING_EXPORTS_MAX } from "../../../src/cluster/whole-buckets/listing/export-turn.ts";
import * as held from "../../../src/http/gate/held-refusals.ts";
import * as sharedSlots from "../../../src/http/gate/shared-slots.ts";
import * as bodyRoom from "../../../src/http/request/body-room.ts";
import { LARGE_BYTES_MIN } from "../../../src/http/request/large-answers.ts";
import {
  HEAVY_PATIENCE_MS,
  BUDGET_MS,
  HEAVY_WAITING_MAX,
} from "../../../src/http/gate/heavy-calls.ts";

type Limit = readonly [subject: string, limit: string, beyond: string];

const TOO_LARGE = problem("value-too-large");
const BAD_REQUEST = problem("bad-request");
const OVERLOADED = problem("overloaded");
const REDIS_ERROR = "an error";

// prettier-ignore
const SECTIONS: Readonly<Record<string, readonly Limit[]>> = {
  "Keys and values": [
    ["key", `${size(SETTINGS.keyBytesMax.default)}; up to ${size(KEY_BYTES_MAX)} with the setting \`key-bytes-max\``, `${problem("key-too-long")}, or in a batch ${problem("bad-key")}`],
    ["value", `${size(bucket.valueBytesMax)}; up to ${size(properties.VALUE_BYTES_MAX_MAX)} with the property \`valueBytesMax\``, TOO_LARGE],
    ["value in a batch, an import of plain records, a `POST`, a `PATCH` or a Redis command", `the bucket's limit, and at most ${size(WHOLE_VALUE_BYTES_MAX)}`, TOO_LARGE],
    ["metadata of a value, names included", size(http.metadataBytesMax), problem("metadata-too-large")],
    ["siblings of a key", `${bucket.siblingsMax}; up to ${count(properties.SIBLINGS_MAX_MAX)} with the property \`siblingsMax\``, problem("too-many-siblings")],
    ["all siblings of a key together, without large values", size(storage.VALUE_BYTES_MAX), problem("too-many-siblings")],
    ["the same, or one whole value, under a low `memory-limit`", [256, 512, 1024].map((mib) => `${Math.floor(keyValuesBytesMax({ isOver: false, limitBytes: mib * 2 ** 20 }) / 2 ** 20)} MiB at ${size(mib * 2 ** 20)}`).join(", "), `${problem("too-many-siblings")}, or ${TOO_LARGE}`],
    ["a line of a restore or an import", "twice that", "the key fails with `value-too-large`, and the others continue"],
    ["TTL", `at least ${duration(headers.TTL_MS_MIN)}, in whole milliseconds, and ends before the year 10000`, problem("bad-ttl")],
    ["changes in one `PATCH`", count(CHANGES_MAX), TOO_LARGE],
    ["counters, members and fields of one CRDT", count(PARTS_MAX), TOO_LARGE],
  ],
  Buckets: [
    ["bucket name", code(BUCKET_NAME.source), problem("bad-bucket")],
    ["buckets with properties other than the defaults", count(buckets.CONFIGURED_BUCKETS_MAX), problem("too-many-buckets")],
    ["buckets with such properties, before a first Redis write [makes one strong](../from-redis.md#choose-a-bucket)", count(buckets.AUTOMATIC_BUCKETS_MAX), problem("too-many-buckets")],
    ["buckets in `GET /v1/buckets`", count(buckets.LISTED_BUCKETS_MAX), "a further bucket works, but only `?complete=1` and backups list it"],
    ["buckets in `hutch_bucket_keys` and `hutch_bucket_bytes`", count(METERED_BUCKETS_MAX), "the smaller buckets are left out"],
    ["bucket deletions within `gc-delay`", count(buckets.DELETED_BUCKETS_MAX), problem("too-many-buckets")],
    ["all caches of a node", `${count(CACHES_MAX)} caches, and ${size(SETTINGS.cacheBytes.default)} (\`cache-bytes\`); only [a share of \`memory-limit\`](sizing.md#memory-for-caches) is guaranteed`, `a cache that does not fit is ${problem("bad-property")}; a node without memory for one more cache refuses its writes with ${problem("cache-full")}`],
  ],
  "HTTP requests": [
    ["duration of a request without `X-Timeout`, not counting the time that an [expensive call waits](#where-a-request-waits)", `${duration(SETTINGS.requestTimeoutMs.default)} (\`request-timeout\`)`, `${problem("read-timeout")} or \`write-indeterminate\``],
    ["`X-Timeout`", `${duration(SETTINGS.requestTimeoutMaxMs.default)} (\`request-timeout-max\`)`, problem("bad-timeout")],
    ["time in which a retry is recognised", duration(IDEMPOTENCY_WINDOW_MS), "the retry may be applied as a new write"],
    ["unfinished or refused writes whose [claims](../internals/decisions/writes.md#claims) a node remembers", count(CLAIMED_WRITES_MAX), "the oldest are forgotten, and retries then wait for the silent nodes that had begun them"],
    ["idle connection", `${duration(SETTINGS.idleTimeoutMs.default)} (\`idle-timeout\`)`, "the node closes it"],
    ["URL and headers together", "16 KiB, a limit of Bun's HTTP server", "HTTP 431"],
    ["query parameters", String(http.queryParametersMax), BAD_REQUEST],
    ["body of a write that takes none", size(STRAY_BODY_BYTES_MAX), "it is not searched for options, and `X-Ignored` names it"],
    ["`X-Causal-Context`", size(http.contextBytesMax), problem("bad-context")],
    ["`Content-Type`, `Content-Encoding` and `Idempotency-Key`", `${size(headers.CONTENT_TYPE_LENGTH_MAX)}, ${size(headers.CONTENT_ENCODING_LENGTH_MAX)} and ${size(headers.IDEMPOTENCY_KEY_LENGTH_MAX)}`, BAD_REQUEST],
    ["ETags in one condition", String(headers.ETAGS_MAX), BAD_REQUEST],
    ["JSON body, except that of a batch, an import or a `PATCH` of a key", `${size(http.jsonBytesMax)} and ${count(BODY_BOUNDS.valuesMax!)} values`, TOO_LARGE],
    ["JSON without its long strings", "4 MiB and 16,384 values; 65,536 values in a `PATCH` of a key or an imported record", "HTTP 413"],
    ["nesting of a JSON body", `${JSON_DEPTH_MAX} levels`, problem("bad-json")],
    ["JSON", "no `__proto__`", "HTTP 400"],
    ["upload rate", `at least ${size(http.bodyBytesPerSecondMin)} a second on average, after ${duration(http.bodyGraceMs)}`, problem("body-timeout")],
    ["slow uploads at once", `${count(http.slowBodiesPerAddressMax)} from one address, ${count(http.slowBodiesMax)} in all`, problem("body-timeout")],
    ["arrival of URL and headers", "12 s after connecting, or `idle-timeout` for later requests", "the connection is closed"],
    ["body without a `Content-Length`", "the free memory, which it reserves in doubling steps as it arrives", problem("overloaded")],
    ["body of a rejected request", "read for 64 MiB or 5 s", "the connection is closed"],
    [`response of ${size(LARGE_BYTES_MIN)} or more`, "read at 4 KiB/s after 5 s, or within 5 s when memory is short", "the connection is closed"],
  ],
  "Batches, listings and imports": [
    ["batch", `${count(http.batchOperationsMax)} operations and ${size(http.batchBytesMax)}`, TOO_LARGE],
    ["values that one batch reads", size(http.batchAnswerBytesMax), `each further read is ${TOO_LARGE}`],
    ["`limit` of a listing", `${count(FIRST_PAGE.limit)} by default, at most ${count(LIST_LIMIT_MAX)}`, BAD_REQUEST],
    ["one page of a listing", `${size(PAGE_VALUE_BYTES_MAX)} of values, or ${count(SCANNED_KEYS_MAX)} scanned keys and tombstones`, "the page ends early, with a cursor"],
    ["separators (`/`, `:`, `#` and the vertical bar) that [speed up a listing by prefix](../buckets.md#groups)", `the first ${prefixFilter.DEPTH_MAX}; fewer in an SSTable whose keys, of all buckets together, average more than ${prefixFilter.PREFIXES_PER_KEY_MAX} distinct prefixes each`, "the listing is complete but slower, because it seeks in every partition that has the shorter prefix. Many keys such as `7/photos/2027/01/a.jpg` can thus slow down `app:prod:user:7:` in another bucket. Use fewer separators, or groups."],
    ["keys in a listing for unstorage", count(unstorage.KEYS_MAX), TOO_LARGE],
    ["record of an import", size(http.importLineBytesMax), "the record fails; a JSON import continues, and a CSV import reads no further"],
    ["header row of a CSV import", size(HEADING_LENGTH_MAX), "the import is refused"],
    ["file in an imported folder", size(FILE_BYTES_MAX), "the file fails; use `hutch put --file`"],
    ["failed records that `/v1/import` lists", count(http.importErrorsMax), "further failures are only counted; `hutch import` lists all"],
  ],
  "Load on one node": [
    ["exports, streamed listings and responses with more than 1 MiB of values at once", `${STREAMS_MAX}, where a response counts once for each ${size(PLACE_BYTES)}; half for one token`, OVERLOADED],
    ["transfers of large values at once", `${TRANSFERS_MAX}, where an upload counts as four; half for one token`, OVERLOADED],
    ["watches at once", `${count(WATCHES_MAX)}, or as memory and file descriptors allow (\`watches-max\`); half for one token`, OVERLOADED],
    ["watched buckets at once", `${WATCHED_BUCKETS_MAX}; half for one token`, OVERLOADED],
    ["subscriptions over HTTP at once", `${SUBSCRIBERS_MAX}; half for one token`, OVERLOADED],
    ["live feeds of the dashboard at once", `${LISTENERS_MAX}; half for one token`, OVERLOADED],
    ["deletions by prefix at once", String(deletion.DELETIONS_RUNNING_MAX), OVERLOADED],
    ["deletions by prefix that [wait for a member](tenants.md#while-a-member-is-down)", count(deletion.DELETIONS_WAITING_MAX), "a further job deletes the keys that it can list, and fails"],
    ["ended deletions by prefix that are remembered", String(deletion.DELETIONS_KEPT_MAX), "the oldest job that has ended is forgotten"],
    ["deletion by prefix of keys that go [one by one](../tenants.md#delete-many-keys)", `${count(deletion.DELETED_KEYS_PER_SECOND)} keys a second`, "the jobs wait"],
    ["keys that the dry run of a deletion counts", count(deletion.DELETION_COUNTED_KEYS_MAX), "the count is marked as not exact"],
    ["administrative jobs at once", String(JOBS_MAX), OVERLOADED],
    ["nodes asked for their figures or findings", `${SURVEYED_PER_SECOND_MAX} a second on average`, "a larger cluster reuses the last responses, for 16 s at 1,000 nodes"],
    ["nodes listed by `hutch status`, `ring` and `layout`", String(NODE_ROWS_MAX), "the most affected are listed and the rest summarised; `--all` lists every node"],
    ["check of all nodes for findings", `${survey.SURVEY_REQUESTS_MAX} nodes at once, ${survey.SURVEY_MS_MAX / 1000} s in all`, "the finding `node-not-checked` names the rest"],
    ["failing links that one node reports for findings", String(FAILING_LINKS_MAX), "the rest appear once these work"],
    ["`hutch doctor --out`", `${doctor.REPORT_NODES_AT_ONCE} nodes at once, ${doctor.REPORT_MS_MAX / 1000} s in all`, "`missing` in the file names the rest"],
    ["idle connections that a node keeps open to other nodes", String(LINKS_KEPT), `the others close after ${LINK_IDLE_MS / 1000} to ${(2 * LINK_IDLE_MS) / 1000} s without a request, and reopen on demand`],
    ["earlier certificates of a node that still have HTTP requests", count(OLD_LISTENERS_MAX), "the requests that use the oldest certificate are aborted"],
  ],
  Redis: [
    ["key", `${size(SETTINGS.redisKeyBytesMax.default)} (\`redis-key-bytes-max\`)`, REDIS_ERROR],
    ["string, hash, list, set or sorted set", `the bucket's limit for a value, ${size(bucket.valueBytesMax)} by default`, REDIS_ERROR],
    ["arguments of a command", count(WORDS_MAX), "a protocol error"],
    ["reply, and the values that one command reads", size(REPLY_BYTES_MAX), REDIS_ERROR],
    ["values of other keys that a writing command reads", size(CARRIED_BYTES_MAX), REDIS_ERROR],
    ["CPU time of a command or script", `${count(SETTINGS.redisWorkMax.default)} units of work (\`redis-work-max\`), about 2 s; more if the bucket allows larger values`, `${REDIS_ERROR}, and nothing is stored`],
    ["memory of a script and its reply", "the free memory below 80 % of `memory-limit`; a joined string counts twice, and a reply five times", `${REDIS_ERROR}, and nothing is stored`],
    ["commands and values above 64 KiB", "the memory left under `memory-limit`; an unanswered command counts five times", `${REDIS_ERROR}, or HTTP 503`],
    ["Lua script", `${size(SCRIPT_LENGTH_MAX)} of source and ${lua.DEPTH_MAX} nested calls`, REDIS_ERROR],
    ["scripts that a node caches", `${count(SCRIPTS_MAX)}, within [a share of \`memory-limit\`](sizing.md#memory-for-caches)`, "the oldest is evicted"],
    ["transaction", `${count(transaction.QUEUED_MAX)} commands and ${size(transaction.QUEUED_BYTES_MAX)}`, "`EXEC` discards it"],
    ["commands that wait while their client reads no replies", `${size(BACKLOG_BYTES_MAX)}, which count twice against \`memory-limit\`, and leave an eighth of it to other requests`, "the node stops reading, and logs `redis_pipeline_stalled`"],
    ["pipeline or transaction over HTTP", `a body of ${size(http.batchBytesMax)}, or of the bucket's \`value-bytes-max\` if that is more`, TOO_LARGE],
    ["transactions and HTTP pipelines that gather large replies at once", `one above ${size(gathered.SMALL_BYTES_MAX)}`, "the others wait"],
    ["keys in `WATCH`", String(transaction.WATCHED_MAX), REDIS_ERROR],
    ["keys in the reply to `KEYS`", count(manyKeys.KEYS_MAX), `${REDIS_ERROR}; use \`SCAN\``],
    ["open `SCAN` cursors on a node", count(CURSORS_MAX), "the oldest scan has to start again, unless its cursor [stays valid](redis.md#scans)"],
    ["names that `SCAN` reads ahead", `${count(PAGE_KEYS)} for one scan, for ${AHEAD_MS_MAX / 1000} s; ${size(AHEAD_BYTES_MAX)} on a node, within [a share of \`memory-limit\`](sizing.md#memory-for-caches)`, "further scans list each page by itself, which is slower"],
    ["connections to the Redis port of a node", `${count(CLIENTS_MAX)}, or fewer if file descriptors run short`, REDIS_ERROR],
    ["pub/sub message and channel name", `${size(MESSAGE_BYTES_MAX)} and ${size(CHANNEL_BYTES_MAX)}`, REDIS_ERROR],
    ["subscriptions on a node", `${count(channels.SUBSCRIPTIONS_MAX)}, with ${size(channels.WILDCARD_BYTES_MAX)} of patterns after their fixed prefixes`, REDIS_ERROR],
    ["names in the reply to `PUBSUB CHANNELS`", count(channels.NAMES_MAX), REDIS_ERROR],
    ["unread messages", `${size(subscriber.PENDING_BYTES_MAX)} for one subscriber, or ${size(subscriber.SOFT_PENDING_BYTES_MAX)} during ${subscriber.SOFT_PENDING_MS_MAX / 1000} s; ${size(subscriber.NODE_PENDING_BYTES_MAX)} for a node`, "the subscriber is disconnected"],
    ["messages that wait for another node", size(QUEUE_BYTES_MAX), "further messages to that node are dropped, and their subscribers there are disconnected"],
  ],
  "Cluster and operations": [
    ["nodes in a cluster", `${count(LAYOUT_MEMBERS_MAX)}`, "the layout change is refused"],
    ["machines of `hutch init`", `${MACHINES_MAX}`, "the command is refused"],
    ["nodes on one machine", `${CORES_MAX} with \`--cores\`, ${LOCAL_NODES_MAX} with \`hutch cluster\``, "the command is refused"],
    ["partitions", `${count(SETTINGS.partitions.default)} by default; ${PARTITION_COUNT_MIN} to ${count(PARTITION_COUNT_MAX)}, fixed when the cluster is created`, "exit code 78"],
    ["layout versions in use at once", `${ACTIVE_LAYOUTS_MAX}; more for a change that goes on without a failed node`, problem("layout-conflict")],
    ["hints on a node", `${size(SETTINGS.hintBytesMax.default)} for one target (\`hint-bytes-max\`), ${size(HINTS_BYTES_MAX)} in all`, "no further hints are kept, and anti-entropy repairs the replica"],
    ["downtime for which new hints are kept", `${duration(SETTINGS.hintWindowMs.default)} (\`hint-window\`, and at most \`hint-ttl\`)`, "the same"],
    ["[quarantined values](../runbooks.md#quarantined-values) on a node", `${count(SUSPECTS_COUNT_MAX)} keys or ${size(SUSPECTS_BYTES_MAX)}, for ${duration(SUSPECTS_KEPT_MS)}`, "further values stay on their sender; beyond half of the limit, a node that is rebuilding or healing discards values of its own that no quorum can have acknowledged"],
    ["downtime of a node before it holds up the collection of tombstones", `about ${duration(SETTINGS.gcDelayMs.default)} (\`gc-delay\`)`, "deleted and expired keys keep their disk space until the node returns or is removed"],
    ["history that a watch can replay", `${duration(SETTINGS.gcDelayMs.default)} (\`gc-delay\`)`, problem("too-old")],
    ["skew from the majority's clock", `${duration(SETTINGS.driftMaxMs.default)} (\`drift-max\`)`, `a node that a majority contradicts is [out of service](../runbooks.md#clock-skew), and responds with ${code("clock-skew")}`],
    ["snapshots on a node", String(SNAPSHOTS_MAX), problem("snapshot-conflict")],
    ["access tokens", `${count(TOKENS_MAX)}, each with ${SCOPES_MAX} scopes`, "the token file is refused"],
    ["cluster keys", String(keyRing.KEYS_MAX), "`hutch keys install` is refused"],
    ["series of one metric", String(SERIES_MAX), "further series are counted as `other`, or left out of a gauge; down peers and the largest hint backlogs are kept"],
    ["open files counted during a scrape", String(INLINE_DESCRIPTORS_MAX), `files and connections are counted in the background, at most every ${RECOUNT_MS / 1000} s, and a scrape shows the previous count`],
  ],
  Sidecar: [
    ["requests that wait for nodes", count(sidecar.REQUESTS_MAX), OVERLOADED],
    ["watches and subscriptions", `${count(sidecar.WATCHES_MAX)}, and at most one for every ${sidecar.DESCRIPTORS_PER_WATCH} file descriptors`, OVERLOADED],
    ["other streamed responses, such as the long results of batches", `${count(sidecar.STREAMS_MAX)}, and at most half as many as watches`, `${OVERLOADED}, except for single keys and watches`],
    ["request bodies that are kept for a retry", size(sidecar.KEPT_BYTES_MAX), OVERLOADED],
    [`reserve beyond each of these four, for tokens that hold less than 1/${1 / sidecar.QUIET_SHARE} of it`, `${100 * sidecar.RESERVE_SHARE} %`, OVERLOADED],
    ["waiting requests of a token, from an HTTP 429 until its `Retry-After`", count(sidecar.LIMITED_REQUESTS_MAX), "HTTP 429 `rate-limited`, without a retry"],
    ["one request body", size(sidecar.BODY_BYTES_MAX), `it is streamed, and not repeated once that much was sent; its timeout is at least ${duration(UPLOAD_SILENT_MS)} of silence`],
    [`responses above ${size(sidecar.WHOLE_ANSWER_BYTES_MAX)} that are held whole until they are sent`, size(sidecar.LONG_ANSWERS_BYTES_MAX), "a further one is streamed, without a `Content-Length`"],
    ["memory for hot keys, with their tokens and headers", size(RECENT_BYTES_MAX), "unused ones are evicted"],
    ["value of a hot key", size(sidecar.WHOLE_ANSWER_BYTES_MAX), "each read goes to a node"],
    ["time for which a hot key is served without a node", duration(sidecar.HOT_MS_MAX), "it is read again, and its token checked, unless [no node is ready](sidecar.md#hot-keys)"],
    ["deletions by prefix that the hot keys of a bucket are checked against", count(sidecar.PREFIXES_MAX), "the bucket's hot keys are dropped"],
  ],
  "Client libraries": [
    ["value after decompression", size(DECODED_BYTES_MAX), "`ValueError`"],
    ["TTL of a lease", `at least ${duration(lease.TTL_MS_MIN)}`, "`RequestError`"],
    ["key and value in `hutch/workers`", `${size(workers.KEY_BYTES_MAX)} and ${size(workers.VALUE_BYTES_MAX)} as in Workers KV, if the node and the bucket allow as much`, "an error is thrown"],
  ],
};

// prettier-ignore
const WAITS = [
  ["CPU time, if the call is [expensive](../internals/decisions/load.md#heavy-calls)", `${BUDGET_MS.min} to ${BUDGET_MS.max} ms of work`, `${count(HEAVY_WAITING_MAX.calls)} calls or ${size(HEAVY_WAITING_MAX.bytes)}`, duration(HEAVY_PATIENCE_MS), "`hutch_heavy_calls_waiting`"],
  ["a slot of [admission control](../internals/decisions/load.md#admission-control)", "adapts to the node's speed", `${count(admission.WAITING_MAX)} requests or ${size(admission.WAITING_BYTES_MAX)}; fewer if they would wait too long`, "three quarters of its timeout", "`hutch_admission_waiting`, which includes the row above"],
  ["memory for a page of a listing", `an eighth of the memory limit, at most ${size(SCAN_BYTES_MAX)}`, "the admitted listings", `${duration(HEAVY_PATIENCE_MS)} for the first page under \`/v1/kv\`; otherwise no limit`, "`hutch_scans_waiting`"],
  ["memory to [read a large value](../internals/decisions/load.md#large-reads), or to write beside one", "an eighth of the memory limit for each", "the admitted requests", "three quarters of a read's timeout; the timeout of a write", ""],
  [`its turn to [rewrite a value](../internals/decisions/load.md#small-commands-on-large-values) above ${size(SMALL_REWRITE_BYTES_MAX)}: a Redis command, a PATCH or a touch`, `${size(REWRITING_BYTES_MAX)} of values`, `${count(SLOTLESS_REWRITES_MAX)}; further ones keep their slots of admission control`, `${duration(HEAVY_PATIENCE_MS)}; a Redis command waits until its client leaves`, ""],
  ["its own refusal, during a flood", "", `${count(held.HELD_MAX.refusals)} refusals or ${size(held.HELD_MAX.bytes)}; further ones are sent at once`, `${duration(held.HELD_MS.min)} to ${duration(held.HELD_MS.max)}`, "`hutch_admission_refusals_held`"],
];

const WAITING = [
  "## Where a request waits",
  table(["it waits for", "in use at once", "waiting at once", "longest wait", "metric"], WAITS),
  `A request that cannot wait any longer gets ${OVERLOADED}, and has had no effect. It never begins after the node has seen its client disconnect, or after three quarters of its \`X-Timeout\`. The timeout of an import applies to each record instead. The Redis port stops reading from a connection whose commands wait. After ${duration(HEAVY_PATIENCE_MS)} without CPU time or a slot, they get \`UNAVAILABLE\`.`,
  `During a flood, a node delays its refusals, so that clients that retry at once cannot keep it busy. A flood begins after a second in which the node has refused more than ${held.FLOOD_REFUSALS} requests, and more than ${held.FLOOD_RATIO} times as many as it has admitted.`,
  `A stream that has begun is slowed down instead of refused. Imports and restores share ${sharedSlots.WRITES_MAX} writes in flight, or ${count(sharedSlots.PAGED_WRITES_MAX)} of short exported keys, and a large record waits up to ${duration(bodyRoom.WAIT_MS_MAX)} for memory. Exports take turns, ${READING_EXPORTS_MAX} at a time. A Redis pipeline that has begun runs to its end, unless it came over HTTP and its client has left.`,
  "If the client of a JSON batch disconnects, its writes go on, but none begins later than `request-timeout` after the batch's arrival, or [just after a stall](guarantees.md#late-writes). Only the response tells whether all were written. An import, a restore, and a batch that has waited for admission begin no further write after a disconnect.",
];

const INTRO = `A name in parentheses is the [setting](settings.md) that changes the default shown. [Bucket properties](bucket-properties.md) have further limits.`;

export function limitsPage(): string {
  return page(
    "scripts/manual/reference/limits.ts",
    "# Limits",
    INTRO,
    ...Object.entries(SECTIONS).flatMap(([title, limits]) => [
      `## ${title}`,
      table(["subject", "limit", "beyond the limit"], limits),
    ]),
    ...WAITING,
  );
}
