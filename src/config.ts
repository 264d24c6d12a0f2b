/**
 * Every setting of a node: its meaning, default, trade-offs and relation to other settings.
 *
 * This one table defines all four ways to set a setting, and their validation (`config/load-config.ts`). The setting
 * `memtableAgeMs` is the flag `--memtable-age`, the variable `HUTCH_MEMTABLE_AGE` and the line `memtable-age = "1h"` of
 * the file. The order of precedence is flag, variable, file, preset, and the default written here. Durations and sizes
 * are written as in `base/text/spellings.ts`: `500ms 5min 1h30m`, `4096 64MiB 1gb`. Relations between settings:
 * `config/relations.ts`.
 */

import { bucketNameMistake } from "./base/bucket-name.ts";
import { isEverywhere } from "./base/machine/this-machine.ts";
import {
  Complaint,
  type Kind,
  address,
  addresses,
  choice,
  count,
  duration,
  list,
  optionalAddress,
  powerOfTwo,
  size,
  text,
  toggle,
} from "./config/setting-kinds.ts";
import { parseDurationMs, parseSizeBytes } from "./base/text/spellings.ts";

/** The headings under which help and `config print` show the settings. */
export type SettingGroup =
  "node" | "replication" | "requests" | "security" | "storage" | "cluster" | "logging";

export interface Setting<Value> {
  readonly group: SettingGroup;
  readonly kind: Kind<Value>;
  readonly default: Value;
  /** The setting's meaning, trade-offs, relation to other settings, and the meaning of zero. */
  readonly about: string;
  /** The name in kebab-case where it does not follow from the property's. */
  readonly name?: string;
}

/** A setting whose kind of value does not matter. */
export type AnySetting = Setting<unknown>;

function setting<Value>(
  group: SettingGroup,
  kind: Kind<Value>,
  defaultValue: Value,
  about: string,
  name?: string,
): Setting<Value> {
  return { group, kind, default: defaultValue, about, ...(name === undefined ? {} : { name }) };
}

/** A larger cluster is founded by its seeds, and the other nodes join it. */
export const SEEDS_MAX = 64;

const ms = (duration: string): number => parseDurationMs(duration)!;
const bytes = (size: string): number => parseSizeBytes(size)!;
const transferRate = size("1MiB", "1TiB");
const transferLimit: Kind<number> = {
  ...transferRate,
  range: "0, or 1MiB to 1TiB",
  read: (raw) => (size("0", "0").read(raw) === 0 ? 0 : transferRate.read(raw)),
};
const label = (placeholder: string) =>
  text(
    placeholder,
    /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/,
    "1 to 63 letters, digits, dots, dashes or underscores",
  );
/** A user who writes `--host 0.0.0.0` wants to listen there, and would wonder why the node is unreachable. */
const machineName: Kind<string> = {
  ...label("NAME"),
  read: (raw) =>
    isEverywhere(String(raw))
      ? new Complaint(
          "host is the name of this machine, for placing replicas; to be reached at all " +
            "addresses, set listen to 0.0.0.0:7001",
        )
      : label("NAME").read(raw),
};
/** 0 for all of them. */
const coreCount: Kind<number> = {
  placeholder: "NUMBER|auto",
  read: (raw) => (raw === "auto" ? 0 : count(0, 64).read(raw)),
  show: (value) => (value === 0 ? "auto" : String(value)),
};
const path = (placeholder: string) => text(placeholder, /^[^\0]*$/, "a path");
export const HOST_NAMES_MAX = 32;
const hostName = (text: string): string | undefined =>
  /^[A-Za-z0-9._-]{1,253}$/.test(text) ? text.toLowerCase() : undefined;
const bucketOf = (text: string): string | undefined =>
  bucketNameMistake(text) === "" ? text : undefined;
/** Normalised as by a browser: lower case, no default port, and nothing after the host. */
const originOf = (text: string): string | undefined => {
  const url = /^https?:\/\//i.test(text) ? URL.parse(text) : null;
  return url !== null && url.href === `${url.origin}/` ? url.origin : undefined;
};
const loopback = (port: number) => ({ host: "127.0.0.1", port });

