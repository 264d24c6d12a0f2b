/** The commands that change a cluster, and look after it. */
import { Argument, Option } from "commander";
import type { HutchCommand } from "../console/hutch-command.ts";
import type { Options } from "../console/option-values.ts";
import { TypingMistake } from "../console/terminal.ts";
import { addBackups } from "./backup-commands.ts";
import {
  type Commands,
  CONFIG_OPTION,
  clientCommand,
  jsonOption,
  oneMore,
  CHANGE_TIME_OPTION,
  PER_NODE_OPTION,
  viewCommand,
  WINDOW_OPTION,
  YES,
  onlyOnce,
  withCommas,
} from "./command-parts.ts";

const NO_WAIT = ["--no-wait", "do not wait until it finishes"] as const;
const ONE_NODE = [
  "--node <NAME>",
  "the node that runs it (default: the one that responds)",
] as const;
const ONLY_NODES = ["--node <NAMES>", "only these nodes, with commas"] as const;
const TOKEN_FILE = "token file (default: the setting auth-tokens)";

export const CHANGE_COMMANDS: Commands = {
  layout(program) {
    const layout = program
      .command("layout")
      .summary("show and change the assignment of partitions")
      .description("Shows the layout, and stages, applies or reverts layout changes.")
      .examples(
        "hutch layout",
        "hutch layout stage --node n4 --weight 2",
        "hutch layout apply",
        "hutch layout --watch",
      );
    viewCommand(layout, "show", "show the layout (the default)", { isDefault: true })
      .description(
        "Shows the layout, the staged changes, the data that they would move, and the progress of rebalancing.",
      )
      .option("--all", "list every node of a large cluster")
      .examples("hutch layout", "hutch layout show --json | jq .preview")
      .does(async () => (await import("../admin/layout.ts")).showLayout);
    addStage(layout);
    addApply(layout);
    addRevert(layout);
    addLimit(layout);
  },

  leave: (program) =>
    changeCommand(program, "leave <NODE>", "decommission a running node")
      .description(
        "Decommissions a running node: it hands its data to the other nodes and exits. " +
          "It cannot restart on that data directory.",
      )
      .examples("hutch leave n4", "hutch leave n4 --yes --no-wait")
      .does(async () => (await import("../admin/layout.ts")).leave),

  remove: (program) =>
    changeCommand(program, "remove <NODE>", "remove a permanently failed node")
      .description(
        "Removes a permanently failed node. The other nodes re-replicate its partitions, and " +
          "it cannot rejoin with its data.",
      )
      .examples("hutch remove n3", "hutch remove n3 --force")
      .does(async () => (await import("../admin/layout.ts")).remove),

  replace: (program) =>
    changeCommand(program, "replace <NODE>", "replace a permanently failed node")
      .description(
        "Gives the partitions of a permanently failed node to a running node that is not in the layout.",
      )
      .requiredOption("--with <NODE>", "the replacement node")
      .examples("hutch replace n3 --with n6")
      .does(async () => (await import("../admin/layout.ts")).replace),

  scale: (program) =>
    clientCommand(program, "scale", "recommend a cluster size, or autoscale", {
      brief: { only: "min max per-node watch exec kubernetes url" },
    })
      .description(
        "Recommends a number of nodes from the load. With --exec or --kubernetes it also resizes " +
          "the cluster: once, or continuously with --watch.",
      )
      .addOption(jsonOption())
      .option("--watch", "repeat until Ctrl-C")
      .option("--min <NUMBER>", "minimum number of nodes")
      .option("--max <NUMBER>", "maximum number of nodes")
      .option(...PER_NODE_OPTION)
      .option(...WINDOW_OPTION)
      .option(...CHANGE_TIME_OPTION)
      .option(
        "--exec <PROGRAM>",
        "run this program to resize. It gets HUTCH_NODES and HUTCH_WANTED in its environment",
      )
      .option("--kubernetes <statefulset/NAME>", "resize this StatefulSet")
      .option("--namespace <NAME>", "namespace of the StatefulSet (default: that of this pod)")
      .option(
        "--kubernetes-api <URL>",
        "Kubernetes API (default: the in-cluster address); http://127.0.0.1:8001 with `kubectl proxy`",
      )
      .examples(
        "hutch scale --min 3 --max 12",
        "hutch scale --watch --min 3 --max 12 --exec ./resize",
        "hutch scale --watch --min 3 --max 12 --kubernetes statefulset/hutch",
      )
      .does(async () => (await import("../scale/scale.ts")).scale),

  repair: (program) =>
    clientCommand(program, "repair", "run anti-entropy now, or repair a data directory")
      .description(
        "Runs anti-entropy now: a node compares its data with the other replicas and repairs " +
          "both sides. With --data-dir, repairs the files of a stopped node as far as possible.",
      )
      .option("--show", "show the progress so far, and start nothing")
      .option("--watch", "refresh the progress every second, until Ctrl-C")
      .option("--all", "repair every node that is up, one at a time")
      .option(...ONE_NODE)
      .repeatsFor("node")
      .option(...NO_WAIT)
      .option("--data-dir <DIR>", "the data directory of a stopped node instead")
      .option("--accept-loss", "with --data-dir: even if acknowledged writes may be lost")
      .addOption(jsonOption())
      .examples(
        "hutch repair",
        "hutch repair --all",
        "hutch repair --watch",
        "hutch repair --data-dir .hutch/n1",
      )
      .does(async () => (await import("../admin/repair.ts")).repair),

  maintain: (program) =>
    clientCommand(program, "maintain", "flush, compact, scrub or drain a node")
      .addArgument(
        new Argument("<WORK>", "flush, compact, scrub or drain").choices([
          "flush",
          "compact",
          "scrub",
          "drain",
        ]),
      )
      .description(
        "Starts maintenance on one node: flush its memtable, compact its SSTables, verify " +
          "their checksums (scrub), or report it as not ready, so that its clients move on (drain).",
      )
      .option("--all", "flush, compact or scrub every node that is up, one at a time")
      .option(...ONE_NODE)
      .repeatsFor("node")
      .option(...NO_WAIT)
      .option("--yes", "do not ask for confirmation before a drain")
      .addOption(jsonOption())
      .examples(
        "hutch maintain scrub",
        "hutch maintain compact --all",
        "hutch maintain drain --node n2 --yes",
      )
      .does(async () => (await import("../admin/repair.ts")).maintain),

  snapshot(program) {
    const snapshot = program
      .command("snapshot")
      .summary("back up and restore, or take node snapshots")
      .description(
        "`save` backs up all buckets key by key to a directory or S3, for a restore into any " +
          "cluster. `take` snapshots the files of each node, to recover a lost disk or cluster.",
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
      .summary("create, list and revoke access tokens")
      .description(
        "Creates, lists and revokes the access tokens in the file that the setting auth-tokens names.",
      );
    addCreate(token);
    token
      .command("list")
      .description("Lists the ids, roles, scopes and expiry of the tokens, without their secrets.")
      .option("--file <FILE>", TOKEN_FILE)
      .option("--config <FILE>", CONFIG_OPTION)
      .addOption(jsonOption())
      .examples("hutch token list --file tokens.json")
      .does(async () => (await import("../admin/token.ts")).listTokens);
    token
      .command("revoke <ID>")
      .description("Revokes a token. A running node applies this on SIGHUP.")
      .option("--file <FILE>", TOKEN_FILE)
      .option("--config <FILE>", CONFIG_OPTION)
      .examples("hutch token revoke app --file tokens.json")
      .does(async () => (await import("../admin/token.ts")).revokeToken);
  },

  link: (program) =>
    clientCommand(program, "link <BUCKET>", "replicate a bucket to another cluster")
      .description(
        "Starts active-active replication of a bucket between two clusters. Each cluster gets all keys.",
      )
      .requiredOption("--with <URL>", "the other cluster; several of its nodes with commas")
      .option("--with-token-file <FILE>", "token for the other cluster, if it differs")
      .option("--follow", "make the bucket read-only in the other cluster")
      .option("--merge", "link although both hold keys; tombstones replicate too")
      .option(...YES)
      .examples("hutch link shop --url http://eu:7001 --with http://us:7001")
      .does(async () => (await import("../links/link-commands.ts")).link),

  unlink: (program) =>
    clientCommand(program, "unlink <BUCKET>", "stop replicating a bucket to another cluster")
      .description(
        "Removes the link of a bucket between the cluster of --url and the cluster of --from. Both clusters keep " +
          "their data. If --from is one of several addresses of a working link, only that address is removed. " +
          "Give the cluster's name to remove the whole link. The links that `hutch link` has added to further " +
          "clusters stay, unless one end is a follower. Such a link is removed too if the cluster of --from is up.",
      )
      .requiredOption(
        "--from <CLUSTER>",
        "the other cluster, by name or address",
        onlyOnce("--from"),
      )
      .option(...YES)
      .examples("hutch unlink shop --from us")
      .does(async () => (await import("../links/link-commands.ts")).unlink),

  links: (program) =>
    viewCommand(program, "links", "show the replication to other clusters")
      .description("Shows the links of buckets to other clusters, as one node sees them.")
      .examples("hutch links", "hutch links --watch")
      .does(async () => (await import("../links/links.ts")).showLinks),

  keys(program) {
    const keys = program
      .command("keys")
      .summary("create and rotate the cluster keys")
      .description(
        "Manages the up to 3 keys in cluster-key-file. The first encrypts, and all decrypt. After " +
          "each step, copy the file to every node and send SIGHUP before the next step. " +
          "For the keys of a bucket, use `hutch list`.",
      )
      .examples(
        "hutch keys new --file cluster.keys",
        "hutch keys install --file cluster.keys      # then SIGHUP all nodes",
        "hutch keys use 1f2e3d4c --file cluster.keys # then SIGHUP all nodes",
        "hutch keys list --file cluster.keys",
      );
    fileCommand(keys, "new", "create a file with one new key").does(
      async () => (await load()).newKeys,
    );
    fileCommand(keys, "list", "list the names of the keys, without their secrets")
      .addOption(jsonOption())
      .does(async () => (await load()).listKeys);
    fileCommand(
      keys,
      "install [FROM]",
      "add a new key, or those of another file (-: standard input)",
    ).does(async () => (await load()).installKey);
    fileCommand(keys, "use <KEY>", "make an installed key the one that encrypts").does(
      async () => (await load()).useKey,
    );
    fileCommand(keys, "remove <KEY>", "remove a key that no longer encrypts").does(
      async () => (await load()).removeKey,
    );
  },
};

/** The options of every command that creates a layout version. */
function changeCommand(program: HutchCommand, usage: string, summary: string): HutchCommand {
  return clientCommand(program, usage, summary)
    .option(...YES)
    .option("--force", "override the safety checks")
    .option(...NO_WAIT)
    .addOption(jsonOption());
}

function addStage(layout: HutchCommand): void {
  clientCommand(layout, "stage", "stage a change of one node, or the weights of all")
    .description("Stages a layout change, and shows the data that all staged changes would move.")
    .option("--node <NODE>", "name or id of the node")
    .repeatsFor("node")
    .option("--weight <NUMBER>", "its relative share of the partitions: 1 to 1000")
    .addOption(
      new Option("--weights <auto>", "weigh all nodes by disk and memory").choices(["auto"]),
    )
    .option("--dc <NAME>", "its data centre")
    .option("--rack <NAME>", "its rack")
    .option("--host <NAME>", "its host")
    .addOption(
      new Option("--action <ACTION>", "membership change; none unstages it").choices([
        "join",
        "leave",
        "remove",
        "replace",
        "none",
      ]),
    )
    .option("--with <NODE>", "for replace: the replacement node")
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
  changeCommand(layout, "apply", "apply the staged changes")
    .description(
      "Shows the staged changes, asks for confirmation, applies them, and waits for rebalancing.",
    )
    .option("--version <NUMBER>", "apply only if this is the next layout version")
    .examples("hutch layout apply", "hutch layout apply --version 7 --yes")
    .does(async () => (await import("../admin/layout.ts")).applyLayout);
}

function addRevert(layout: HutchCommand): void {
  clientCommand(layout, "revert", "discard the staged changes")
    .description(
      "Discards the staged changes. If none are staged, reverts the layout change in progress.",
    )
    .option(...YES)
    .addOption(jsonOption())
    .examples("hutch layout revert")
    .does(async () => (await import("../admin/layout.ts")).revertLayout);
}

function addLimit(layout: HutchCommand): void {
  clientCommand(layout, "limit <SIZE>", "limit the rate of rebalancing")
    .description(
      "Limits the bytes a second that each node ships to new replicas or receives as one, " +
        "until that node restarts. SIZE is at least 1MiB, or 0 for no limit.",
    )
    .addOption(jsonOption())
    .examples("hutch layout limit 50MiB", "hutch layout limit 0")
    .does(async () => (await import("../admin/transfer.ts")).limitTransfers);
}

/** The snapshots of the nodes' files, on the nodes and in a place. */
const onNodes = () => import("../admin/node-snapshots.ts");
const inPlace = () => import("../snapshots/list-and-remove.ts");

function addNodeSnapshots(snapshot: HutchCommand): void {
  clientCommand(snapshot, "take [NAME]", "snapshot the files of all nodes")
    .description(
      "Each node flushes its memtable and hard-links its SSTables into snapshots/NAME of its " +
        "data directory. This takes no disk space until compaction replaces them. Together the " +
        "snapshots have all writes that a quorum of replicas had acknowledged. Copy one into an " +
        "empty data directory to restore its node. With --to the command uploads the files that " +
        "the place lacks. The files hold all data and the cluster's secret.",
    )
    .option("--to <PLACE>", "upload it to a directory or to s3://BUCKET/PATH")
    .option("--keep <NUMBER>", "after a good upload, keep only this many snapshots in the place")
    .option(...ONLY_NODES, withCommas)
    .addOption(jsonOption())
    .examples(
      "hutch snapshot take",
      "hutch snapshot take monday --node n1",
      "hutch snapshot take --to s3://backups/hutch --keep 14",
    )
    .streams()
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
    .streams()
    .does(async () => (await import("../snapshots/fetch.ts")).fetchSnapshot);
  clientCommand(snapshot, "ls", "list node snapshots, or the backups of a place")
    .description("Lists the node snapshots, and the nodes that have each.")
    .option("--from <PLACE>", "show the backups and the uploaded snapshots of this place")
    .option("--key <BUCKET/KEY>", "with --from: show which backups have this key")
    .repeatsFor("key")
    .option(...ONLY_NODES, withCommas)
    .addOption(jsonOption())
    .examples(
      "hutch snapshot ls",
      "hutch snapshot ls --node n2 --json",
      "hutch snapshot ls --from s3://backups/hutch",
      "hutch snapshot ls --from s3://backups/hutch --key users/bob",
    )
    .does(async () => async (options: Options) => {
      if (options["from"] !== undefined) await (await inPlace()).listUploaded(options);
      else if (options["key"] === undefined) await (await onNodes()).listSnapshots(options);
      else throw new TypingMistake("--key searches the backups of a place", "--from PLACE");
    });
  clientCommand(snapshot, "rm <NAME>", "remove a snapshot from all nodes")
    .description("Removes the snapshot of that name from every node that has it.")
    .option("--from <PLACE>", "remove an uploaded snapshot or a dated backup from this place")
    .option(...ONLY_NODES, onlyOnce("--node"))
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
    .description("Creates a token and prints it once. The file stores only its digest.")
    .requiredOption("--id <NAME>", "name of the token in logs and listings")
    .requiredOption("--role <ROLES>", "read, write, metrics, admin or link, with commas", oneMore)
    .option("--bucket <BUCKET>", "limit it to this bucket; may be repeated", oneMore)
    .option("--prefix <TEXT>", "limit it to keys with this prefix; may be repeated", oneMore)
    .option("--expires <TIME>", "expire after this time: 12h, 30d")
    .option("--out <FILE>", "write the token to a private file instead of printing it")
    .option("--rate <NUMBER>", "rate limit in requests a second, on each node")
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
