/** The commands that try a cluster out: under load, and in virtual time. */
import { Option } from "commander";
import { briefHelp } from "../console/brief-help.ts";
import { type Commands, clientCommand, jsonOption, oneMore } from "./command-parts.ts";

export const TRIAL_COMMANDS: Commands = {
  bench(program) {
    const brief = {
      only: "url workload keys duration connections rate no-load json compare",
      more: WORKLOADS,
    };
    clientCommand(program, "bench", "put load on a cluster and measure it", { brief })
      .description(
        "Measures throughput, latency and errors of a cluster under load. It writes its keys " +
          "first, so give it a bucket of its own.",
      )
      .optionsGroup("Workload:")
      .option("--workload <a|b|c|d|f>", "YCSB workload", "a")
      .option("--read-ratio <SHARE>", "share of reads, 0 to 1, instead of a workload")
      .option(
        "--distribution <uniform|zipfian|latest>",
        "key distribution (default: the workload's)",
      )
      .option("--consistency <LEVEL>", "ONE, QUORUM, ALL, or counts such as r=2, w=2")
      .option("--bucket <NAME>", "bucket to use", "bench")
      .option("--keys <NUMBER>", "number of keys", "10000")
      .option("--value-bytes <BYTES>", "size of each value, at least 12", "1000")
      .option("--load", "write all keys first", true)
      .option("--no-load", "use the keys of an earlier run")
      .option("--seed <NUMBER>", "equal seeds draw equal keys and operations", "1")
      .addOption(new Option("--child", "take the load of another process").hideHelp())
      .optionsGroup("Load:")
      .option("--duration <TIME>", "length of the measurement", "10s")
      .option("--warmup <TIME>", "unmeasured load before it", "1s")
      .option("--connections <NUMBER>", "connections, one request on each", "32")
      .option("--rate <NUMBER>", "fixed operations a second; unlimited unless given")
      .option("--processes <NUMBER>", "load generators, if one core is not enough", "1")
      .optionsGroup("Output:")
      .option("--json [FILE]", "write JSON to a file, or print it")
      .option("--compare <FILE>", "compare with a run that --json saved")
      .examples(
        "hutch bench --workload b --duration 30s",
        "hutch bench --url localhost:7001,localhost:7002,localhost:7003",
        "hutch bench --read-ratio 0.9 --rate 5000 --connections 64",
        "hutch bench --workload c --no-load --json now.json --compare before.json",
      )
      .action(async (options) => {
        if (options["child"] === true)
          return (await import("../bench/bench-child.ts")).serveBench();
        await (await import("../bench/bench.ts")).bench(options);
      });
  },

  sim(program) {
    const sim = program
      .command("sim")
      .summary("test a simulated cluster under faults")
      .description(
        "Runs whole clusters in virtual time with crashes, disk faults and network partitions, " +
          "and checks every response. The same seed gives the same run.",
      )
      .optionsGroup("Runs:")
      .option("--seed <NUMBER>", "the first seed; a fresh one unless given")
      .option("--seeds <NUMBER>", "number of consecutive seeds (default: 1)")
      .option("--for <TIME>", "run new seeds for this long: 90s, 10m, 1h")
      .addOption(new Option("--plan <FILE>", "repeat the run of this plan").conflicts(DRAWN))
      .option("--jobs <NUMBER>", "processes (default: one for each core)")
      .option("--keep-going", "continue after a failed run")
      .addOption(new Option("--child", "take runs from another process").hideHelp())
      .optionsGroup("Scenario:")
      .option("--length <TIME>", "virtual time for which clients work (default: 12s)")
      .option("--nodes <NUMBER>", "nodes (default: 5; 3 to 6 with layout changes)")
      .option("--racks <NUMBER>", "spread the nodes over this many racks (default: 1)")
      .option("--distance <TIME>", "round-trip time between the nodes, up to 20ms")
      .option("--clients <NUMBER>", "concurrent clients (default: 5)")
      .option("--features <NAMES>", "workloads: all, or some of --list-faults (default: a few)")
      .option("--faults <KINDS>", "all, none, or some of --list-faults, with commas")
      .option("--changes <KINDS>", "layout changes: all, none, or some")
      .option("--set <SETTING=VALUE>", "a setting of the nodes; may be repeated", oneMore)
      .option("--workload <FILE>", "buckets and client operations (docs/internals/simulator.md)")
      .optionsGroup("Output:")
      .option("--shrink", "find the smallest plan with the same failure")
      .option("--save <DIR>", "save every plan here; failed ones go to .hutch/sim otherwise")
      .option("--trace", "print every fault and change of each run")
      .option("--words <NUMBER>", "log lines to print for a failed run (default: 40)")
      .option("--list-faults", "list the kinds of fault, change and feature, and exit")
      .addOption(jsonOption())
      .optionsGroup("Options:")
      .examples(
        "hutch sim --seed 42",
        "hutch sim --for 10m --shrink",
        "hutch sim --seeds 100 --features watches --faults crash,power-loss",
        "hutch sim --workload shop.json --set hint-window=2s",
        "hutch sim --plan .hutch/sim/seed-42.json",
      )
      .does(async () => (await import("../sim/sim.ts")).sim);
    briefHelp(sim, {
      only: "seed seeds for plan nodes features faults list-faults shrink",
      more: EXIT_CODES,
    });
  },
};

const WORKLOADS = `
Workloads:
  a  50 % reads, 50 % writes               zipfian
  b  95 % reads, 5 % writes                zipfian
  c  reads                                 zipfian
  d  95 % reads, 5 % inserts               latest
  f  50 % reads, 50 % read-modify-writes   zipfian

With --rate, latency counts from the time at which an operation was due, not from the time at
which it was sent. This avoids coordinated omission when the server stalls.
`;

/** The options whose values a plan already contains. */
const DRAWN =
  "seed seeds for nodes racks distance clients length features faults changes set workload jobs".split(
    " ",
  );

const EXIT_CODES = `
Exit codes:
  0   all invariants held
  1   a run failed; its plan and the command that repeats it are shown
  64  an option or a file is invalid (78: a value is out of range)
  69  too few requests succeeded to prove anything
`;