// prettier-ignore
export const SETTINGS = {
  preset: setting("node", choice("local", "lan", "wan"), "lan",
    "Defaults for the timings between nodes: local (one machine), lan (one site) or wan (several sites). An " +
    "explicit setting overrides the preset."),
  nodeId: setting("node", label("ID"), "n1",
    "The node's unique name. It appears in X-Node and in /v1/cluster/nodes."),
  cluster: setting("node", label("NAME"), "hutch",
    "The name of the cluster. Nodes with different cluster names refuse each other."),
  listen: setting("node", address(), loopback(7001),
    "The HTTP address for clients. An address other than loopback needs auth-tokens or insecure-bind-public."),
  peer: setting("node", address(), loopback(7101),
    "The address for other nodes. TCP and UDP use the same port, which must differ from that of listen. An address " +
    "other than loopback needs cluster-key-file or insecure-bind-public."),
  socket: setting("node", path("FILE"), "",
    "A Unix socket on which the node serves clients too, as unix:FILE. It speaks HTTP without TLS, and tokens apply. " +
    "Of several nodes on one machine, the second listens on FILE.2, and so on. Empty turns it off."),
  socketAccess: setting("node", choice("owner", "group", "all"), "owner",
    "The users who may connect to socket: owner (mode 0600), group (0660) or all (0666)."),
  redisPort: setting("node", count(0, 65_535), 0,
    "The port for Redis clients (RESP), usually 6379. It uses the host, tokens and certificate of listen. 0 turns " +
    "it off."),
  http2: setting("node", toggle(), false,
    "Serves HTTP/2 beside HTTP/1.1 to clients: by ALPN with TLS, and by prior knowledge without. One connection " +
    "then carries many requests. But a response that its client does not read stays in memory while the connection " +
    "is in use, a draining node cannot send a connection away, and large uploads from far away are slower."),
  redisFailover: setting("node", toggle(), false,
    "Closes the Redis port while the node starts or is cut off from most others, so that clients connect to another " +
    "node. The last survivor of three nodes then serves no Redis client, even for caches."),
  redisBuckets: setting("node", list("BUCKET,...", 1024, bucketOf, "the name of a bucket"), "",
    "The buckets that Redis clients see as databases 0, 1, 2 and so on. Empty means app, and app.db1 to app.db15."),
  advertise: setting("node", optionalAddress(), "",
    "The address at which other nodes reach this node, for example behind NAT or in a container. Empty means the " +
    "address of peer."),
  advertiseClient: setting("node", optionalAddress(), "",
    "The address at which clients reach this node, as /v1/cluster/nodes reports it. Empty means the address of " +
    "listen, with the host of advertise if listen is 0.0.0.0 or [::]."),
  insecureBindPublic: setting("node", toggle(), false,
    "Allows a non-loopback listen without auth-tokens, and a non-loopback peer without cluster-key-file. Anyone who " +
    "reaches the port can then read and delete all data. The node logs a warning every minute."),
  dataDir: setting("node", text("DIR", /^[^\0]*$/, "a path"), "",
    "The data directory. Only one process can use it at a time. The node creates it if its parent exists. Empty " +
    "means .hutch/NODE-ID in the working directory."),
  cores: setting("node", coreCount, 1,
    "Nodes to run on this machine. Each uses one core. All accept clients at listen. Each also has its own client " +
    "port above that of listen, and its own peer port from that of peer upwards. With auto, there is one node for " +
    "each core, up to 64."),
  seeds: setting("node", addresses(SEEDS_MAX), [],
    "Peer addresses of the cluster. Give all nodes the same list. The first seed creates a new cluster once all " +
    "seeds have responded. Empty means a single-node cluster."),
  dc: setting("node", label("NAME"), "dc1",
    "The data centre of this node. Replicas are spread over data centres first."),
  rack: setting("node", label("NAME"), "rack1",
    "The rack of this node. Replicas are spread over racks second."),
  host: setting("node", machineName, "host1",
    "The machine of this node. Replicas of a key are placed on different machines if there are enough. Give all " +
    "nodes on one machine the same name."),
  weight: setting("node", count(1, 1000), 1,
    "This node's share of the partitions, relative to the other nodes. A higher weight means more data and more " +
    "requests."),
  partitions: setting("node", powerOfTwo(16, 65_536), 256,
    "The number of partitions, which is fixed when the cluster is created. More partitions balance a large cluster " +
    "better, and cost more bookkeeping."),
  forkCluster: setting("node", text("NAME", /^([A-Za-z0-9][A-Za-z0-9._-]{0,62})?$/,
    "1 to 63 letters, digits, dots, dashes or underscores"), "",
    "Starts a copied data directory as part of a separate cluster, for example to rehearse a restore. Copies with " +
    "the same NAME find each other through seeds, never contact the original nodes, and have no links. It is " +
    "refused on a directory that is not a copy. Empty keeps the node in the cluster of its data directory."),
  replace: setting("node", text("NODE", /^([A-Za-z0-9][A-Za-z0-9._-]{0,62})?$/, "a node's name"), "",
    "The dead node whose partitions this new node takes over."),
  joins: setting("node", choice("apply", "stage"), "apply",
    "What happens when a node joins: the new layout is applied as soon as the node has room for its data, or " +
    "staged until an operator runs `hutch layout apply`."),

  n: setting("replication", count(1, 15), 3,
    "The number of replicas for which the layout is balanced. It does not set the replication factor, which is the " +
    "bucket property n and 3 by default."),

  requestTimeoutMs: setting("requests", duration("1ms", "10m"), ms("2s"),
    "The time limit of a request without X-Timeout. A longer one tolerates slow disks, but delays errors. It must " +
    "not exceed request-timeout-max."),
  replicaTimeoutMs: setting("requests", duration("1ms", "10m"), ms("500ms"),
    "The time that a replica has for one read or write, per MiB of a larger value. A shorter one makes a stalled " +
    "node cost less, but can make a slow disk look like a failure. The request's own time limit caps it."),
  requestTimeoutMaxMs: setting("requests", duration("1ms", "10m"), ms("60s"),
    "The longest time limit of a request. A longer X-Timeout is shortened to it, or refused if it is also above " +
    "one minute. A longer one raises the minimum of gc-delay."),
  keyBytesMax: setting("requests", size("1", "1KiB"), 256,
    "The maximum length of a new key. Existing longer keys stay usable. Longer keys make indexes larger."),
  redisKeyBytesMax: setting("requests", size("1", "1KiB"), 1024,
    "The maximum length of a key that a Redis command or an import writes. If only key-bytes-max is set, that " +
    "limit applies to them too."),
  redisMultiKey: setting("requests", choice("refuse", "split"), "refuse",
    "The handling of SMOVE, LMOVE and RPOPLPUSH between two keys, of RENAME on a list, and of Redis transactions " +
    "that write several keys, which are not atomic. refuse replies CROSSSLOT, except to a batch of unconditional " +
    "writes. split changes each key separately, as a cache always does. Set it alike on all nodes."),
  redisWorkMax: setting("requests", count(2_500_000, 1_000_000_000_000), 100_000_000,
    "The units of work that one Redis command or script may take, at about 20 ns each. The node serves no other " +
    "request meanwhile. A bucket that allows values above 1 MiB gets more in proportion. Set it alike on all nodes."),
  valueBytesMax: setting("requests", size("1", "1TiB"), bytes("1TiB"),
    "The upper bound for the bucket property valueBytesMax, which is 1 MiB by default. A request holds a value of " +
    "up to 16 MiB in memory. Buckets that allow more stream values above 1 MiB in chunks."),
  watchesMax: setting("requests", count(0, 1_000_000), 0,
    "The most open watches, of which one token may hold half. 0 means 10,000, but at most half of the file " +
    "descriptors and one for each 64 KiB of memory-limit, and at least 256."),
  idleTimeoutMs: setting("requests", duration("1s", "255s"), ms("75s"),
    "A connection that sends nothing for this long is closed, even during a request. Keep it above the idle timeout " +
    "of any proxy in front, which is often 60 s. It counts in whole seconds."),
  memoryLimitBytes: setting("requests", size("0", "100TiB"), 0,
    "The memory available to the process, without mapped files. A large request body that would take usage above 80 " +
    "% of it gets HTTP 503 overloaded. Once usage is above 80 %, all writes except DELETE get that error. " +
    "Reads of values above 64 KiB wait for memory first. 0 means the memory of the machine, or the lower of the " +
    "cgroup's memory.max and memory.high.", "memory-limit"),
  shutdownTimeoutMs: setting("requests", duration("0", "10m"), ms("10s"),
    "How long a stopping node waits for requests in flight. 0 closes them at once."),

  authTokens: setting("security", path("FILE"), "",
    "The file of client tokens. `hutch token create` writes it, and only its owner may read it. Every request then " +
    "needs a token, except for health checks, the introduction at /, the OpenAPI document and the dashboard's " +
    "files. SIGHUP reloads it. Empty turns authentication off."),
  linkTokens: setting("security", path("FILE"), "",
    "The file of tokens for linked clusters, with one line `HOST:PORT TOKEN` for each. Only its owner may read it. " +
    "SIGHUP reloads it. It is not needed for clusters without authentication."),
  tlsCert: setting("security", path("FILE"), "",
    "The certificate chain (PEM) for clients. It needs tls-key, and clients must then use HTTPS. SIGHUP reloads it. " +
    "Empty turns TLS off."),
  tlsKey: setting("security", path("FILE"), "",
    "The private key (PEM) of tls-cert. Only its owner may read the file."),
  auditLog: setting("security", path("FILE"), "",
    "A file that gets one JSON line for each administrative action and for requests that are refused as " +
    "unauthenticated or forbidden, in addition to the log. At most ten refusals a second are written, and the rest " +
    "are counted. SIGHUP reopens it."),
  clusterKeyFile: setting("security", path("FILE"), "",
    "The file of cluster keys from `hutch keys new`, with the same keys on all nodes. Gossip and connections " +
    "between nodes are then encrypted and authenticated. Only its owner may read it. SIGHUP reloads it. Empty " +
    "trusts every process that reaches the peer port."),
  peerCert: setting("security", path("FILE"), "",
    "This node's certificate chain (PEM) for mutual TLS between nodes, version 1.2 or later. It must name node-id, " +
    "and needs peer-key and peer-ca. Gossip does not use TLS, so set cluster-key-file too."),
  peerKey: setting("security", path("FILE"), "",
    "The private key (PEM) of peer-cert. Only its owner may read the file."),
  peerCa: setting("security", path("FILE"), "",
    "The CA certificates (PEM) that sign the certificates of nodes. The system's CAs are not trusted for this."),
  hostNames: setting("security", list("NAME,...", HOST_NAMES_MAX, hostName, "a host name such as kv.example.org"), "",
    "The host names that clients may use besides localhost and the hosts of listen and advertise-client. Other " +
    "names get HTTP 421, which prevents DNS rebinding. Health checks accept any name, and a node that listens on " +
    "0.0.0.0 or [::] accepts any IP address."),
  allowedOrigins: setting("security", list("ORIGIN,...", 32, originOf, "an origin such as https://admin.example"), "",
    "The origins whose web pages may use the node (CORS), besides its own. Pages of other origins cannot read " +
    "responses, and their writes get HTTP 403."),

  fsync: setting("storage", choice("always", "group", "os"), "group",
    "When a write is acknowledged. With group, one fsync covers all waiting writes (group commit). With always, " +
    "each batch has its own, which is slower and no safer. With os, nothing waits for an fsync, and a power loss " +
    "can take the last seconds of writes."),
  memtableBytes: setting("storage", size("4KiB", "4GiB"), bytes("64MiB"),
    "The size at which the memtable is flushed to an SSTable, at most a sixteenth of memory-limit. Each flush " +
    "begins up to a quarter earlier, so that replicas do not flush together. A larger one " +
    "makes fewer SSTables, uses up to three times this much memory, and lengthens crash recovery."),
  memtableAgeMs: setting("storage", duration("100ms", "7d"), ms("1h"),
    "The age at which a memtable is flushed, whatever its size. A shorter one leaves less write-ahead log to " +
    "replay, but makes more small SSTables."),
  walSegmentBytes: setting("storage", size("4KiB", "8GiB"), bytes("128MiB"),
    "The size of the write-ahead log at which the memtable is flushed too. Overwrites grow the log without growing " +
    "the memtable."),
  blockBytes: setting("storage", size("512", "1MiB"), bytes("2KiB"),
    "The uncompressed size of an SSTable block. Larger blocks compress better and need a smaller index, but slow " +
    "down point reads."),
  blobValueBytes: setting("storage", size("32", "64MiB"), bytes("16KiB"),
    "Values of this size or more are stored in blob files, which compaction seldom copies. A smaller size " +
    "lowers write amplification, but more commits wait for a second sync."),
  tableBytes: setting("storage", size("4KiB", "4GiB"), bytes("32MiB"),
    "The size at which compaction starts the next SSTable. In a level of more than 512 SSTables they grow beyond " +
    "it, up to 256 MiB. A larger one means fewer files and coarser compactions."),
  level0Trigger: setting("storage", count(1, 100), 4,
    "The number of level-0 SSTables that starts a compaction. A higher one lowers write amplification, but slows " +
    "down reads. It must be below level0-slowdown."),
  level0Slowdown: setting("storage", count(2, 200), 12,
    "The number of level-0 SSTables at which each write is delayed by milliseconds. It must be below level0-stop."),
  level0Stop: setting("storage", count(3, 400), 20,
    "The number of level-0 SSTables at which writes get HTTP 503 overloaded until compaction catches up."),
  levelBaseBytes: setting("storage", size("64KiB", "1TiB"), bytes("256MiB"),
    "The largest size of the level that level 0 is merged into. Each level is about a fifth of the next one. A " +
    "larger base means fewer levels and larger compactions."),
  compactionBytesPerSecond: setting("storage", size("0", "100GiB"), bytes("64MiB"),
    "The I/O rate limit of compaction while level 0 is below half of level0-slowdown. A lower one " +
    "disturbs reads less, but compaction catches up more slowly. 0 removes the limit."),
  scrubBytesPerSecond: setting("storage", size("64KiB", "10GiB"), bytes("8MiB"),
    "The rate at which the scrub reads SSTables and blobs, and at which SSTables of an earlier version are " +
    "upgraded. A higher one finds damage sooner and keeps the disk busier."),
  scrubIntervalMs: setting("storage", duration("1s", "365d"), ms("14d"),
    "The period in which the scrub verifies every SSTable and every value in a blob, if its rate allows."),
  blockCacheBytes: setting("storage", size("0", "1TiB"), bytes("32MiB"),
    "The memory for decompressed SSTable blocks, in addition to the operating system's page cache. More speeds up " +
    "reads of compressible data. It is reduced if memory-limit has no room for it beside the " +
    "cache buckets."),
  cacheBytes: setting("storage", size("0", "1TiB"), bytes("256MiB"),
    "The upper bound for the sizes of all cache buckets on this node. They grow beyond their share of " +
    "memory-limit only while the node has room. 0 allows no caches."),
  readMode: setting("storage", choice("map", "read"), "map",
    "How SSTables are read: map uses memory maps, and read uses read calls. The latter is slower, but suits network " +
    "file systems."),
  diskReserveBytes: setting("storage", size("0", "100TiB"), 0,
    "The free disk space below which writes get HTTP 507 disk-full, while reads continue. Deletes continue down to " +
    "half of it. 0 means 5 % of the disk, or the space that flush and compaction need if that is more. The reserve " +
    "is at most half of the disk. Development nodes default to the space for flush and compaction alone.",
    "disk-reserve"),
  syncStuckMs: setting("storage", duration("100ms", "1h"), ms("30s"),
    "If an fsync takes longer, the node treats its disk as failed and stops with exit code 75. A longer time " +
    "tolerates slow disks, but writes hang meanwhile.", "sync-stuck"),

  gossipIntervalMs: setting("cluster", duration("10ms", "1m"), ms("1s"),
    "The time between two gossip probes. A shorter one detects failures sooner and causes more traffic."),
  hintWindowMs: setting("cluster", duration("0", "30d"), ms("3h"),
    "How long new hints are kept for a node that is down (hinted handoff), counted from its oldest undelivered " +
    "hint. hint-ttl caps it, so raise both. A longer one leaves less for anti-entropy and takes more disk space. 0 " +
    "turns hints off."),
  hintTtlMs: setting("cluster", duration("1s", "30d"), ms("3h"),
    "The age at which an undelivered hint is dropped, if this node is itself a replica of the key. A hint on a " +
    "fallback node stays until it is delivered. A longer hint-ttl raises the minimum of gc-delay."),
  hintBytesMax: setting("cluster", size("0", "1TiB"), bytes("256MiB"),
    "The most hint data that is kept for one node. Anti-entropy delivers the writes beyond it."),
  hintReplayDelayMs: setting("cluster", duration("0", "1h"), ms("2s"),
    "How long a serving node must be up again before its hints are sent. A syncing node asks for its hints and gets " +
    "them at once."),
  transferBytesPerSecond: setting("cluster", transferLimit, 0,
    "The most data that this node ships to new replicas, or receives as one, in a second. With 0, only its spare " +
    "capacity sets the pace. `hutch layout limit` changes it on running nodes."),
  repairIntervalMs: setting("cluster", duration("1s", "90d"), ms("1h"),
    "The period in which anti-entropy aims to compare every partition with its other replicas. A shorter one makes " +
    "replicas converge sooner and causes more background reads."),
  driftMaxMs: setting("cluster", duration("100ms", "1h"), ms("10s"),
    "How far a node's clock may be from the majority's, in either direction. A node whose clock is further off stays " +
    "out of service until it is corrected. A larger drift-max raises the minimum of gc-delay."),
  linkCheckMs: setting("cluster", duration("100ms", "1h"), ms("1m"),
    "The time between two checks for writes that a linked cluster lacks. A shorter one delivers lost writes sooner " +
    "and causes more reads."),
  linkTimeoutMs: setting("cluster", duration("1s", "10m"), ms("30s"),
    "How long a message to a linked cluster may be in transit before that cluster refuses it. Raise it for slow " +
    "connections."),
  gcDelayMs: setting("cluster", duration("1s", "365d"), ms("24h"),
    "The minimum age at which a tombstone is garbage-collected. It must exceed request-timeout-max + hint-ttl + " +
    "drift-max. A member that is down for longer than gc-delay holds up the collection."),
  passOverAfterMs: setting("cluster", duration("0", "365d"), ms("5m"),
    "The downtime after which a layout change continues without a member, if that member is not leaving and the " +
    "partitions that move keep a majority of their replicas. 0 means that it always waits."),
  removeDeadAfterMs: setting("cluster", duration("0", "365d"), 0,
    "The downtime after which the cluster removes dead hosts for good, and restores their replicas on the " +
    "others. Writes that only those hosts hold are given up, so a node refuses writes while it is cut off from " +
    "nearly all other hosts. Every node needs this setting. 0 turns it off."),

  logLevel: setting("logging", choice("debug", "info", "warn", "error"), "info",
    "The lowest severity that is logged."),
  logFormat: setting("logging", choice("auto", "human", "json"), "auto",
    "The format of log lines. With auto, it is human on a terminal and json elsewhere."),
  slowRequestMs: setting("logging", duration("0", "10m"), ms("1s"),
    "A single-key operation that takes longer is logged with the cause of its wait, at most five times a second. 0 " +
    "turns this off."),
  tracesUrl: setting("logging", text("URL", /^(https?:\/\/[^\s@]+)?$/, "an http or https address without a user"), "",
    "The endpoint for OpenTelemetry traces (OTLP over HTTP, JSON), such as http://127.0.0.1:4318/v1/traces. The " +
    "variable OTEL_EXPORTER_OTLP_HEADERS adds headers, such as an API key. Empty turns tracing off."),
  tracesRatio: setting("logging", text("SHARE", /^(0(\.\d{1,6})?|1(\.0{1,6})?)$/, "a number from 0 to 1"), "0",
    "The sampled share of requests without traceparent, from 0 to 1. A request with traceparent is traced if its " +
    "sampled flag is set."),
} as const satisfies Record<string, AnySetting>;

