/** The commands for keys and buckets. */
import { Option } from "commander";
import type { HutchCommand } from "../console/hutch-command.ts";
import { type Commands, clientCommand, jsonOption, USUALLY, YES } from "./command-parts.ts";

const consistencyOption = () =>
  new Option("--consistency <LEVEL>", "ONE, QUORUM, ALL, or counts such as r=2 or w=2");
const contextOption = () =>
  new Option("--context <TOKEN>", "causal context of the read that this follows");
const formatOption = () =>
  new Option("--format <FORMAT>", "by the name and the content unless given").choices([
    "ndjson",
    "csv",
  ]);

export const KEY_COMMANDS: Commands = {
  get: (program) =>
    clientCommand(program, "get <BUCKET/KEY>", "print the value of a key")
      .description(
        "Prints the value of a key as it is, or writes it into --file; several concurrent values " +
          "(siblings) as a table, with exit code 0. Goes on at another node of --url when one dies.",
      )
      .option("--file <FILE>", "write it there; the file is replaced once all has come")
      .option(
        "--context-only",
        "print the causal context of the read instead, for --context of a write",
      )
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
      .option("--ttl <TIME>", "forget it after this time: 60s, 5m, 2h, 7d, or keep")
      .option(
        "--content-type <TYPE>",
        "media type to store with it (default: by the name of --file)",
      )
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
    clientCommand(program, "patch <BUCKET/KEY> <CHANGE>", "change a count, a set or fields")
      .description(
        "Changes a value that merges by itself, whoever else changes it at the same moment, and " +
          "prints it. CHANGE is JSON with increment, add, remove, set and delete.",
      )
      .option("--ttl <TIME>", "keep it at least so long: 60s, 5m, 2h, 7d")
      .addOption(consistencyOption())
      .addOption(jsonOption())
      .examples(
        `hutch patch hits/home '{"increment":1}'`,
        `hutch patch cart/7 '{"increment":{"tea":2},"delete":["milk"]}'`,
        `hutch patch tags/home '{"add":["new"],"remove":["old"]}'`,
      )
      .does(async () => (await import("../keys/keys.ts")).patchKey),

  delete: (program) =>
    clientCommand(program, "delete <BUCKET/KEY>", "delete a key")
      .description("Deletes a key. A key that is not there is fine.")
      .addOption(consistencyOption())
      .addOption(contextOption())
      .addOption(jsonOption())
      .examples("hutch delete demo/hello")
      .does(async () => (await import("../keys/keys.ts")).deleteKey),

  list: (program) =>
    clientCommand(program, "list <BUCKET>", "list keys in byte order")
      .description("Lists the keys of a bucket in byte order; those under BUCKET/PREFIX too.")
      .option("--prefix <TEXT>", "only keys that start with it")
      .option("--start <KEY>", "only keys from this one on")
      .option("--end <KEY>", "only keys before this one")
      .option("--delimiter <TEXT>", "show what follows it as one folder")
      .option("--limit <NUMBER>", "at most so many keys (default: 1000)")
      .option("--reverse", "from the last key to the first")
      .option("--values", "with their values")
      .addOption(jsonOption())
      .examples("hutch list demo/user/ --delimiter /", "hutch list demo --values --json")
      .does(async () => (await import("../keys/keys.ts")).listKeys),

  watch: (program) =>
    clientCommand(program, "watch <BUCKET>", "show changes as they happen")
      .description(
        "Shows what changes in a bucket, or under BUCKET/PREFIX, until Ctrl-C. Goes on when a node dies.",
      )
      .option("--prefix <TEXT>", "only keys that start with it")
      .option(
        "--since <TIME>",
        "begin earlier: 10m, an instant, the id of a line of --json, or 0 for all that is there",
      )
      .option("--json", "lines of JSON with the values, and ids to go on from")
      .examples("hutch watch orders", "hutch watch orders/2026/ --since 10m")
      .does(async () => (await import("../keys/keys.ts")).watchBucket),

  lease: (program) =>
    clientCommand(
      program,
      "lease <BUCKET/KEY> <COMMAND...>",
      "run a command while nobody else does",
    )
      .description(
        "Takes a key of a strong bucket, runs COMMAND, and gives the key back. Renews it meanwhile, and " +
          "stops COMMAND when the lease is lost. HUTCH_FENCING_TOKEN in its environment is greater " +
          "than that of everybody who had the key before.",
      )
      .option("--ttl <TIME>", "how long it lasts without this process: 5s or more", "30s")
      .option("--wait <TIME>", "while somebody has it, try again for so long", "0s")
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
        "Lists buckets, shows and sets their properties. A bucket needs no preparation: any name works at once.",
      )
      .examples("hutch buckets", "hutch buckets show demo", "hutch buckets set demo --ttl 7d");
    clientCommand(buckets, "list", "list them (what `hutch buckets` alone does)", {
      isDefault: true,
    })
      .description("Lists the buckets that hold keys or have properties of their own.")
      .addOption(jsonOption())
      .examples("hutch buckets", "hutch buckets list --json")
      .does(async () => (await import("../keys/buckets.ts")).listBuckets);
    clientCommand(buckets, "show <BUCKET>", "show the properties of one")
      .description("Shows the properties of a bucket.")
      .addOption(jsonOption())
      .examples("hutch buckets show demo")
      .does(async () => (await import("../keys/buckets.ts")).showBucket);
    addSet(buckets);
    clientCommand(
      buckets,
      "delete <BUCKET>",
      "forget the properties of an empty one; empty a cache",
    )
      .description(
        "Forgets the properties of a bucket that holds no keys, or of a cache with all that is in it.",
      )
      .option(...YES)
      .examples("hutch buckets delete demo --yes")
      .does(async () => (await import("../keys/buckets.ts")).deleteBucket);
  },

  import: (program) =>
    clientCommand(program, "import <BUCKET> <FILE>", "load a file into a bucket")
      .description(
        "Loads records into a bucket: tables (CSV), lines or arrays of JSON, exports, listings " +
          "with values; packed by gzip too. What Redis, etcd, Consul and Workers KV write, and a folder " +
          "of files. `-` is standard input. Interrupted, it goes on where " +
          "it was when started again: the position is kept in FILE.hutch-progress.",
      )
      .addOption(formatOption())
      .option("--encoding <NAME>", "character set, such as windows-1252 (default: UTF-8)")
      .option("--skip-columns <NAMES>", "columns of a table to leave out, with commas")
      .option("--key <FIELD>", "where rows have their key: id, _id.$oid or user,day")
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
      .does(async () => (await import("../keys/import.ts")).importFile),

  export: (program) =>
    clientCommand(program, "export <BUCKET> <FILE>", "write a bucket to a file")
      .description(
        "Writes a bucket to a file: NDJSON with the causal history of each key, or CSV with " +
          "values and what belongs to them (.tsv: with tabs); packed where the name ends in .gz. " +
          "`-` is standard output. A file that is there is replaced once all is written. " +
          "Interrupted, NDJSON goes on where it was when started again: what was written by then " +
          "is kept in FILE.hutch-part.",
      )
      .addOption(formatOption())
      .option("--fresh", "begin anew, also where an earlier export was interrupted")
      .option("--plain-cells", "CSV: also cells as they are that a spreadsheet would run")
      .examples("hutch export cities cities.ndjson", "hutch export people people.csv")
      .does(async () => (await import("../keys/export.ts")).exportFile),
};

