/** The commands for keys and buckets. */
import { Option } from "commander";
import type { HutchCommand } from "../console/hutch-command.ts";
import {
  type Commands,
  clientCommand,
  jsonOption,
  USUALLY,
  YES,
  oneMore,
  onlyOnce,
  lastList,
} from "./command-parts.ts";

const consistencyOption = () =>
  new Option("--consistency <LEVEL>", "ONE, QUORUM, ALL, STRONG, EACH_QUORUM, or r=2, w=2");
const contextOption = () => new Option("--context <TOKEN>", "causal context of the preceding read");
const formatOption = () =>
  new Option("--format <FORMAT>", "detected unless given").choices(["ndjson", "csv"]);

const NO_SIZE_WAIT = ["--no-wait", "do not wait for fresh sizes"] as const;

export const KEY_COMMANDS: Commands = {
  get: (program) =>
    clientCommand(program, "get <BUCKET/KEY>", "print the value of a key")
      .description(
        "Prints the value of a key, or writes it to --file. Concurrent values (siblings) are " +
          "shown as a table on standard error, with exit code 78. Fails over to another node of --url.",
      )
      .option("--file <FILE>", "write it to this file, replaced only when complete")
      .option("--context-only", "print only the causal context, for --context of a write")
      .addOption(consistencyOption())
      .addOption(jsonOption())
      .examples(
        "hutch get demo/hello",
        "hutch get media/film.mp4 --file film.mp4",
        "hutch get demo/hello --json | jq .context",
      )
      .does(async () => (await import("../keys/keys.ts")).getKey),

  put: (program) =>
    clientCommand(program, "put <BUCKET/KEY> [VALUE]", "write a key")
      .description("Writes a key: VALUE, or the content of --file, or standard input (also `-`).")
      .option("--file <FILE>", "take the value from a file")
      .option("--ttl <TIME>", "time to live: 60s, 5m, 2h, 7d, keep or never")
      .option("--content-type <TYPE>", "media type (default: from the name of --file)")
      .option("--replace-crdt", "turn a CRDT into a plain value")
      .addOption(consistencyOption())
      .addOption(contextOption())
      .addOption(jsonOption())
      .examples(
        "hutch put demo/hello world",
        "hutch put media/film.mp4 --file film.mp4",
        "date | hutch put demo/now --ttl 60s",
      )
      .does(async () => (await import("../keys/keys.ts")).putKey),

  patch: (program) =>
    clientCommand(program, "patch <BUCKET/KEY> <CHANGE>", "update a counter, a set or a map")
      .description(
        "Updates a counter, set or map (a CRDT) and prints the result. Concurrent updates " +
          "merge. CHANGE is JSON with increment, add, remove, set or delete, or with replace and a whole value.",
      )
      .option("--ttl <TIME>", "minimum time to live: 60s, 5m, 2h, 7d")
      .addOption(consistencyOption())
      .addOption(jsonOption())
      .examples(
        `hutch patch hits/home '{"increment":1}'`,
        `hutch patch cart/7 '{"increment":{"tea":2},"delete":["milk"]}'`,
        `hutch patch tags/home '{"add":["new"],"remove":["old"]}'`,
        `hutch patch cart/7 '{"replace":{"tea":1}}'`,
      )
      .does(async () => (await import("../keys/keys.ts")).patchKey),

  touch: (program) =>
    clientCommand(program, "touch <BUCKET/KEY>", "extend the life of a key")
      .description(
        "Extends the expiry of a key without a new version. Writes nothing if at least nine tenths of the TTL " +
          "are left. Never creates a key or shortens its life. An absent key gives the exit code of `hutch get`.",
      )
      .option("--ttl <TIME>", "time to live: 60s, 5m, 2h, 7d (default: the bucket's)")
      .addOption(consistencyOption())
      .addOption(jsonOption())
      .examples("hutch touch sessions/7 --ttl 30m")
      .does(async () => (await import("../keys/keys.ts")).touchKey),

  delete: (program) =>
    clientCommand(program, "delete <BUCKET/KEY>", "delete a key, or all keys with a prefix")
      .description(
        "Deletes a key, even an absent one. With BUCKET and --prefix or --all, it asks, starts a job and waits " +
          "for it. The job spares later writes, and continues after Ctrl-C.",
      )
      .option("--prefix <TEXT>", "delete all keys of BUCKET with this prefix", onlyOnce("--prefix"))
      .option("--all", "delete all keys of BUCKET")
      .option("--dry-run", "only count the keys, and show the first")
      .option("--detach", "print the id of the job, and do not wait")
      .option("--follow <ID>", "wait for the end of a job")
      .option("--cancel <ID>", "end a job")
      .repeatsFor("follow", "cancel")
      .option(...YES)
      .addOption(consistencyOption())
      .addOption(contextOption())
      .addOption(jsonOption())
      .examples("hutch delete demo/hello", "hutch delete demo --prefix user/ --yes")
      .does(async () => (await import("../keys/keys.ts")).deleteKey),

  list: (program) =>
    clientCommand(program, "list <BUCKET>", "list keys in byte order")
      .description(
        "Lists the keys of a bucket, or those under BUCKET/PREFIX, in byte order. With --values --json, " +
          "a pipe or a file gets all keys unless --limit is given.",
      )
      .option("--prefix <TEXT>", "only keys with this prefix; may be repeated", oneMore)
      .option("--start <KEY>", "only this key and higher ones, also with --reverse")
      .option("--end <KEY>", "only keys below this one")
      .option("--delimiter <TEXT>", "group keys by the text before it, like folders")
      .option("--limit <NUMBER>", "maximum number of keys (default: 1000)")
      .option("--reverse", "from the last key to the first")
      .option("--values", "print the values too")
      .takesEmpty("--prefix", "--start", "--end", "--delimiter")
      .addOption(jsonOption())
      .examples("hutch list demo/user/ --delimiter /", "hutch list demo --values --json")
      .does(async () => (await import("../keys/keys.ts")).listKeys),

  watch: (program) =>
    clientCommand(program, "watch <BUCKET>", "show changes as they happen")
      .description(
        "Prints the changes in a bucket, or under BUCKET/PREFIX, until Ctrl-C. Resumes after a node failure.",
      )
      .option("--prefix <TEXT>", "only keys with this prefix; may be repeated", oneMore)
      .option(
        "--since <TIME>",
        "start earlier: 10m, a timestamp, an id from --json, or 0 for all keys",
      )
      .option("--json", "print JSON lines with the values, and ids to resume from")
      .takesEmpty("--prefix", "--since")
      .examples("hutch watch orders", "hutch watch orders/2026/ --since 10m")
      .does(async () => (await import("../keys/keys.ts")).watchBucket),

  lease: (program) =>
    clientCommand(
      program,
      "lease <BUCKET/KEY> <COMMAND...>",
      "run a command under a distributed lock",
    )
      .description(
        "Takes a lock (a lease) on a key of a strong bucket, runs COMMAND, and releases the lock. " +
          "Renews the lease meanwhile, and stops COMMAND if it is lost. COMMAND gets " +
          "HUTCH_FENCING_TOKEN, which is greater than that of every earlier holder.",
      )
      .option("--ttl <TIME>", "expiry without a renewal: 5s or more", "30s")
      .option("--wait <TIME>", "how long to wait for the lock", "0s")
      .examples(
        "hutch buckets set locks --strong true",
        "hutch lease locks/report -- ./make-report.sh",
        "hutch lease locks/deploy --wait 5m -- make deploy",
      )
      .does(async () => (await import("../keys/lease.ts")).runLeased),

  buckets(program) {
    const buckets = program
      .command("buckets")
      .summary("list buckets, show and set their properties")
      .description(
        "Lists and creates buckets, shows and sets their properties. " +
          "A write creates its bucket too, unless its token lacks the role admin.",
      )
      .examples("hutch buckets", "hutch buckets show demo", "hutch buckets set demo --ttl 7d");
    clientCommand(buckets, "list", "list the buckets (the default)", {
      isDefault: true,
    })
      .description(
        "Lists the buckets. Waits up to 30 s " +
          "for fresh sizes, and marks those that are still old.",
      )
      .option(...NO_SIZE_WAIT)
      .addOption(jsonOption())
      .examples("hutch buckets", "hutch buckets list --json")
      .does(async () => (await import("../keys/buckets.ts")).listBuckets);
    clientCommand(buckets, "show <BUCKET>", "show the properties and the size of a bucket")
      .description("Shows the properties and the estimated size of a bucket.")
      .option(...NO_SIZE_WAIT)
      .addOption(jsonOption())
      .examples("hutch buckets show demo")
      .does(async () => (await import("../keys/buckets.ts")).showBucket);
    addSet(buckets);
    clientCommand(buckets, "delete <BUCKET>", "delete a bucket")
      .description(
        "Deletes the properties of an empty bucket, or deletes a cache with all its keys.",
      )
      .option(
        "--with-keys",
        "first delete all keys; a strong bucket then stays until the command is repeated",
      )
      .option(...YES)
      .examples("hutch buckets delete demo --yes")
      .does(async () => (await import("../keys/buckets.ts")).deleteBucket);
  },

  import: (program) =>
    clientCommand(program, "import <BUCKET> <FILE>", "load a file into a bucket", {
      brief: { only: "url format encoding escape skip-columns key database mode" },
    })
      .description(
        "Loads CSV, NDJSON, JSON arrays, exports or listings into a bucket, also gzipped. Also " +
          "reads dumps of Redis, DynamoDB, etcd, Consul and Workers KV, and a folder of files. `-` is " +
          "standard input. An interrupted import resumes from FILE.hutch-progress.",
      )
      .addOption(formatOption())
      .option("--encoding <NAME>", "character set, such as windows-1252 (default: UTF-8)")
      .option("--escape", "the CSV escapes with backslashes")
      .option("--escape-twice", "for cqlsh on Python 3.10 or later")
      .addOption(
        new Option("--quoting <STYLE>", "csv: quotes enclose cells; none: they are text").choices([
          "csv",
          "none",
        ]),
      )
      .option(
        "--skip-columns <NAMES>",
        "CSV columns to leave out, with commas",
        lastList("--skip-columns"),
      )
      .option("--key <FIELD>", "the field with the key: id, user.id or user,day")
      .option("--allow-slashes", "any field of --key may contain a slash")
      .option("--expiry-field <FIELD>", "the field with the expiry")
      .addOption(
        new Option("--epoch-expiry <MEANING>", "of an expiry on or before 1970-01-01").choices([
          "never",
          "expired",
        ]),
      )
      .option("--crdt", "write each value as a CRDT")
      .option("--as-files", "store any folder file by file")
      .option("--database <NUMBER>", "the database of a Redis dump (default: 0)")
      .addOption(
        new Option("--mode <MODE>", "merge: only exported records; write: only values")
          .choices(["auto", "merge", "write"])
          .default("auto"),
      )
      .option("--from-line <NUMBER>", "start at this line instead, counting from 1")
      .examples(
        "hutch import cities cities.ndjson",
        "hutch import people people.csv --encoding windows-1252",
        "curl -s https://example.org/data.csv | hutch import data -",
      )
      .streams()
      .does(async () => (await import("../keys/import.ts")).importFile),

  export: (program) =>
    clientCommand(program, "export <BUCKET> <FILE>", "write a bucket to a file")
      .description(
        "Writes a bucket to a file: NDJSON with the version vector of each key, or CSV with " +
          "values and metadata (.tsv: with tabs). A name that ends in .gz is compressed, and " +
          "`-` is standard output. An existing file is replaced when the export is complete. " +
          "An interrupted NDJSON export resumes from FILE.hutch-part.",
      )
      .addOption(formatOption())
      .option("--fresh", "start over instead of resuming")
      .option("--plain-cells", "CSV: do not encode cells that look like formulas")
      .examples("hutch export cities cities.ndjson", "hutch export people people.csv")
      .streams()
      .does(async () => (await import("../keys/export.ts")).exportFile),
};

