/**
 * `hutch tour`: demonstrates hutch on a temporary cluster. Each step says in a sentence what to
 * see, prints its curl line and the real response. A step whose response does not match the
 * sentence ends the tour with an error, so that it is also a test.
 */

import { STATUS_CODES } from "node:http";
import { createInterface } from "node:readline/promises";
import { HutchError } from "../../base/errors.ts";
import type { LayoutSummary } from "../../administration/reports.ts";
import { asCalled, note, print, styled, visible } from "../console/terminal.ts";
import { EXIT } from "../console/exit-codes.ts";
import { terminalWidth } from "../console/screen.ts";
import { TourCluster } from "./tour-cluster.ts";
import { pastProxy } from "../../base/machine/this-machine.ts";
import { cutTo } from "../console/table.ts";
import type { Options } from "../console/option-values.ts";

/** Background work finishes in a second or two; a busy machine may take longer. */
const PATIENCE_MS = 60_000;
const LOOK_EVERY_MS = 100;
const CONTEXT = "X-Causal-Context";
/** Longer lines are hard to read. */
const WIDTH_MAX = 80;

export async function tour(options: Options): Promise<void> {
  const isPaused = options["yes"] !== true && process.stdin.isTTY === true;
  const quit = (): void => {
    cluster.removeNow();
    process.exit(EXIT.ok);
  };
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, quit);
  const cluster = new TourCluster();
  try {
    note("starting three nodes for the tour ...");
    await cluster.start();
    for (const [index, { title, words, act }] of STEPS.entries()) {
      print();
      print(styled("bold", `${index + 1}. ${title}`));
      print(Bun.wrapAnsi(words, Math.min(terminalWidth(), WIDTH_MAX)));
      print();
      await act(cluster);
      if (isPaused && index < STEPS.length - 1) await pause();
    }
  } finally {
    await cluster.remove();
  }
}

async function pause(): Promise<void> {
  const terminal = createInterface({ input: process.stdin, output: process.stderr });
  // Ctrl-C belongs to the tour here, too.
  terminal.on("SIGINT", () => process.emit("SIGINT"));
  await terminal.question(styled("dim", "\nPress Enter to continue ", process.stderr));
  terminal.close();
}

interface Step {
  readonly title: string;
  readonly words: string;
  act(cluster: TourCluster): Promise<void>;
}

const hello = (cluster: TourCluster, node: number): string =>
  `${cluster.url(node)}/v1/kv/demo/hello`;
const cart = (cluster: TourCluster, node: number): string => `${cluster.url(node)}/v1/kv/cart/7`;
const hints = (cluster: TourCluster): TourRequest => ({
  url: `${cluster.url(0)}/v1/admin/hints`,
  status: 200,
});
const PUT = { method: "PUT", status: 204 } as const;

/** The steps of `docs/start.md`, with the same keys and values. */
const STEPS: readonly Step[] = [
  {
    title: "Start a cluster",
    words: "Three nodes run on this machine, and each key has three replicas.",
    act: (cluster) => showMembers(cluster, 3),
  },
  {
    title: "Put and get",
    words:
      "Any node takes any request. It responds once two of the three replicas have the write: a quorum.",
    async act(cluster) {
      await tell({ ...PUT, url: hello(cluster, 0), body: "world", shown: ["X-Acks"] });
      await tell({ url: hello(cluster, 1), status: 200 });
    },
  },
  {
    title: "Concurrent writes",
    words:
      "Two clients read the same cart, and both write it. Neither has seen the other's write, so both are " +
      "kept as siblings: nothing is lost, and the next reader sees both.",
    async act(cluster) {
      await tell({ ...PUT, url: cart(cluster, 0), body: "tea" });
      const headers = contextOf(
        await tell({ url: cart(cluster, 0), shown: [CONTEXT], status: 200 }),
      );
      await tell({ ...PUT, headers, url: cart(cluster, 0), body: "tea, honey" });
      await tell({ ...PUT, headers, url: cart(cluster, 2), body: "tea, sugar" });
      const url = cart(cluster, 1);
      const both = await tell({ url, status: 300 });
      say("A write with the context of that read resolves them:");
      await tell({ ...PUT, headers: contextOf(both), url, body: "tea, honey, sugar" });
      await tell({ url, status: 200 });
    },
  },
  {
    title: "Kill a node",
    words: "n2 is killed without a warning. Reads and writes continue on the other two replicas.",
    async act(cluster) {
      print(styled("cyan", `  $ kill -9 ${cluster.pid(1)}`));
      await cluster.kill(1);
      await tell({ ...PUT, url: hello(cluster, 0), body: "world, again", shown: ["X-Acks"] });
      await tell({ url: hello(cluster, 2), status: 200 });
      say("The write that n2 missed is kept for it on disk as a hint:");
      await tell(hints(cluster), (body) => hintsIn(body) > 0);
    },
  },
  {
    title: "Restart the node",
    words: "n2 starts again on its data. The hint is delivered, and all three replicas agree.",
    async act(cluster) {
      await cluster.restart(1);
      await tell(hints(cluster), (body) => hintsIn(body) === 0);
      const explain = { url: `${hello(cluster, 1)}?explain=1`, status: 200 };
      await tell(explain, (body) => body.includes('"equal":true'));
    },
  },
  {
    title: "Add and remove a node",
    words: "n4 starts and receives its share of the partitions, while the cluster keeps serving.",
    async act(cluster) {
      await cluster.startFourth();
      await showMembers(cluster, 4);
      await tell({ url: cart(cluster, 3), status: 200 });
      say("It hands its partitions back before it leaves:");
      await tell({
        method: "POST",
        url: `${cluster.url(0)}/v1/cluster/nodes/n4/leave`,
        status: 202,
      });
      await showMembers(cluster, 3);
    },
  },
  {
    title: "Stop the cluster",
    words: "The nodes stop, and the tour removes their data.",
    async act(cluster) {
      await cluster.remove();
      print(`To start a cluster that keeps its data: ${asCalled("hutch cluster")}`);
    },
  },
];

