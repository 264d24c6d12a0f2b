/** The commands that change a cluster, and look after it. */
import { Argument, Option } from "commander";
import type { HutchCommand } from "../console/hutch-command.ts";
import type { Options } from "../console/option-values.ts";
import { addBackups } from "./backup-commands.ts";
import {
  type Commands,
  CONFIG_OPTION,
  clientCommand,
  jsonOption,
  oneMore,
  PER_NODE_OPTION,
  viewCommand,
  WINDOW_OPTION,
  YES,
} from "./command-parts.ts";

const NO_WAIT = ["--no-wait", "do not follow it to its end"] as const;
const ONE_NODE = ["--node <NAME>", "the node that does it (default: whichever answers)"] as const;
const ONLY_NODES = ["--node <NAMES>", "only these nodes, with commas"] as const;
const TOKEN_FILE = "file of tokens; without it auth-tokens of the configuration";

export const CHANGE_COMMANDS: Commands = {
  layout(program) {
    const layout = program
      .command("layout")
      .summary("show and change who owns what")
      .description(
        "Shows the layout, what is staged and how far a change is; stages changes, applies or drops them.",
      )
      .examples(
        "hutch layout",
        "hutch layout stage --node n4 --weight 2",
        "hutch layout apply",
        "hutch layout --watch",
      );
    viewCommand(layout, "show", "show it (what `hutch layout` alone does)", { isDefault: true })
      .description(
        "Shows the layout, what is staged, what that would move, and how far a change is.",
      )
      .examples("hutch layout", "hutch layout show --json | jq .preview")
      .does(async () => (await import("../admin/layout.ts")).showLayout);
    addStage(layout);
    addApply(layout);
    addRevert(layout);
  },

  leave: (program) =>
    changeCommand(program, "leave <NODE>", "let a node hand over all it holds, and go")
      .description(
        "Lets a running node hand over all it holds to the others; then it ends, and does not start again on its data.",
      )
      .examples("hutch leave n4", "hutch leave n4 --yes --no-wait")
      .does(async () => (await import("../admin/layout.ts")).leave),

  remove: (program) =>
    changeCommand(program, "remove <NODE>", "remove a node that is gone for good")
      .description(
        "Removes a node that is gone for good: the others make new copies of what it held, and " +
          "it cannot come back with its data.",
      )
      .examples("hutch remove n3", "hutch remove n3 --force")
      .does(async () => (await import("../admin/layout.ts")).remove),

  replace: (program) =>
    changeCommand(program, "replace <NODE>", "put another node in the place of one that is gone")
      .description(
        "Puts another node, which runs and is not in the layout, in the place of one that is gone for good.",
      )
      .requiredOption("--with <NODE>", "the node that takes its place")
      .examples("hutch replace n3 --with n6")
      .does(async () => (await import("../admin/layout.ts")).replace),

  scale: (program) =>
    clientCommand(program, "scale", "say how many nodes there should be, or make it so", {
      brief: { only: "min max per-node watch exec kubernetes url" },
    })
      .description(
        "Says how many nodes the cluster should have, by how busy they are. With --exec or --kubernetes " +
          "it makes them as many: once, or with --watch for as long as it runs.",
      )
      .addOption(jsonOption())
      .option("--watch", "again and again, until Ctrl-C")
      .option("--min <NUMBER>", "never fewer nodes")
      .option("--max <NUMBER>", "never more")
      .option(...PER_NODE_OPTION)
      .option(...WINDOW_OPTION)
      .option(
        "--exec <PROGRAM>",
        "run it when there should be another number. It finds HUTCH_NODES and HUTCH_WANTED in its environment",
      )
      .option("--kubernetes <statefulset/NAME>", "start and stop its pods")
      .option("--namespace <NAME>", "of the statefulset (default: that of the pod that asks)")
      .option(
        "--kubernetes-api <URL>",
        "where Kubernetes answers (default: where it does for pods); http://127.0.0.1:8001 with `kubectl proxy`",
      )
      .examples(
        "hutch scale --min 3 --max 12",
        "hutch scale --watch --min 3 --max 12 --exec ./resize",
        "hutch scale --watch --min 3 --max 12 --kubernetes statefulset/hutch",
      )
      .does(async () => (await import("../scale/scale.ts")).scale),

  repair: (program) =>
    clientCommand(program, "repair", "compare copies and repair them, or repair a data directory")
      .description(
        "Lets a running node compare its copies with those of the other owners and repair " +
          "both. With --data-dir, repairs the data directory of a stopped node as far as its " +
          "files allow.",
      )
      .option("--show", "what was compared and repaired so far; starts nothing")
      .option("--watch", "the same, again every second, until Ctrl-C")
      .option("--all", "every node that is up, one after the other")
      .option(...ONE_NODE)
      .option(...NO_WAIT)
      .option("--data-dir <DIR>", "the data directory of a stopped node instead")
      .option("--accept-loss", "with --data-dir: even where acknowledged writes may be lost")
      .addOption(jsonOption())
      .examples(
        "hutch repair",
        "hutch repair --all",
        "hutch repair --watch",
        "hutch repair --data-dir .hutch/n1",
      )
      .does(async () => (await import("../admin/repair.ts")).repair),

  maintain: (program) =>
    clientCommand(program, "maintain", "let one node flush, compact, verify its disk or drain")
      .addArgument(
        new Argument("<WORK>", "flush, compact, scrub or drain").choices([
          "flush",
          "compact",
          "scrub",
          "drain",
        ]),
      )
      .description(
        "Lets one node do now what it otherwise does by itself: flush its memory to disk, " +
          "compact its tables, verify every byte on disk (scrub), or finish what is under way " +
          "and take nothing new (drain).",
      )
      .option(...ONE_NODE)
      .option(...NO_WAIT)
      .option("--yes", "do not ask (drain asks)")
      .addOption(jsonOption())
      .examples("hutch maintain scrub", "hutch maintain drain --node n2 --yes")
      .does(async () => (await import("../admin/repair.ts")).maintain),

  snapshot(program) {
    const snapshot = program
      .command("snapshot")
      .summary("snapshots of the nodes' disks; backups of all buckets")
      .description(
        "Two ways to keep what a cluster has. `take` makes each node keep its files as they are, " +
          "within a moment: for a lost disk, or a lost cluster. `save` writes all buckets to a " +
          "directory or S3, key by key: for other clusters, and to bring single things back.",
      )
      .examples(
        "hutch snapshot take monday",
        "hutch snapshot save backup-monday",
        "hutch snapshot restore backup-monday --yes",
      );
    addNodeSnapshots(snapshot);
    addBackups(snapshot);
  },

  token(program) {
    const token = program
      .command("token")
      .summary("make, show and withdraw tokens of clients")
      .description(
        "Makes, shows and withdraws tokens of clients, in the file that nodes are given as auth-tokens.",
      );
    addCreate(token);
    token
      .command("list")
      .description(
        "Shows the tokens of the file: who, what for, until when. Never the tokens themselves.",
      )
      .option("--file <FILE>", TOKEN_FILE)
      .option("--config <FILE>", CONFIG_OPTION)
      .addOption(jsonOption())
      .examples("hutch token list --file tokens.json")
      .does(async () => (await import("../admin/token.ts")).listTokens);
    token
      .command("revoke <ID>")
      .description("Withdraws a token; a node that runs forgets it when it hears SIGHUP.")
      .option("--file <FILE>", TOKEN_FILE)
      .option("--config <FILE>", CONFIG_OPTION)
      .examples("hutch token revoke app --file tokens.json")
      .does(async () => (await import("../admin/token.ts")).revokeToken);
  },

  link: (program) =>
    clientCommand(program, "link <BUCKET>", "share a bucket with another cluster")
      .description(
        "Links a bucket of two clusters: what is written in one of them comes to the other. Each gets a copy.",
      )
      .requiredOption("--with <URL>", "the other cluster; several of its nodes with commas")
      .option("--with-token-file <FILE>", "your token there, where it is another one")
      .option("--follow", "there it is read-only: clients write here alone")
      .option("--merge", "also where both hold keys; each gets what the other one has deleted, too")
      .option(...YES)
      .examples("hutch link shop --url http://eu:7001 --with http://us:7001")
      .does(async () => (await import("../links/links.ts")).link),

  unlink: (program) =>
    clientCommand(program, "unlink <BUCKET>", "share it no longer")
      .description(
        "Ends the link of a bucket at the cluster that is asked; each keeps what it has.",
      )
      .requiredOption("--from <CLUSTER>", "the other one, by its name or address")
      .option(...YES)
      .examples("hutch unlink shop --from us")
      .does(async () => (await import("../links/links.ts")).unlink),

  links: (program) =>
    viewCommand(program, "links", "show which buckets other clusters have too")
      .description("Shows the links of buckets to other clusters, as one node sees them.")
      .examples("hutch links", "hutch links --watch")
      .does(async () => (await import("../links/links.ts")).showLinks),

  keys(program) {
    const keys = program
      .command("keys")
      .summary("make and change the keys that nodes share")
      .description(
        "Makes and changes the file with the cluster's keys (cluster-key-file): the first seals, all open, at most " +
          "3. After each step give every node the file and send SIGHUP; only then take the next one.",
      )
      .examples(
        "hutch keys new --file cluster.keys",
        "hutch keys install --file cluster.keys      # then SIGHUP all nodes",
        "hutch keys use 1f2e3d4c --file cluster.keys # then SIGHUP all nodes",
        "hutch keys list --file cluster.keys",
      );
    fileCommand(keys, "new", "a file with one new key").does(async () => (await load()).newKeys);
    fileCommand(keys, "list", "names of the keys; never the keys")
      .addOption(jsonOption())
      .does(async () => (await load()).listKeys);
    fileCommand(
      keys,
      "install [FROM]",
      "add a new key, or those of another file (-: standard input)",
    ).does(async () => (await load()).installKey);
    fileCommand(keys, "use <KEY>", "make an installed key the one that seals").does(
      async () => (await load()).useKey,
    );
    fileCommand(keys, "remove <KEY>", "take out a key that no longer seals").does(
      async () => (await load()).removeKey,
    );
  },
};

