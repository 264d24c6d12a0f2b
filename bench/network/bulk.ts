/**
 * Bulk transfer between nodes on a network that delays each packet:
 *
 *   bun run bench distance [--round-trips 2,10] [--rounds 5] [--seconds 5] [--handover-mib 256] [--only link,puts]
 *
 * Each figure is the median of the rounds, with its range. A round of `handover` moves a fixed amount of data instead
 * of lasting a fixed time. The part `small` runs only if `--only` names it. The default run takes three to four
 * minutes, half of it for `handover`.
 *
 * The router copies each packet, and shares the machine with the nodes, so `--round-trips 0` shows what the CPU allows.
 */
import { join } from "node:path";
import { parseArgs } from "node:util";
import { bindPeerPorts } from "../../src/bun/transport/transport.ts";
import { hutchProtocol } from "../../src/load/protocol.ts";
import { eachKeyOnce } from "../../src/load/workload.ts";
import { silentLogger as logger } from "../../src/ports/logger.ts";
import type { Link } from "../../src/ports/transport.ts";
import { hutch, NodeProcess, withCluster, withDirectory } from "../../test/harness/node-process.ts";
import {
  BadNetwork,
  boundAddressOf,
  routedAddressOf,
} from "../../test/harness/bad-network/bad-network.ts";
import { temporaryDirectory } from "../support/cleanup.ts";
import { inMs, median, perSecond, printTable, rangeText } from "../support/figures.ts";
import { runLoad, runThrough } from "../support/run-load.ts";
import { PEER_PORT, hostsUpTo } from "./plan.ts";

const { values } = parseArgs({
  options: {
    "round-trips": { type: "string", default: "2,10" },
    rounds: { type: "string", default: "5" },
    seconds: { type: "string", default: "5" },
    "handover-mib": { type: "string", default: "256" },
    only: { type: "string", default: "link,puts,handover" },
  },
});
const SECONDS = Number(values.seconds);
const ROUNDS = Number(values.rounds);
const SMALL_BYTES = 2048;
const SMALL_IN_FLIGHT = 16;
const VALUE_BYTES = 100_000;
const CONNECTIONS = 32;
/** 8 MB, so that the transport limits the link and the bench does not. */
const MESSAGES_IN_FLIGHT = 80;
const APPLY_ATTEMPTS_MAX = 10;
const PINGS = 21;
const NOTHING = new Uint8Array(0);
const HOSTS = hostsUpTo(3);

const frontOf = (index: number): string => `${routedAddressOf(index + 1)}:${PEER_PORT}`;
const argsOf = (index: number): string[] => [
  ...["--peer", `${boundAddressOf(index + 1)}:${PEER_PORT}`, "--advertise", frontOf(index)],
  ...["--seeds", [...HOSTS.keys()].map(frontOf).join()],
];

type Figures = Record<string, string>;

const megabytesText = (rates: readonly number[]): string =>
  rangeText(rates, (bytesPerSecond) => (bytesPerSecond / 1e6).toFixed(1));

const secondsSince = (startMs: number): number => (performance.now() - startMs) / 1000;

async function inRounds(measure: (round: number) => Promise<number>): Promise<number[]> {
  const figures: number[] = [];
  while (figures.length < ROUNDS) figures.push(await measure(figures.length));
  return figures;
}

function loadOn(url: string) {
  const { hostname, port } = new URL(url);
  const targets = [{ hostname, port: Number(port) }];
  return { targets, protocol: hutchProtocol("bench", VALUE_BYTES), connections: CONNECTIONS };
}

/** The transport alone, from the side that opens the link; the other side acknowledges each message. */
async function exchange(messageBytes: number, inFlight: number) {
  const bind = (index: number) =>
    bindPeerPorts({ hostname: boundAddressOf(index + 1), port: PEER_PORT, logger });
  const [sender, receiver] = await Promise.all([bind(0), bind(1)]);
  receiver.transport.onConnect(() => ({
    kind: "accepted",
    hello: NOTHING,
    open: (back) => ({ message: () => back.send(new Uint8Array(1)), ended: () => undefined }),
  }));
  const waiting: PromiseWithResolvers<void>[] = [];
  let out: Link;
  await sender.transport.connect(frontOf(1), new Uint8Array(1), 5000, (opened) => {
    out = opened;
    return {
      message: () => waiting.shift()!.resolve(),
      ended: (reason) => waiting.forEach(({ reject }) => reject(new Error(reason))),
    };
  });
  const exchangeMs = async (bytes: number): Promise<number> => {
    const [sentMs, acknowledged] = [performance.now(), Promise.withResolvers<void>()];
    waiting.push(acknowledged);
    out.send(new Uint8Array(bytes));
    await acknowledged.promise;
    return performance.now() - sentMs;
  };
  const pings: number[] = [];
  while (pings.length < PINGS) pings.push(await exchangeMs(1));
  const rates = await inRounds(async () => {
    const startMs = performance.now();
    let count = 0;
    const send = async (): Promise<void> => {
      for (; secondsSince(startMs) < SECONDS; count++) await exchangeMs(messageBytes);
    };
    await Promise.all(Array.from({ length: inFlight }, send));
    return count / secondsSince(startMs);
  });
  for (const { transport, datagrams } of [sender, receiver]) {
    datagrams.close();
    await transport.close();
  }
  return { pingMs: median(pings), rates };
}