function addSet(buckets: HutchCommand): void {
  const brief = { without: `${USUALLY.without} cache-policy siblings-max` };
  clientCommand(buckets, "set <BUCKET>", "set properties of one", { brief })
    .description("Sets properties of a bucket, on all nodes; what is not named stays.")
    .option("--n <NUMBER>", "copies of each key, 1 to 15")
    .option("--conflicts <siblings|lww>", "siblings keeps all, lww the newest")
    .option("--blind-put <supersede|sibling>", "what a PUT without a context becomes")
    .option("--consistency <LEVEL>", "of requests that name none")
    .option("--strict <true|false>", "only owners count, nobody stands in")
    .option("--strong <true|false>", "one order for each key; of an empty bucket")
    .option("--cache <SIZE>", "in memory, so much a node: 64MiB, or none")
    .option("--cache-policy <POLICY>", "lru, lfu, fifo, volatile-ttl or no-eviction")
    .option("--ttl <TIME>", "of writes that name none: 7d, or 0 for none")
    .option("--read-only <true|false>", "only linked clusters write to it")
    .option("--siblings-max <NUMBER>", "concurrent values of a key, 1 to 1000")
    .option("--value-bytes-max <SIZE>", "the largest value: 64KiB, 1MiB")
    .addOption(jsonOption())
    .examples(
      "hutch buckets set carts --conflicts siblings",
      "hutch buckets set pages --cache 64MiB",
    )
    .does(async () => (await import("../keys/buckets.ts")).setBucket);
}