/** What every command takes that becomes a version of the layout. */
function changeCommand(program: HutchCommand, usage: string, summary: string): HutchCommand {
  return clientCommand(program, usage, summary)
    .option(...YES)
    .option("--force", "also where it would be refused for being unwise")
    .option(...NO_WAIT)
    .addOption(jsonOption());
}

function addStage(layout: HutchCommand): void {
  clientCommand(layout, "stage", "stage a change of one node, or the weights of all")
    .description("Stages a change, and shows what all that is staged would move.")
    .option("--node <NODE>", "name or id")
    .option("--weight <NUMBER>", "its share of the ring, relative to the others: 1 to 1000")
    .addOption(new Option("--weights <auto>", "of all nodes, by disk and memory").choices(["auto"]))
    .option("--dc <NAME>", "its data centre")
    .option("--rack <NAME>", "its rack")
    .option("--host <NAME>", "its host")
    .addOption(
      new Option("--action <ACTION>", "instead; none takes back what was staged").choices([
        "join",
        "leave",
        "remove",
        "replace",
        "none",
      ]),
    )
    .option("--with <NODE>", "of replace: the node that takes its place")
    .addOption(jsonOption())
    .examples(
      "hutch layout stage --node n4 --weight 2",
      "hutch layout stage --node n5 --rack r2",
      "hutch layout stage --node n3 --action leave",
      "hutch layout stage --weights auto",
    )
    .does(async () => (await import("../admin/layout.ts")).stageLayout);
}