async function link(): Promise<Figures> {
  const { pingMs, rates } = await exchange(VALUE_BYTES, MESSAGES_IN_FLIGHT);
  const megabytes = megabytesText(rates.map((rate) => rate * VALUE_BYTES));
  return { "measured, ms": inMs(pingMs), "one link, MB/s": megabytes };
}

async function small(): Promise<Figures> {
  const { rates } = await exchange(SMALL_BYTES, SMALL_IN_FLIGHT);
  return { "messages of 2 KiB per second": rangeText(rates, perSecond) };
}

/** QUORUM PUTs of new keys through one of three nodes. */
async function puts(): Promise<Figures> {
  const figures: Figures = {};
  const measure = async ({ urls }: { readonly urls: readonly string[] }): Promise<void> => {
    const workload = eachKeyOnce("write", Number.MAX_SAFE_INTEGER);
    const problems: string[] = [];
    const rates = await inRounds(async (round) => {
      const stretch = { warmupSeconds: round === 0 ? 1 : 0, seconds: SECONDS };
      const tally = await runLoad({ ...loadOn(urls[0]!), workload }, stretch);
      if (tally.failed > 0) problems.push(tally.problemText().trim());
      return (tally.succeeded * VALUE_BYTES) / SECONDS;
    });
    figures["PUT of 100 KB, MB/s"] = megabytesText(rates);
    figures["failed PUTs"] = problems.join(" ") || "0";
  };
  await withCluster(3, measure, { argsOf });
  return figures;
}

async function handover(): Promise<Figures> {
  return { "handover, MB/s": megabytesText(await inRounds(handoverRate)) };
}

/** A second node joins a node without clients, and becomes a replica of all its keys. */
async function handoverRate(): Promise<number> {
  let bytesPerSecond = 0;
  const keyCount = Math.ceil((Number(values["handover-mib"]) * 2 ** 20) / VALUE_BYTES);
  await withDirectory(async (directory) => {
    const nodes: NodeProcess[] = [];
    const start = (index: number): Promise<NodeProcess> => {
      const own = ["--node-id", `n${index + 1}`, "--seeds", frontOf(0), "--preset", "local"];
      return NodeProcess.start(join(directory, `n${index + 1}`), {
        args: [...argsOf(index), ...own, "--joins", "stage"],
        onSpawn: (node) => nodes.push(node),
      });
    };
    try {
      const { url } = await start(0);
      // Few connections, so that the node sheds none of these writes.
      await runThrough({
        ...loadOn(url),
        connections: 2,
        workload: eachKeyOnce("write", keyCount),
      });
      // The new node is not ready before it has joined.
      const [startMs] = await Promise.all([applyLayout(url), start(1)]);
      bytesPerSecond = (keyCount * VALUE_BYTES) / secondsSince(startMs);
    } finally {
      for (const node of nodes) await node.end("SIGKILL");
    }
  });
  return bytesPerSecond;
}

/** Waits for the staged join and for its handover; returns when the command that applied it was started. */
async function applyLayout(url: string): Promise<number> {
  for (let attempt = 1; ; attempt++) {
    await Bun.sleep(1000);
    const startMs = performance.now();
    const { exitCode, stderr } = await hutch(["layout", "apply", "--yes", "--url", url]);
    if (exitCode === 0) return startMs;
    if (attempt === APPLY_ATTEMPTS_MAX) throw new Error(`Cannot measure a handover: ${stderr}`);
  }
}

const PARTS = new Map(Object.entries({ link, small, puts, handover }));
const parts = values.only.split(",").map((name) => {
  const part = PARTS.get(name);
  if (part === undefined)
    throw new Error(`Cannot run "${name}": want link, small, puts or handover`);
  return part;
});
if (!Number.isInteger(ROUNDS) || ROUNDS < 1)
  throw new Error(`Cannot run "${values.rounds}" rounds: want a positive integer`);
const network = await BadNetwork.open(temporaryDirectory("router"));
const rows: Figures[] = [];
for (const roundTripMs of values["round-trips"].split(",").map(Number)) {
  const row: Figures = { "round trip, ms": String(roundTripMs) };
  await network.between(HOSTS, HOSTS, { delayMs: roundTripMs / 2 });
  for (const measure of parts) Object.assign(row, await measure());
  rows.push(row);
}
await network.close();
printTable("Bulk transfer between nodes", rows);
console.log(`The run took ${Math.round(secondsSince(0))} s.`);