function addSet(buckets: HutchCommand): void {
  const brief = { without: `${USUALLY.without} cache-policy siblings-max quota-bytes force` };
  clientCommand(buckets, "set <BUCKET>", "create a bucket, or set its properties", { brief })
    .description("Creates a missing bucket, and sets the named properties. Others stay.")
    .option("--n <NUMBER>", "replication factor, 1 to 15")
    .option("--conflicts <siblings|lww>", "keep siblings, or last write wins")
    .option("--blind-put <supersede|sibling>", "effect of a PUT without a context")
    .option("--consistency <LEVEL>", "default consistency level")
    .option("--strict <true|false>", "fallback nodes do not count")
    .option("--strong <true|false>", "linearizable; needs an empty bucket")
    .option("--cache <SIZE>", "cache memory on each node: 64MiB, or none")
    .option("--cache-policy <POLICY>", "lru, lfu, fifo, volatile-ttl or no-eviction")
    .option("--ttl <TIME>", "default TTL: 7d, or 0 for none")
    .option("--expiry-events <true|false>", "watches report each key that expires")
    .option("--read-only <true|false>", "refuse the writes of clients")
    .option("--siblings-max <NUMBER>", "most siblings of a key, 1 to 1000")
    .option("--value-bytes-max <SIZE>", "the largest value: 64KiB, 1MiB")
    .option("--quota-bytes <SIZE>", "refuse writes above this size: 10GiB, or none")
    .option("--force", "raise --n although the new replicas cannot fit")
    .addOption(jsonOption())
    .examples(
      "hutch buckets set carts --conflicts siblings",
      "hutch buckets set pages --cache 64MiB",
    )
    .does(async () => (await import("../keys/buckets.ts")).setBucket);
}