function addApply(layout: HutchCommand): void {
  changeCommand(layout, "apply", "make what is staged the next version")
    .description("Shows what is staged, asks, makes it the next version and follows it to its end.")
    .option("--version <NUMBER>", "the one that you were shown; another one is refused")
    .examples("hutch layout apply", "hutch layout apply --version 7 --yes")
    .does(async () => (await import("../admin/layout.ts")).applyLayout);
}

function addRevert(layout: HutchCommand): void {
  clientCommand(layout, "revert", "drop what is staged")
    .description(
      "Drops what is staged; with nothing staged, takes back the change that is under way.",
    )
    .option(...YES)
    .addOption(jsonOption())
    .examples("hutch layout revert")
    .does(async () => (await import("../admin/layout.ts")).revertLayout);
}

/** The snapshots of the nodes' files, on the nodes and in a place. */
function addNodeSnapshots(snapshot: HutchCommand): void {
  const onNodes = () => import("../admin/node-snapshots.ts");
  const inPlace = () => import("../snapshots/list-and-remove.ts");
  clientCommand(snapshot, "take [NAME]", "let all nodes keep their files as they are now")
    .description(
      "Each node flushes its memory and keeps its tables in snapshots/NAME of its data " +
        "directory, by hard links: it takes a moment, and no space until compaction replaces " +
        "tables. What was acknowledged before is in it. Copied into an empty data directory it " +
        "is the node as it was. With --to the command uploads the files that the place lacks. " +
        "The files hold all data and the cluster's secret.",
    )
    .option("--to <PLACE>", "upload it to a directory or to s3://BUCKET/PATH")
    .option("--keep <NUMBER>", "after a good upload, keep only this many snapshots in the place")
    .option(...ONLY_NODES)
    .addOption(jsonOption())
    .examples(
      "hutch snapshot take",
      "hutch snapshot take monday --node n1",
      "hutch snapshot take --to s3://backups/hutch --keep 14",
    )
    .does(async () => async (name: string | undefined, options: Options) => {
      if (options["to"] === undefined) await (await onNodes()).takeSnapshots(name, options);
      else await (await import("../snapshots/take-to.ts")).takeTo(name, options);
    });
  snapshot
    .command("fetch <NAME>")
    .summary("download the snapshot of one node")
    .description(
      "Downloads the snapshot of one node into an empty data directory and verifies every " +
        "file. It needs no cluster. A node does not start from an unfinished fetch; the same " +
        "command continues it.",
    )
    .requiredOption("--from <PLACE>", "the directory or s3://BUCKET/PATH that `take --to` wrote")
    .requiredOption("--node <NAME>", "the node whose snapshot is fetched")
    .requiredOption("--data-dir <DIR>", "an empty or new directory")
    .examples("hutch snapshot fetch monday --from s3://backups --node n1 --data-dir data")
    .does(async () => (await import("../snapshots/fetch.ts")).fetchSnapshot);
  clientCommand(snapshot, "ls", "show the snapshots that nodes have")
    .description("Shows the snapshots that nodes have, and which nodes have which.")
    .option("--from <PLACE>", "show the snapshots that were uploaded to this place")
    .option(...ONLY_NODES)
    .addOption(jsonOption())
    .examples(
      "hutch snapshot ls",
      "hutch snapshot ls --node n2 --json",
      "hutch snapshot ls --from s3://backups/hutch",
    )
    .does(async () => async (options: Options) => {
      if (options["from"] === undefined) await (await onNodes()).listSnapshots(options);
      else await (await inPlace()).listUploaded(options);
    });
  clientCommand(snapshot, "rm <NAME>", "remove a snapshot of all nodes")
    .description("Removes the snapshot of that name from every node that has it.")
    .option("--from <PLACE>", "remove it from this place, and keep the files that others need")
    .option(...ONLY_NODES)
    .option(...YES)
    .examples(
      "hutch snapshot rm monday --yes",
      "hutch snapshot rm monday --from s3://backups/hutch",
    )
    .does(async () => async (name: string, options: Options) => {
      if (options["from"] === undefined) await (await onNodes()).removeSnapshots(name, options);
      else await (await inPlace()).removeUploadedSnapshot(name, options);
    });
}

