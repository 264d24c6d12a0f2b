/**
 * Which decoders the source has, so that none is left out of the table: exported functions, static methods and classes that are named for decoding, and
 * files that take bytes or text apart by themselves.
 */
import type { SourceText } from "../support/source-text.ts";
import type { Decoder } from "./decoder.ts";

const EXPORTED =
  /^export (?:async )?(?:function\*?|class|const) ((?:decode|parse|read)[A-Z]\w*|\w+Reader|recall|\w+FromJson)\b/gm;
const STATIC = /^ {2}static (decode\w*|parse\w*|open\w*|read[A-Z]\w*)\b/gm;
/** A table of `message-table.ts`, or a function that makes one. */
const MESSAGE = /^export const (\w+)(?=[^\n]*\bMessage<)/gm;
const TAKES_APART = /\bnew ByteReader\(|\bJSON\.parse\(|\bTOML\.parse\(/;

/** They read what they or their own tests wrote. */
const TOOLS = /^src\/(checkers|simulated-world|simulator|cli\/sim)\//;

/** What is called a decoder and is none, or is held elsewhere; a file stands for all that is in it. */
export const NOT_IN_TABLE: Readonly<Record<string, string>> = {
  "sidecar/written-keys.ts":
    "`JSON.parse` of a request that a node judges; `test/sidecar/hot-keys.test.ts`",
  "sidecar/batch-results.ts": "edits the response of a node; `test/sidecar`",
  "adapters/next/packed.ts":
    "entries of a cache; whatever cannot be read is a miss; `adapters/next.test.ts`",
  "adapters/workers/kv-namespace.ts": "metadata, by `JSON.parse`; what is no JSON stays a text",
  "adapters/workers/kv-service.ts": "metadata that `workerd` has made, by `JSON.parse`",
  "http/keys/exported-line.ts": "fuzzed against the strict reader; `exported-line.test.ts`",
  "http/keys/redis-subscribe.ts": "asks `JSON.parse` whether a message is JSON",
  "http/keys/deletion-routes.ts": "`JSON.parse` and a schema, on the response of another node",
  "http/admin/transfer-routes.ts": "`JSON.parse` and a schema, on the response of another node",
  "cluster/membership/shipping/shipped-table.ts": "the first varint of `pageRecords`",
  "http/findings/cluster-findings.ts": "`JSON.parse` and a schema, on the response of another node",
  "bun/transport/transport-stripes.ts StripeReader":
    "interleaves streams by offset, and interprets no byte",
  "cli/keys/older-checkpoint.ts":
    "`JSON.parse` of a member that `records/` has checked, and `recordFromJson`",
  "cli/init/deployment.ts": "`JSON.parse` of its own file, and `parseMachines`; `test/cli/init`",
  "cli/init/shared-settings.ts": "a file, by `readConfigFile` and `loadConfig`",
  "cli/init/secrets.ts readSecrets": "files, by `parseKeyFile` and `parseTokenFile`",
  "base/encoding/byte-reader.ts": "every row reads through it",
  "base/encoding/line-reader.ts":
    "splits bytes at newlines; `test/base/encoding/line-reader.test.ts`",
  "backup/save/changes-saver.ts": "the first line of a page that a node has made",
  "backup/format/manifest.ts readBackup": "a file, by `parseManifest`",
  "backup/catalogue/catalogue.ts readCatalogue": "files, by `parseManifest` and `parseCheckpoint`",
  "backup/catalogue/read-ahead.ts readAhead": "orders reads, and decodes nothing",
  "backup/places/s3-credentials.ts": "`JSON.parse` or `documentIn`, of which it takes only strings",
  "backup/places/s3-place.ts open": "an address; `test/backup/places.test.ts`",
  "backup/format/saved-file.ts readSavedFile":
    "hands the content on, and checks its length and sum",
  "cli/bench/bench-report.ts readReport": "a file, by `parseReport`",
  "cli/console/client-security.ts readTokenEntries": "a file, by `parseTokenFile`",
  "cli/console/client-security.ts readTokens": "a file, by `parseTokenFile`",
  "cli/cluster/cluster-control.ts":
    "its own program, through a socket that only the owner can open",
  "cli/cluster/cluster-memory.ts": "numbers that it noted itself; whatever cannot be read is none",
  "cli/serve/config-print.ts": "reads back what it printed",
  "backup/transfer/bookmark.ts":
    "a place that it noted itself; whatever cannot be read is the beginning",
  "backup/restore/long-line.ts":
    "`JSON.parse`; a line that it cannot read goes to the node as it is",
  "cluster/links/far-cluster.ts": "rows of the table, and one string of an error by `JSON.parse`",
  "backup/restore/large-digests.ts": "a line that a node has just accepted",
  "cli/console/key-file.ts parseSecretFile": "a file, by the parser that it is handed",
  "cli/console/key-file.ts readKeyFile": "a file, by `parseKeyFile`",
  "cli/console/key-file.ts readSecretFile": "reads text as it is",
  "cli/console/key-file.ts readTextFile": "reads text as it is",
  "cli/console/config-file.ts": "hands what TOML or JSON have made to `loadConfig`",
  "cli/console/pem-file.ts": "hands certificates and keys to the runtime",
  "sidecar/effects.ts": "`JSON.parse`; a batch that it cannot read is not repeated",
  "cli/tour/tour.ts": "answers of the nodes that it has started itself",
  "client/operations/ensure.ts": "parses only the JSON that it has just made, as a copy",
  "client/client.ts": "answers of nodes; `test/client`",
  "client/wire/long-body.ts": "collects the pieces of a body; `test/client/slow-line.test.ts`",
  "client/wire/readings.ts readStream": "hands the body on as it comes",
  "client/operations/watching.ts":
    "a line of JSON each, made by a node; `test/client/watching.test.ts`",
  "cluster/peers/pacing/deadlines.ts readTimeout": "makes an error",
  "cluster/repair/tombstones/collection-scan.ts readDead": "scans the store",
  "base/encoding/message-table.ts": "every table reads through it",
  "cluster/repair/tombstones/partition-facts.ts":
    "two numbers of its own under the checksums of the store; `partition-facts.test.ts`",
  "cluster/membership/member-lives.ts":
    "two numbers of its own under the checksums of the store; one that cannot be read is none",
  "http/request/body-reader.ts": "counts bytes; `http-fuzz.test.ts` and `raw-sockets.test.ts`",
  "http/exchange/headers.ts readRequestOf": "puts parsed headers together; `http-fuzz.test.ts`",
  "http/exchange/json-body.ts readJson": "`parseJsonText` and a schema; `http-fuzz.test.ts`",
  "http/exchange/json-body.ts readJsonText": "`textOfJson`; `http-fuzz.test.ts`",
  "http/keys/batch-routes.ts": "`entryTexts` and `memberTexts`; `http-fuzz.test.ts`",
  "http/text/json-text.ts parseJsonSteps": "`parseJsonText` in steps; `json-text.test.ts`",
  "cli/keys/import-request.ts readPageAnswer": "the answer of a node, by `readJson`",
  "ui/conflicts/sample.ts readSample": "answers of nodes, by `KeyOfBucket`",
  "redis/commands/command-table.ts parseCommand": "looks up a name; `redis/answers.test.ts`",
  "redis/commands/expiry.ts readExpiryOption": "two words of a command; `redis/answers.test.ts`",
  "redis/lua/json-library.ts": "the value of a script, by `JSON.parse`; `redis/answers.test.ts`",
  "storage/blobs/blob-reader.ts BlobReader": "by `decodeReference`; `storage/blobs`",
  "storage/data-directory.ts open": "opens a directory, by `readIdentity`",
  "storage/log/log-scan.ts readLog": "by `scanLog`",
  "storage/log/log-scan.ts readWholeFile": "reads bytes as they are",
  "storage/recovery.ts":
    "a count in front of a batch whose checksum holds; `storage/damage.test.ts`",
  "storage/repair.ts": "a count in front of a batch whose checksum holds; `storage/damage.test.ts`",
  "storage/table/table-file.ts open": "by `openPath`",
  "storage/table/table-file.ts readBytes": "reads bytes as they are",
  "storage/table/table-file.ts readTableMetadata": "by `openPath`",
  "client/values/content-encoding.ts decodeContent":
    "what the runtime undoes, within a bound; `test/client`",
  "ui/keys/draft.ts": "what somebody has typed, by `JSON.parse`",
  "ui/keys/empty-value.ts": "the same, and a value that a node has sent",
  "ui/live/live.ts": "events by `EventParser`, made by the node that serves the page",
};

/** A complaint for each decoder that is neither in the table nor excused, and for each that is spoken of and is not there. */
export function coverageComplaints(
  sources: readonly SourceText[],
  decoders: readonly Decoder[],
): string[] {
  const own = sources.filter(({ path }) => !TOOLS.test(path));
  const known = new Set([
    ...decoders.flatMap(({ covers }) => covers),
    ...Object.keys(NOT_IN_TABLE),
  ]);
  const knownFiles = new Set([...known].map((name) => name.split(" ")[0]!));
  const missing = own.flatMap((source) => missingOf(source, known, knownFiles));
  const gone = [...known].filter((name) => !isThere(own, name));
  return [
    ...missing.map((name) => `${name} is in no row of the table of decoders`),
    ...gone.map((name) => `${name} is not in the source`),
  ];
}

function missingOf(
  { path, code }: SourceText,
  known: ReadonlySet<string>,
  knownFiles: ReadonlySet<string>,
): string[] {
  const file = path.replace(/^src\//, "");
  if (known.has(file)) return [];
  const named = [EXPORTED, STATIC, MESSAGE]
    .flatMap((pattern) => [...code.matchAll(pattern)])
    .map(([, name]) => `${file} ${name}`);
  const missing = named.filter((name) => !known.has(name));
  return TAKES_APART.test(code) && !knownFiles.has(file) ? [...missing, file] : missing;
}

function isThere(sources: readonly SourceText[], name: string): boolean {
  const [file, symbol = ""] = name.split(" ");
  const source = sources.find(({ path }) => path === `src/${file}`);
  return source !== undefined && source.code.includes(symbol);
}
