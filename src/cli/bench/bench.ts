/**
 * `hutch bench`: loads the keys, generates the load, shows it live on standard error, and the
 * tables at its end on standard output.
 *
 * Separate processes generate the load (`bench-child.ts`). Ctrl-C ends the measurement early and
 * shows the results so far.
 */

import { writeFileSync } from "node:fs";
import { HutchError } from "../../base/errors.ts";
import { shownUrl, socketOf } from "../../client/wire/node-url.ts";
import { formatDurationMs } from "../../base/text/spellings.ts";
import type { Target } from "../../load/lane.ts";
import { type BenchNews, type BenchPhase, BenchTotals } from "./bench-figures.ts";
import { BenchKeys } from "./bench-keys.ts";
import { compareLines, histogramLines, liveLine, reportLines } from "./bench-lines.ts";
import { type BenchPlan, type BenchShare, benchPlan } from "./bench-plan.ts";
import { benchReport, readReport } from "./bench-report.ts";
import { connect, urlsFrom } from "../console/connect.ts";
import { authoritiesFrom, tokenFrom } from "../console/credentials.ts";
import { EXIT } from "../console/exit-codes.ts";
import { Progress } from "../console/progress.ts";
import { Redrawn, terminalWidth } from "../console/screen.ts";
import { counted } from "../console/table.ts";
import { note, print, styled } from "../console/terminal.ts";
import { withReason } from "../console/with-reason.ts";
import type { BenchOrder } from "./bench-child.ts";
import { HelperProcess } from "../console/self.ts";
import type { Options } from "../console/option-values.ts";

const ANSWER_TIMEOUT_MS = 5000;
const DRAW_MS = 500;
/** Without a terminal, an occasional line is enough. */
const LINE_MS = 5000;

export async function bench(options: Options): Promise<void> {
  const plan = benchPlan(options);
  const urls = urlsFrom(options);
  const then =
    options["compare"] === undefined ? undefined : readReport(String(options["compare"]));
  await checkNodes(urls, plan, options);
  const keys = new BenchKeys(plan, options);
  await keys.warnOfData();
  const crew = new BenchCrew(sharesOf(plan, urls, options));
  const totals = await measure(plan, crew, options).finally(() => keys.showRemoval(crew.keyMax));
  const report = benchReport(plan, urls.map(shownUrl), totals, new Date().toISOString());
  const json = `${JSON.stringify(report, null, 2)}\n`;
  const { json: file } = options;
  if (typeof file === "string")
    withReason("usage", `Cannot write --json "${file}"`, () => writeFileSync(file, json));
  if (file === true) process.stdout.write(json);
  else {
    const width = terminalWidth();
    for (const line of [...histogramLines(totals.latency()), "", ...reportLines(report, width)])
      print(line);
    if (then !== undefined) for (const line of compareLines(then, report, width)) print(line);
  }
  if (crew.isStopped) note("stopped early; the figures cover the time until then");
  if (report.succeeded === 0) process.exitCode = EXIT.unavailable;
}

/**
 * Checks, before the measurement, that each node responds and accepts the bucket and the
 * consistency level.
 */
async function checkNodes(
  urls: readonly string[],
  plan: BenchPlan,
  options: Options,
): Promise<void> {
  // A client with all addresses refuses those of different clusters.
  for (const url of new Set([...urls, urls.join()])) {
    const client = connect({ ...options, url }, ANSWER_TIMEOUT_MS);
    await client.get(plan.bucket, "user00000000", plan.consistency);
  }
}

function sharesOf(plan: BenchPlan, urls: readonly string[], options: Options): BenchShare[] {
  const ca = authoritiesFrom(options);
  const targets = urls.map((url) => targetOf(url, ca));
  const token = tokenFrom(options);
  const headers = [
    ...(plan.consistency === "" ? [] : [`X-Consistency: ${plan.consistency}`]),
    ...(token !== "" ? [`Authorization: Bearer ${token}`] : []),
  ];
  return Array.from({ length: plan.processes }, (_, index) => ({ plan, targets, headers, index }));
}

function targetOf(text: string, ca: string): Target {
  const socket = socketOf(text);
  if (socket !== undefined) return { hostname: "localhost", port: 0, unix: socket.path };
  const { protocol, hostname, port } = new URL(text);
  const isTls = protocol === "https:";
  const target = {
    hostname: hostname.replace(/^\[|\]$/g, ""),
    port: port === "" ? (isTls ? 443 : 80) : Number(port),
  };
  return isTls ? { ...target, tls: ca === "" ? {} : { ca } } : target;
}

async function measure(plan: BenchPlan, crew: BenchCrew, options: Options): Promise<BenchTotals> {
  const stop = (): void => {
    if (crew.isStopped) process.exit(EXIT.ok);
    crew.stop();
  };
  process.on("SIGINT", stop).on("SIGTERM", stop);
  try {
    await crew.start();
    if (options["load"] !== false) await fill(crew, plan);
    if (crew.isStopped) return new BenchTotals();
    note(headline(plan, crew.shares[0]!.targets.length));
    await runWatched(crew, plan);
    return crew.totals;
  } finally {
    process.off("SIGINT", stop).off("SIGTERM", stop);
    crew.close();
  }
}