function addCreate(token: HutchCommand): void {
  token
    .command("create")
    .description("Makes a token and prints it, this once; the file gets its digest.")
    .requiredOption("--id <NAME>", "what the token is called in logs and in the list")
    .requiredOption("--role <ROLES>", "read, write, metrics, admin; several with commas", oneMore)
    .option("--bucket <BUCKET>", "good for this bucket only; may be given again", oneMore)
    .option(
      "--prefix <TEXT>",
      "good for keys of the bucket that start with it only; may be given again",
      oneMore,
    )
    .option("--expires <TIME>", "ends after this time: 12h, 30d")
    .option("--out <FILE>", "write the token there, readable by you only, instead of printing it")
    .option("--rate <NUMBER>", "at most so many requests per second, at each node")
    .option("--file <FILE>", TOKEN_FILE)
    .option("--config <FILE>", CONFIG_OPTION)
    .addOption(jsonOption())
    .examples(
      "hutch token create --id ops --role admin --file tokens.json --out ops.token",
      "hutch token create --id app --role read --expires 30d --file tokens.json",
    )
    .does(async () => (await import("../admin/token.ts")).createToken);
}

const load = () => import("../admin/cluster-keys.ts");

function fileCommand(keys: HutchCommand, usage: string, summary: string): HutchCommand {
  const typed = usage.replace(" [FROM]", "").replace("<KEY>", "1f2e3d4c");
  return keys
    .command(usage)
    .summary(summary)
    .description(`${summary[0]!.toUpperCase()}${summary.slice(1)}.`)
    .requiredOption("--file <FILE>", "the file with the keys")
    .examples(`hutch keys ${typed} --file cluster.keys`);
}
