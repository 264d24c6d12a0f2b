/**
 * `hutch top`: the activity of all nodes, once a second. Each node reports its own metrics in an
 * event stream (`/v1/admin/live`). A stream that ends is reopened, and a silent node is shown with
 * the state that the others report for it.
 */

import { messageOf } from "../../base/errors.ts";
import type { Client } from "../../client/client.ts";
import { EventParser } from "../../client/wire/event-parser.ts";
import type { LiveSample } from "../../http/api/live-api.ts";
import type { NodeSummary } from "../../administration/reports.ts";
import { connect, connectBeside, connectTo } from "../console/connect.ts";
import { EXIT } from "../console/exit-codes.ts";
import { ask } from "../../administration/answers.ts";
import { terminalWidth } from "../console/screen.ts";
import { note, print, styled, visible } from "../console/terminal.ts";
import { watch } from "../console/view.ts";
import { topLines } from "./top-lines.ts";
import type { Options } from "../console/option-values.ts";

const ANSWER_TIMEOUT_MS = 5000;
const REOPEN_MS = 1000;
/** The time for a node to respond at its own address, before the request goes through other nodes. */
const OWN_MS_MAX = 1000;
/** An older sample is stale. */
const FRESH_MS = 4000;
/** The first sample of a stream may cover no time yet. */
const ONCE_SAMPLES = 2;
const ONCE_MS_MAX = 5000;
const ACCEPT = "text/event-stream";

interface Heard {
  readonly sample: LiveSample;
  readonly heardMs: number;
  readonly count: number;
}

export async function top(options: Options): Promise<void> {
  const heard = new Map<string, Heard>();
  await listenToAll(options, heard);
  const isJson = options["json"] === true;
  if (options["once"] !== true) return watch(async () => picture(heard, isJson), isJson);
  await settled(heard);
  for (const line of picture(heard, isJson)) print(line);
  process.exit(EXIT.ok);
}

function picture(heard: ReadonlyMap<string, Heard>, isJson: boolean): readonly string[] {
  const samples = samplesOf(heard);
  if (isJson) return [JSON.stringify({ samples })];
  if (samples.length > 0) return topLines(samples, terminalWidth());
  if (process.stdout.isTTY === true)
    return [styled("dim", "no node responds; retrying every second")];
  note("hutch: no node responds");
  return [];
}

/** Asks one node for the member list. Throws if no node responds. */
async function listenToAll(options: Options, heard: Map<string, Heard>): Promise<void> {
  const { nodes } = await ask(connect(options, ANSWER_TIMEOUT_MS), "/v1/cluster/nodes");
  for (const node of nodes) void listen(node, options, heard);
}

/**
 * Uses the node's own address, so that the failure of one node does not hide another. If that
 * address is unreachable, as behind a load balancer, any node forwards the request.
 */
export async function clientOf(
  { id, address }: Pick<NodeSummary, "id" | "address">,
  options: Options,
): Promise<Client> {
  const ownName = async (): Promise<string> =>
    address === "" ? "" : (await connectBeside(options, address, OWN_MS_MAX)).nodeName();
  const isThere = (await ownName().catch(() => "")) === id;
  return isThere ? connectBeside(options, address) : connectTo(options, id);
}

async function listen(
  node: NodeSummary,
  options: Options,
  heard: Map<string, Heard>,
): Promise<never> {
  const { id } = node;
  // The silence of a down node needs no message, because the display already shows its state.
  const isDown = node.state === "down";
  let count = 0;
  let told = "";
  for (;;) {
    try {
      const client = await clientOf(node, options);
      const stream = await client.stream("/v1/admin/live", ACCEPT);
      for await (const sample of samplesIn(stream))
        heard.set(id, { sample, heardMs: performance.now(), count: ++count });
    } catch (error) {
      const reason = visible(messageOf(error));
      if (process.stdout.isTTY !== true && !isDown && reason !== told) note(`hutch: ${reason}`);
      told = reason;
    }
    await Bun.sleep(REOPEN_MS);
  }
}

export async function* samplesIn(stream: AsyncIterable<Uint8Array>): AsyncGenerator<LiveSample> {
  const decoder = new TextDecoder();
  const parser = new EventParser();
  for await (const chunk of stream)
    for (const { event, data } of parser.push(decoder.decode(chunk, { stream: true })))
      // The event comes from our own server.
      if (event === "sample") yield JSON.parse(data) as LiveSample;
}

function samplesOf(heard: ReadonlyMap<string, Heard>): LiveSample[] {
  const nowMs = performance.now();
  return [...heard.values()]
    .filter(({ heardMs }) => nowMs - heardMs < FRESH_MS)
    .map(({ sample }) => sample)
    .sort((a, b) => (a.node < b.node ? -1 : 1));
}

async function settled(heard: ReadonlyMap<string, Heard>): Promise<void> {
  const untilMs = performance.now() + ONCE_MS_MAX;
  const isSettled = (): boolean => {
    const all = [...heard.values()];
    const known = all[0]?.sample.nodes.filter(({ state }) => state === "up").length ?? 1;
    return all.filter(({ count }) => count >= ONCE_SAMPLES).length >= known;
  };
  while (!isSettled() && performance.now() < untilMs) await Bun.sleep(50);
}