function say(sentence: string): void {
  for (const line of ["", sentence, ""]) print(line);
}

/** Waits until the layout has settled with `count` members, and lists them. */
async function showMembers(cluster: TourCluster, count: number): Promise<void> {
  // The response comes from our own server.
  const layoutIn = (body: string): LayoutSummary => JSON.parse(body) as LayoutSummary;
  const request = { url: `${cluster.url(0)}/v1/cluster/layout`, status: 200 };
  const { body } = await sendUntil(request, (text) => {
    const { nodes, change } = layoutIn(text);
    return change === null && nodes.length === count && nodes.every((node) => node.partitions > 0);
  });
  for (const { id, partitions } of layoutIn(body).nodes)
    print(`  ${id} is a replica of ${partitions} partitions`);
}

/** For a write that follows this response. */
function contextOf({ headers }: TourAnswer): Readonly<Record<string, string>> {
  return { [CONTEXT]: headers.get(CONTEXT) ?? "" };
}

function hintsIn(body: string): number {
  const { targets } = JSON.parse(body) as {
    readonly targets: readonly { readonly count: number }[];
  };
  return targets.reduce((sum, { count }) => sum + count, 0);
}

/** Shows the curl line, and then the response once it is as expected. */
async function tell(request: TourRequest, isSo = (_body: string) => true): Promise<TourAnswer> {
  print(styled("cyan", `  $ ${curlLine(request)}`));
  const answer = await sendUntil(request, isSo);
  show(request, answer);
  return answer;
}

async function sendUntil(
  request: TourRequest,
  isSo: (body: string) => boolean,
): Promise<TourAnswer> {
  const deadlineMs = performance.now() + PATIENCE_MS;
  let answer = await sendRequest(request);
  for (; !isSo(answer.body); answer = await sendRequest(request)) {
    if (performance.now() > deadlineMs)
      throw new HutchError("internal", `The tour timed out; the last response: ${answer.body}`);
    await Bun.sleep(LOOK_EVERY_MS);
  }
  return answer;
}

/** The same value becomes the curl line that is shown and the request that is sent. */
interface TourRequest {
  readonly method?: "GET" | "PUT" | "POST" | "PATCH";
  readonly url: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The response headers to show. */
  readonly shown?: readonly string[];
  /** The expected status. Any other ends the tour. */
  readonly status: number;
}

interface TourAnswer {
  readonly headers: Headers;
  readonly body: string;
}

const ANSWER_TIMEOUT_MS = 10_000;
const BODY_LINES_MAX = 14;

function curlLine({ method = "GET", url, headers = {}, body, shown }: TourRequest): string {
  const words = ["curl"];
  if (shown !== undefined) words.push("-i");
  if (method !== "GET") words.push("-X", method);
  words.push(/[?&]/.test(url) ? `'${url}'` : url);
  for (const [name, value] of Object.entries(headers)) words.push("-H", `'${name}: ${value}'`);
  if (body !== undefined) words.push("-d", `'${body}'`);
  return words.join(" ");
}

/** Sends a request without showing it. */
async function sendRequest(request: TourRequest): Promise<TourAnswer> {
  const { method = "GET", url, headers = {}, body, status } = request;
  const response = await fetch(url, {
    ...pastProxy(url),
    method,
    headers: { ...headers },
    signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS),
    ...(body === undefined ? {} : { body }),
  });
  const answer = { headers: response.headers, body: await response.text() };
  if (response.status === status) return answer;
  throw new HutchError(
    "internal",
    `The tour expected ${status} of ${curlLine(request)}, and got ${response.status}: ${answer.body}`,
  );
}

function show({ shown = [], status }: TourRequest, { headers, body }: TourAnswer): void {
  if (shown.length > 0 || body === "")
    print(styled("dim", `    ${status} ${STATUS_CODES[status]}`));
  for (const name of shown)
    print(styled("dim", `    ${name}: ${visible(headers.get(name) ?? "")}`));
  for (const line of bodyLines(body)) print(cutTo(`    ${visible(line)}`, terminalWidth()));
}

function bodyLines(body: string): string[] {
  if (body === "") return [];
  const lines = prettied(body).split("\n");
  if (lines.length <= BODY_LINES_MAX) return lines;
  return [...lines.slice(0, BODY_LINES_MAX), "..."];
}

function prettied(body: string): string {
  if (!body.startsWith("{")) return body;
  // Rows stay rows: a line each is easier on the eye than one for each bracket.
  const value = JSON.parse(body) as Record<string, unknown>;
  const members = Object.entries(value).map(([name, member]) =>
    Array.isArray(member) && member.length > 0
      ? `  "${name}": [\n${member.map((each) => `    ${rowOf(each)}`).join(",\n")}\n  ]`
      : `  "${name}": ${JSON.stringify(member)}`,
  );
  return `{\n${members.join(",\n")}\n}`;
}

/** The value comes first: a row is cut where the terminal ends. */
function rowOf(member: unknown): string {
  if (!(member instanceof Object && "value" in member)) return JSON.stringify(member);
  const { value, ...rest } = member;
  return JSON.stringify({ value, ...rest });
}
