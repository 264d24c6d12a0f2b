/** The commands that run nodes and sidecars. */
import { Option } from "commander";
import { briefHelp } from "../console/brief-help.ts";
import { CLUSTER_SETTINGS, addSettingOptions, configFrom } from "../console/setting-options.ts";
import { applyRuntimeSettings } from "../serve/runtime-settings.ts";
import { liftFetchLimit } from "../sidecar/fetch-limit.ts";
import { addSidecarSettings } from "../sidecar/sidecar-settings.ts";
import {
  type Commands,
  CONFIG_OPTION,
  CHANGE_TIME_OPTION,
  PER_NODE_OPTION,
  WINDOW_OPTION,
  onlyOnce,
  lastList,
  withCommas,
} from "./command-parts.ts";

export const RUN_COMMANDS: Commands = {
  serve(program) {
    const serve = program
      .command("serve")
      .summary("run one node, or one on each core")
      .description("Runs one node in the foreground. Without seeds it is a cluster of one.")
      .option("--config <FILE>", CONFIG_OPTION)
      .addOption(new Option("--welcome").hideHelp())
      .addOption(new Option("--development").hideHelp())
      .addOption(new Option("--start-command <COMMAND>").hideHelp())
      .addOption(new Option("--shared <ADDRESS>").hideHelp())
      .examples(
        "hutch serve",
        "hutch serve --listen 127.0.0.1:8001 --data-dir /var/lib/hutch",
        "hutch serve --cores auto",
      )
      .action(async (options) => {
        applyRuntimeSettings();
        if (configFrom(options).config.cores === 1)
          await (await import("../serve/serve.ts")).serve(options);
        else await (await import("../cores/cores.ts")).serveCores(options);
      });
    addSettingOptions(serve);
    briefHelp(serve, {
      only: "listen data-dir cores seeds peer node-id auth-tokens config",
    });
  },

  cluster(program) {
    const cluster = program
      .command("cluster")
      .summary("run a local cluster")
      .description("Runs nodes as child processes until Ctrl-C, which stops them cleanly.")
      .option("--nodes <NUMBER>", "nodes, 1 to 64 (default: as many as before, or 3)")
      .option("--scale <NUMBER>", "resize the running cluster to this many nodes")
      .option("--autoscale <MIN..MAX>", "add and remove nodes according to the load")
      .option(...PER_NODE_OPTION)
      .option(...WINDOW_OPTION)
      .option(...CHANGE_TIME_OPTION)
      .option("--kill <NODE>", "kill a node of the running cluster, as `kill -9` does")
      .option("--start <NODE>", "restart a killed node")
      .option("--clusters <NAMES>", "run several clusters (eu,us), with a linked bucket")
      .option("--distance <TIME>", "round-trip time between those clusters", "80ms")
      .option("--cut <NAME>", "partition one of those clusters from the others")
      .option("--mend", "heal that network partition")
      .option("--verbose", "on a terminal, show the whole logs, not only warnings")
      .option("--base-port <PORT>", "client port of the first node", "7001")
      .option(
        "--peer-base-port <PORT>",
        "peer port of the first node (default: 100 above --base-port; an existing cluster keeps its ports)",
      )
      .option("--data-dir <DIR>", "directory for all nodes", ".hutch")
      .option("--fresh", "delete the data of earlier runs first")
      .option("--secure", "generate and use keys, certificates and tokens")
      .option("--racks <NUMBER>", "spread the nodes over this many racks", "3")
      .option(
        "--restart",
        "restart crashed nodes. A restart waits 1 s, and happens at most 10 times a minute for each node",
      )
      .option("--config <FILE>", CONFIG_OPTION)
      .examples(
        "hutch cluster",
        "hutch cluster --nodes 5 --fresh",
        "hutch cluster --scale 5          # while it runs, from another terminal",
        "hutch cluster --autoscale 3..8 --per-node 2000",
        "hutch cluster --base-port 8001 --data-dir second",
      )
      .repeatsFor("kill", "start")
      .does(async () => async (options) => {
        if (options.clusters !== undefined || options.cut !== undefined || options.mend === true)
          await (await import("../links/local-clusters.ts")).runClusters(options);
        else await (await import("../cluster/cluster.ts")).runCluster(options);
      });
    addSettingOptions(cluster, CLUSTER_SETTINGS);
    briefHelp(cluster, {
      only: "nodes scale autoscale kill start base-port data-dir fresh secure restart",
    });
  },

  sidecar(program) {
    const sidecar = program
      .command("sidecar")
      .summary("serve a cluster's REST API beside an application, with failover")
      .description(
        "Sends each request to a replica of its key, and to another node if one fails. It stores nothing and is no " +
          "member of the cluster. It passes the token of each caller on.",
      )
      .option("--url <URLS>", "node, or several with commas (also HUTCH_URL)")
      .option(
        "--token-file <FILE>",
        "file with a token that only reads the ring (also HUTCH_TOKEN, the token itself)",
      )
      .option("--ca <FILE>", "CA certificates (PEM) to trust for HTTPS (also HUTCH_CA)")
      .examples(
        "hutch sidecar --url 10.0.0.1:7001,10.0.0.2:7001",
        "hutch sidecar --url https://kv:7001 --ca ca.pem --socket hutch.sock",
      )
      .action(async (options) => {
        liftFetchLimit();
        await (await import("../sidecar/run-sidecar.ts")).runSidecar(options);
      });
    addSidecarSettings(sidecar);
    briefHelp(sidecar, { only: "url listen socket token-file ca" });
  },

  init: (program) =>
    program
      .command("init <DIR>")
      .summary("write the files for a secured cluster on several machines")
      .description(
        "Writes a folder for each machine, the operator's secrets, and apply.sh. " +
          "A later run updates them from settings.toml, and keeps all secrets and edits.",
      )
      .option(
        "--machines <NAME=ADDRESS,...>",
        "the machines of a new cluster",
        lastList("--machines"),
      )
      .option("--expect-nodes <NUMBER>", "largest expected cluster size (default: 25)")
      .option("--port <PORT>", "client port of all machines (default: 7001)")
      .option("--peer-port <PORT>", "peer port of all machines (default: 7101)")
      .option("--redis-port <PORT>", "Redis port of all machines (default: 0, none)")
      .option("--host-names <NAME,...>", "DNS names that all machines share, for clients")
      .option("--points-every <TIME>", "save recovery points (default: 0, none)")
      .option("--add <NAME=ADDRESS,...>", "add machines to the cluster in DIR", withCommas)
      .option("--remove <NAME,...>", "remove machines from the files in DIR", onlyOnce("--remove"))
      .option("--replace <NAME>", "a lost machine that the one of --add replaces")
      .option("--found-again", "begin an empty cluster, if all disks are lost")
      .option("--renew", "renew the certificates of all machines")
      .option("--renew-authority", "renew the authority's certificate too")
      .examples(
        "hutch init deploy --machines a=10.0.0.1,b=10.0.0.2,c=10.0.0.3",
        "hutch init deploy --replace a --add e=10.0.0.5",
      )
      .does(async () => (await import("../init/init.ts")).init),

  tour: (program) =>
    program
      .command("tour")
      .summary("demonstrate siblings, a node failure and rebalancing")
      .description(
        "Starts a temporary cluster, demonstrates it with curl, also while a node is down, " +
          "and removes it again.",
      )
      .option("--yes", "do not wait for Enter between the steps")
      .examples("hutch tour", "hutch tour --yes")
      .does(async () => (await import("../tour/tour.ts")).tour),
};