function headline(plan: BenchPlan, nodes: number): string {
  const { workload, shares, distribution, connections, rate, valueBytes, keyCount } = plan;
  const mix = Object.entries(shares)
    .map(([kind, share]) => `${Math.round(share * 1000) / 10} % ${kind}`)
    .join(", ");
  const how = rate === undefined ? "without a rate limit" : `${rate.toLocaleString("en")} a second`;
  return (
    `${styled("bold", `workload ${workload}`, process.stderr)}: ${mix}; ${distribution} over ` +
    `${keyCount.toLocaleString("en")} keys of ${valueBytes} bytes; ${counted(connections, "connection")} ` +
    `to ${counted(nodes, "node")}, ${how}, for ` +
    `${formatDurationMs(plan.durationMs)}`
  );
}

async function fill(crew: BenchCrew, plan: BenchPlan): Promise<void> {
  const progress = new Progress();
  const tick = setInterval(() => {
    const done = crew.totals.succeeded;
    progress.counted(done / plan.keyCount, done, "keys");
  }, DRAW_MS);
  try {
    await crew.run("load");
  } finally {
    clearInterval(tick);
    const { succeeded, failed, problems } = crew.totals;
    const errors = [...problems].map(([name, count]) => `, ${count} x ${name}`).join("");
    progress.stop(`loaded ${succeeded.toLocaleString("en")} keys${failed === 0 ? "" : errors}`);
  }
}

/**
 * Generates the load and shows its progress: redrawn in place on a terminal, otherwise as an
 * occasional line.
 */
async function runWatched(crew: BenchCrew, { durationMs }: BenchPlan): Promise<void> {
  const picture = process.stderr.isTTY === true ? new Redrawn() : undefined;
  const draw = (): void => {
    const { totals } = crew;
    const stretch = crew.takeStretch();
    if (stretch.succeeded + stretch.failed === 0) return;
    const line = liveLine(stretch.rate, stretch.latency(), totals.failed);
    const time = `${totals.seconds.toFixed(1).padStart(5)} of ${formatDurationMs(durationMs)}`;
    if (picture === undefined) note(`${time} ${line}`);
    else picture.draw([`${time} ${line}`, "", ...histogramLines(totals.latency())]);
  };
  const tick = setInterval(draw, picture === undefined ? LINE_MS : DRAW_MS);
  try {
    await crew.run("run");
  } finally {
    clearInterval(tick);
    picture?.clear();
  }
}

/** The load processes. Sends each its share, and collects their reports until a phase ends. */
class BenchCrew {
  readonly shares: readonly BenchShare[];
  /** The totals of the current phase. */
  totals = new BenchTotals();
  #stretch = new BenchTotals();
  isStopped = false;
  /** The highest key of the phases that have ended. */
  keyMax = 0;
  #processes: readonly HelperProcess<BenchOrder, BenchNews>[] = [];
  #running = 0;
  #phase = Promise.withResolvers<void>();
  /** Rejects if a process cannot connect or exits early. */
  readonly #failure = Promise.withResolvers<never>();

  constructor(shares: readonly BenchShare[]) {
    this.shares = shares;
  }

  /** Settles when all processes listen. */
  async start(): Promise<void> {
    this.#processes = this.shares.map(
      (_, index) =>
        new HelperProcess(
          "bench",
          (news) => this.#hear(index, news),
          (how) => this.#fail("io-error", `Cannot go on: a process of the load ${how}`),
        ),
    );
    const all = this.#processes.map(({ ready }) => ready);
    await Promise.race([Promise.all(all), this.#failure.promise]);
  }

  /** Only one phase may run at a time. */
  run(phase: BenchPhase): Promise<void> {
    this.totals = new BenchTotals();
    this.#stretch = new BenchTotals();
    this.#running = this.#processes.length;
    this.#phase = Promise.withResolvers();
    for (const [index, process] of this.#processes.entries())
      process.send({ type: "phase", phase, share: this.shares[index]! });
    return Promise.race([this.#phase.promise, this.#failure.promise]);
  }

  /** Returns the measurements since the last call. */
  takeStretch(): BenchTotals {
    const taken = this.#stretch;
    this.#stretch = new BenchTotals();
    return taken;
  }

  /** Ends the phase early; it is over when the last responses have arrived. */
  stop(): void {
    this.isStopped = true;
    for (const process of this.#processes) process.send({ type: "stop" });
  }

  close(): void {
    for (const process of this.#processes) process.close();
  }

  #hear(index: number, news: BenchNews): void {
    if (news.type === "figures")
      return [this.totals, this.#stretch].forEach((sums) => sums.add(index, news.figures));
    if (news.type === "failed")
      return this.#fail("node-unreachable", `Cannot put load on the cluster: ${news.detail}`);
    this.totals.overdue += news.overdue;
    this.keyMax = Math.max(this.keyMax, news.keyMax);
    if (--this.#running === 0) this.#phase.resolve();
  }

  #fail(code: "io-error" | "node-unreachable", message: string): void {
    this.#failure.reject(new HutchError(code, message));
  }
}