export type SettingKey = keyof typeof SETTINGS;

type ValueOf<K> = K extends Setting<infer Value> ? Value : never;

/** A node's configuration: a value for each setting, with all relations checked. */
export type Config = { readonly [Key in SettingKey]: ValueOf<(typeof SETTINGS)[Key]> };

/** Values that presets change; `lan` is the table above. */
export const PRESETS: Readonly<Record<Config["preset"], Partial<Config>>> = {
  local: { gossipIntervalMs: ms("200ms"), hintReplayDelayMs: 500, repairIntervalMs: ms("1m") },
  lan: {},
  wan: {
    gossipIntervalMs: ms("2s"),
    hintReplayDelayMs: ms("30s"),
    requestTimeoutMs: ms("5s"),
  },
};

/** `memtableAgeMs` is `memtable-age`. */
export function settingName(key: SettingKey): string {
  const setting: AnySetting = SETTINGS[key];
  return setting.name ?? dashedName(key);
}

/** The name of a setting that has none of its own, also of one that only a sidecar has. */
export function dashedName(key: string): string {
  return key.replace(/Ms$/, "").replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** `memtableAgeMs` is `HUTCH_MEMTABLE_AGE`. */
export function variableName(key: SettingKey): string {
  return variableOf(settingName(key));
}

export function variableOf(name: string): string {
  return `HUTCH_${name.replaceAll("-", "_").toUpperCase()}`;
}

export const SETTING_KEYS = Object.keys(SETTINGS) as readonly SettingKey[];

/** The text of one value, as a flag or the file would take it. */
export function showValue<Key extends SettingKey>(key: Key, value: Config[Key]): string {
  // The table pairs each key with the kind of its own value, which TypeScript cannot follow through an index.
  return (SETTINGS[key].kind as unknown as Kind<Config[Key]>).show(value);
}
