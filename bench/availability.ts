/**
 * The calls of an application that succeed while five nodes go through one fault after another: bun bench/availability.ts
 *
 *   --only hutch,etcd    the stores, one after the other; `sidecar` is hutch by plain HTTP through `hutch sidecar`
 *   --side-by-side       the stores at once, through the same faults
 *   --minutes 11.5       of all faults together; each time is scaled to it
 *   --rate 350           calls a second to each store
 *   --faults kill,join   only these
 *   --loopback           without network namespaces, as on a machine that has none
 *   --out DIR            for the logs of the nodes
 *
 * `availability/faults.ts` has the faults. The full disk needs root, and the network faults also need `iproute2`
 * and `nftables`. A fault that the bench cannot cause is reported as skipped, with the reason.
 *
 * Behind the sidecar, the application also watches its bucket, and a second tenant reads above its rate. Before the
 * faults, that tenant runs in turns, which add a quarter to `--minutes`.
 *
 * Like the nemesis, it measures from inside the router's namespace, beside a janitor. It exits with 1 if an
 * acknowledged write is lost or cannot be read, if an increment counts twice, if the watcher misses a change, or if a
 * cluster does not recover.
 */
import { mkdirSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { whyNoNamespaces, whyNoSmallDisk } from "../test/harness/nemesis/abilities.ts";
import { withJanitor } from "../test/harness/nemesis/janitor.ts";
import { entering, hubOf, makeRoutedNamespaces } from "../test/harness/nemesis/namespaces.ts";
import { makeDirectory, runNameOf } from "../test/harness/nemesis/scratch.ts";
import { FAULTS } from "./availability/faults.ts";
import { MACHINE_COUNT } from "./availability/machine.ts";
import type { Plan } from "./availability/run.ts";
import { HAS_ETCD } from "./support/clusters.ts";
import { positive, refuse, selected } from "./support/options.ts";

const { values: options } = parseArgs({
  options: {
    only: { type: "string" },
    "side-by-side": { type: "boolean", default: false },
    minutes: { type: "string", default: "11.5" },
    rate: { type: "string", default: "350" },
    faults: { type: "string" },
    loopback: { type: "boolean", default: false },
    out: { type: "string", default: join(".hutch", "availability") },
  },
});
const wanted = selected("only", options.only, ["hutch", "sidecar", "etcd"]);
const stores = wanted.filter((name) => name !== "etcd" || HAS_ETCD);
if (stores.length < wanted.length) console.log("etcd is skipped: it is not installed");
if (stores.length === 0) refuse("Cannot measure: no store is left");
if (Bun.which("node") === null) refuse("Cannot run the application: Node is not installed");

mkdirSync(options.out, { recursive: true });
const plan: Plan = {
  stores,
  isSideBySide: options["side-by-side"],
  minutes: positive("minutes", options.minutes),
  ratePerSecond: positive("rate", options.rate),
  faults: selected(
    "faults",
    options.faults,
    FAULTS.map(({ name }) => name),
  ),
  run: runNameOf(process.pid),
  logDirectory: mkdtempSync(join(options.out, "run-")),
  whyNot: {
    namespaces: options.loopback ? "--loopback was given" : await whyNoNamespaces(),
    smallDisk: await whyNoSmallDisk(),
  },
};
console.log(`the logs of the nodes are in ${plan.logDirectory}`);

process.exitCode = await withJanitor(plan.run, async () => {
  const hasNamespaces = plan.whyNot.namespaces === undefined;
  makeDirectory(plan.run);
  if (hasNamespaces) await makeRoutedNamespaces(plan.run, stores.length * MACHINE_COUNT);
  const program = join(import.meta.dir, "availability", "run.ts");
  const command = [process.execPath, "--no-orphans", program, JSON.stringify(plan)];
  // No setting of this machine reaches a node.
  const variables = Object.entries(process.env).filter(([name]) => !/^(HUTCH|ETCD)_/.test(name));
  const child = Bun.spawn(hasNamespaces ? [...entering(hubOf(plan.run), command)] : command, {
    env: { ...Object.fromEntries(variables), BUN_BE_BUN: "1" },
    stdio: ["ignore", "inherit", "inherit"],
  });
  const interrupt = (): void => child.kill("SIGKILL");
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  return child.exited;
});
