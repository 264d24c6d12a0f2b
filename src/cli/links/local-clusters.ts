/**
 * `hutch cluster --clusters eu,us`: a cluster for each name, on this machine, with a simulated link
 * between each pair that has the latency of `--distance` and can be partitioned. Bucket `demo` is
 * linked.
 *
 *   clients     from the base port on, one cluster after the other     nodes among each other: 100 above
 *   lines       200 above: from each cluster to each node of every other one
 */
import { join } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { parseDurationMs } from "../../base/text/spellings.ts";
import { type ClusterOrder, order, serveControl } from "../cluster/cluster-control.ts";
import { clusterCommand } from "../cluster/cluster-screen.ts";
import { type ChildNode, type ChildPlan, Crew, type NodeEnd } from "../cluster/crew.ts";
import { ask } from "../../administration/answers.ts";
import { connect } from "../console/connect.ts";
import {
  CLUSTER_SETTINGS,
  settingArguments,
  settingText,
  socketArguments,
} from "../console/setting-options.ts";
import { type Options, numberIfGiven, optionValue, wholeNumber } from "../console/option-values.ts";
import { asCalled, note, print, styled } from "../console/terminal.ts";
import { FarLine } from "./far-line.ts";

const CLUSTERS_MAX = 4;
const NODES_MAX = 9;
const NODES_DEFAULT = 3;
const PEERS_ABOVE = 100;
const LINES_ABOVE = 200;
const BUCKET = "demo";
const PORT_MAX = 65_000;
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
const LOOK_MS = 200;
const LOOKS_MAX = 50;
const SINGLE_CLUSTER_OPTIONS = ["secure", "autoscale", "scale", "cluster", "dc"] as const;

/** One cluster of them. */
interface Side extends ChildPlan {
  readonly dataDir: string;
  /** The client ports of its nodes. */
  readonly ports: readonly number[];
}

export async function runClusters(options: Options): Promise<void> {
  const dataDir = String(options["dataDir"]);
  if (typeof options["cut"] === "string") return order(dataDir, { cut: options["cut"] }, note);
  if (options["mend"] === true) return order(dataDir, { mend: true }, note);
  refuseSingleClusterOptions(options);
  const sides = sidesFrom(options);
  const distanceMs = optionValue(options, "distance", parseDurationMs, "a time such as 80ms");
  const lines = new Lines(sides, Number(options["basePort"]), distanceMs / 2);
  await lines.listen();
  const clusters = new LocalClusters(sides, lines);
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
    process.on(signal, () => clusters.stop());
  process.on("exit", () => clusters.stop());
  const ended = clusters.run(options["fresh"] === true ? ["--fresh"] : []);
  const isUp = clusters.up.then(() => link(sides, lines)).then(() => undefined);
  const exitCode = await Promise.race([isUp, ended]);
  if (exitCode === undefined) {
    const control = serveControl(dataDir, (wanted, tell) => clusters.obey(wanted, tell));
    showSides(sides, distanceMs);
    process.exitCode = await ended;
    control?.close();
  } else process.exitCode = exitCode;
  // The simulated links keep the event loop alive.
  process.exit();
}

function refuseSingleClusterOptions(options: Options): void {
  const given = SINGLE_CLUSTER_OPTIONS.find((name) => options[name] !== undefined);
  if (given === undefined) return;
  throw new HutchError(
    "usage",
    `Cannot use --${given} with --clusters: it applies to a single cluster; leave it out`,
  );
}

function sidesFrom(options: Options): readonly Side[] {
  const names = String(options["clusters"]).split(",");
  const { size } = new Set(names.filter((name) => NAME.test(name)));
  if (size < names.length || size < 2 || size > CLUSTERS_MAX)
    throw new HutchError(
      "bad-config",
      `Cannot use --clusters "${names.join()}": want 2 to ${CLUSTERS_MAX} different names, such as eu,us`,
    );
  const count = numberIfGiven(options, "nodes", NODES_MAX) ?? NODES_DEFAULT;
  const basePort = wholeNumber(options, "basePort", PORT_MAX);
  const peerBasePort = numberIfGiven(options, "peerBasePort", PORT_MAX) ?? basePort + PEERS_ABOVE;
  const isQuiet = process.stderr.isTTY === true && options["verbose"] !== true;
  const redisPort = Number(settingText(options, "redisPort"));
  // The user's settings come last, so that they override the defaults for a terminal.
  const common = [
    ...(process.stderr.isTTY === true ? ["--log-format", "human"] : []),
    ...(isQuiet ? ["--log-level", "warn"] : []),
    ...["--racks", String(options["racks"])],
    ...(options["restart"] === true ? ["--restart"] : []),
    ...(typeof options["config"] === "string" ? ["--config", options["config"]] : []),
    ...settingArguments(options, [...CLUSTER_SETTINGS, "redisPort"]),
  ];
  return names.map((id, at) => {
    const dataDir = join(String(options["dataDir"]), id);
    const ports = Array.from({ length: count }, (_, index) => basePort + count * at + index);
    const args = [
      ...["cluster", "--cluster", id, "--dc", id, "--data-dir", dataDir, "--nodes", `${count}`],
      ...["--base-port", `${ports[0]}`, "--peer-base-port", `${peerBasePort + count * at}`],
      ...(redisPort > 0 ? ["--redis-port", `${redisPort + count * at}`] : []),
      ...common,
      ...socketArguments(settingText(options, "socket"), id),
    ];
    return { id, dataDir, ports, args };
  });
}

