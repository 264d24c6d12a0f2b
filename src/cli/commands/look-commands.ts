/** The commands that show a cluster. */
import {
  type Commands,
  clientCommand,
  jsonOption,
  viewCommand,
  withCommas,
} from "./command-parts.ts";

export const LOOK_COMMANDS: Commands = {
  status: (program) =>
    viewCommand(program, "status", "show the cluster at a glance")
      .description("Shows the cluster at a glance: its layout, its nodes and their data.")
      .option("--all", "list every node of a large cluster")
      .examples("hutch status", "hutch status --watch --url http://127.0.0.1:7002")
      .does(async () => (await import("../admin/nodes.ts")).status),

  doctor: (program) =>
    clientCommand(program, "doctor", "say what is wrong with the cluster, and what to do")
      .description(
        "Checks all nodes, and says what is wrong and what to do. The exit code is 1 if there are findings, " +
          "unless they are only advice.",
      )
      .option(
        "--out <FILE>",
        "also write a JSON report of all nodes, without secrets, keys or values",
      )
      .addOption(jsonOption())
      .examples("hutch doctor", "hutch doctor --out report.json")
      .does(async () => (await import("../admin/doctor.ts")).doctor),

  top: (program) =>
    clientCommand(program, "top", "watch rates, latencies and hot keys of all nodes")
      .description(
        "Shows the request rates, latencies, errors, hints and hot keys of all nodes, once a second until Ctrl-C.",
      )
      .option("--once", "print one sample and exit")
      .addOption(jsonOption())
      .examples("hutch top", "hutch top --once --json")
      .does(async () => (await import("../admin/top.ts")).top),

  ring: (program) =>
    viewCommand(program, "ring", "show which nodes hold which partitions")
      .description("Shows how the partitions are distributed, or which nodes hold one key.")
      .option("--key <BUCKET/KEY>", "show the replicas and fallback nodes of this key")
      .repeatsFor("key")
      .option("--all", "list every node of a large cluster")
      .examples("hutch ring", "hutch ring --key demo/hello")
      .does(async () => (await import("../admin/ring.ts")).ring),

  nodes: (program) =>
    viewCommand(program, "nodes", "show the details of each node")
      .description("Shows the details of each node.")
      .examples("hutch nodes", "hutch nodes --json | jq '.nodes[].state'")
      .does(async () => (await import("../admin/nodes.ts")).nodes),

  hints: (program) =>
    viewCommand(program, "hints", "show the backlog of hinted handoff")
      .description("Shows how many writes (hints) wait for delivery to nodes that were down.")
      .examples("hutch hints", "hutch hints --watch")
      .does(async () => (await import("../admin/nodes.ts")).hints),

  explain: (program) =>
    viewCommand(program, "explain <BUCKET/KEY>", "compare the replicas of a key")
      .description("Shows the versions of a key on each replica, and whether they agree.")
      .examples("hutch explain demo/hello")
      .does(async () => (await import("../keys/explain.ts")).explain),

  health: (program) =>
    clientCommand(program, "health", "check whether a node is up")
      .description("Checks whether one node is up (liveness), and reports it by the exit code.")
      .option("--ready", "also check that it can serve requests (readiness)")
      .option("--can-stop", "check that every partition keeps its quorums without it")
      .option(
        "--node <NAMES>",
        "with --can-stop: check these nodes instead, with commas",
        withCommas,
      )
      .examples("hutch health", "hutch health --ready", "hutch health --can-stop")
      .does(async () => (await import("../serve/health.ts")).health),
};