class LocalClusters extends Crew<Side> {
  /** `hutch cluster` says so once all its nodes are ready. */
  override readonly readyMark = " is running";
  readonly #lines: Lines;
  /** The clusters that have been up once, and may be killed and restarted. */
  readonly #known = new Set<Side>();

  constructor(sides: readonly Side[], lines: Lines) {
    super(sides);
    this.#lines = lines;
  }

  logged({ plan }: ChildNode<Side>, line: string): void {
    if (line !== "") note(`${plan.id}: ${line}`);
  }

  override ended({ plan }: ChildNode<Side>, { exitCode }: NodeEnd): void {
    if (!this.isStopping && this.#known.has(plan))
      return note(
        `hutch: cluster ${plan.id} is dead; start it again: ${clusterCommand(`--start ${plan.id}`, plan)}`,
      );
    if (!this.isStopping) this.stop(exitCode);
    this.endIfEmpty(exitCode);
  }

  /** A command for a cluster applies to all its nodes. */
  async obey(wanted: ClusterOrder, tell: (note: string) => void): Promise<void> {
    if ("mend" in wanted) return this.#lines.mend();
    if ("cut" in wanted) return this.#lines.cut(this.named(wanted.cut, "cluster").plan);
    if ("kill" in wanted) return this.#kill(this.named(wanted.kill, "cluster").plan);
    if (!("start" in wanted))
      throw new HutchError("usage", "Cannot scale several clusters: name the --data-dir of one");
    const cluster = this.named(wanted.start, "cluster");
    const { id } = cluster.plan;
    if (cluster.isRunning)
      throw new HutchError("unavailable", `Cannot start cluster ${id}: it runs`);
    if ((await cluster.start()) !== undefined)
      throw new HutchError("unavailable", `Cannot start cluster ${id}: it ended`);
    tell(`cluster ${id} is ready again`);
  }

  async #kill(side: Side): Promise<void> {
    this.#known.add(side);
    for (const index of side.ports.keys())
      await order(side.dataDir, { kill: `n${index + 1}` }, note);
  }
}

/** The simulated links between the clusters. */
class Lines {
  readonly #lines: readonly {
    readonly from: Side;
    readonly to: Side;
    readonly port: number;
    readonly line: FarLine;
  }[];

  constructor(sides: readonly Side[], basePort: number, delayMs: number) {
    let port = basePort + LINES_ABOVE;
    const ways = sides.flatMap((from) => sides.map((to) => ({ from, to })));
    this.#lines = ways
      .filter(({ from, to }) => from !== to)
      .flatMap((way) =>
        way.to.ports.map((target) => ({
          ...way,
          port: port++,
          line: new FarLine(target, delayMs),
        })),
      );
  }

  async listen(): Promise<void> {
    for (const { port, line } of this.#lines) await line.listen(port);
  }

  /** How one cluster names the other. */
  link(from: Side, to: Side): string {
    const own = this.#lines.filter((line) => line.from === from && line.to === to);
    return own.map(({ port }) => `http://localhost:${port}`).join(",");
  }

  cut(side: Side): void {
    for (const { from, to, line } of this.#lines) if (from === side || to === side) line.cut();
  }

  mend(): void {
    for (const { line } of this.#lines) line.mend();
  }
}

/** The links of earlier runs are kept. */
async function link(sides: readonly Side[], lines: Lines): Promise<void> {
  for (const side of sides) {
    const client = connect({ url: `http://localhost:${side.ports[0]}` });
    const links = sides.filter((other) => other !== side).map((other) => lines.link(side, other));
    await client.ask("PATCH", `/v1/buckets/${BUCKET}`, { links, merge: true });
  }
  for (const { ports } of sides) for (const port of ports) await untilLinked(port);
}

/** Each node greets the others by itself. */
async function untilLinked(port: number): Promise<void> {
  const client = connect({ url: `http://localhost:${port}` });
  for (let looks = 0; looks < LOOKS_MAX; looks++) {
    const { links } = await ask(client, "/v1/links");
    if (links.every(({ state }) => state === "up")) return;
    await Bun.sleep(LOOK_MS);
  }
}

function showSides(sides: readonly Side[], distanceMs: number): void {
  const [one, other] = sides as [Side, Side];
  print(styled("bold", `hutch: ${sides.length} clusters are running, ${distanceMs} ms apart`));
  print();
  for (const side of sides) {
    const nodes = side.ports.map((port) => `localhost:${port}`).join("  ");
    print(`  ${styled("green", "up")}  ${side.id}  ${nodes}`);
  }
  print();
  print(`bucket ${BUCKET} is linked; try:`);
  for (const line of [
    `curl -X PUT localhost:${one.ports[0]}/v1/kv/${BUCKET}/hello -d 'world'`,
    `curl localhost:${other.ports[0]}/v1/kv/${BUCKET}/hello`,
    clusterCommand(`--cut ${other.id}`, other),
    asCalled("hutch links --watch"),
    clusterCommand("--mend", other),
    clusterCommand(`--kill ${other.id}`, other),
  ])
    print(styled("cyan", `  ${line}`));
  print();
  print(styled("dim", "Ctrl-C stops all; your data is kept"));
}
