/**
 * Each kind of call on a network that delays and drops packets: bun run bench network
 *
 *   --faults loss25,pair   of `network/faults.ts`; all without it
 *   --only hutch,base,etcd also `etcd-follower`, and `mixed` or `mixed-sick`, whose first or sick node runs the base
 *   --base 9848517         a commit or a checkout
 *   --checkout DIR         runs in place of this checkout
 *   --kinds put,incr       of `network/plan.ts`; without it, all but `put-keyed`, `hot-incr` and `few-incr`
 *   --nodes 3              in three zones; 6 for the fault of a zone
 *   --round-trips 2        between healthy nodes, in ms; a list gives a run for each
 *   --rate 20              calls a second of each kind
 *   --seconds 10           of the phase after the onset
 *   --healthy 10           seconds before the fault; as `--seconds` without it
 *   --onset 10             the first seconds of the fault, which are reported apart
 *   --idle-onset           no call begins in those seconds
 *   --rounds 1             each with a new cluster; the contestants take turns
 *   --out DIR              for the logs of the nodes, and each result as JSON
 *
 * The faults:
 *
 *   cut, far, mtu        one node is cut off from its peers, is 70 ms away, or loses the packets above 1,450 bytes
 *   loss5, loss25        one node loses 5 or 25 % of its packets in each direction
 *   zone-far and so on   a zone with two nodes of six has the fault
 *   pair                 two nodes cannot reach each other
 *   client-loss          the loss of 25 % hits the node's clients too
 *   all-far, all-loss1   all links take 70 ms, or lose 1 %
 *   overload, join       4,096 more callers write, or a node joins
 *   pauses               a node stops for 200 ms of each second
 *
 * The faults hit IP packets, so TCP's retransmissions take part. hutch has the settings of `hutch init`, with TLS and
 * tokens. etcd has neither, except in the headline, and its sick member is its leader.
 *
 * The kinds of call run together in an open loop, and etcd gets the four that it supports. Every seventh value has
 * 4,000 bytes, and the others 100. Plain calls, including the Redis commands, are sent once over HTTPS, and avoid a
 * sick node or zone. `hutch/client` knows all nodes, and retries.
 *
 * A run reports the time before the fault, its onset, and the time after the onset while the fault lasts. Latencies
 * include failed calls. The network then heals, and the last write of each durable key is read back.
 *
 * It needs root and a C compiler. It exits with 1 if an acknowledged write is lost, a count is given twice, or a run
 * does not finish.
 */
import { mkdirSync, mkdtempSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { messageOf } from "../src/base/errors.ts";
import { whyNoBadNetwork } from "../test/harness/bad-network/bad-network.ts";
import { FAULTS } from "./network/faults.ts";
import {
  KINDS,
  type Plan,
  type Result,
  USUAL_KINDS,
  ZONE_COUNT,
  hostsUpTo,
} from "./network/plan.ts";
import { printResults } from "./network/report.ts";
import { runOnBadNetwork } from "./network/run.ts";
import { ETCD_KINDS } from "./network/stores.ts";
import { directoryOf } from "./support/checkouts.ts";
import { CHECKOUT, HAS_ETCD } from "./support/clusters.ts";
import { positive, refuse, selected } from "./support/options.ts";

const CONTESTANTS = ["hutch", "base", "mixed", "mixed-sick", "etcd", "etcd-follower"] as const;
type Contestant = (typeof CONTESTANTS)[number];
const COUNT_MAX = 100;

const { values: options } = parseArgs({
  options: {
    faults: { type: "string" },
    only: { type: "string", default: "hutch,base,etcd" },
    base: { type: "string", default: "9848517" },
    checkout: { type: "string", default: CHECKOUT },
    kinds: { type: "string", default: USUAL_KINDS.join() },
    nodes: { type: "string" },
    "round-trips": { type: "string", default: "2" },
    rate: { type: "string", default: "20" },
    seconds: { type: "string", default: "10" },
    healthy: { type: "string" },
    onset: { type: "string", default: "10" },
    "idle-onset": { type: "boolean", default: false },
    rounds: { type: "string", default: "1" },
    out: { type: "string", default: join(".hutch", "network") },
  },
});
const faults = selected("faults", options.faults, Object.keys(FAULTS));
const contestants = selected("only", options.only, CONTESTANTS);
const kinds = selected("kinds", options.kinds, KINDS);
const roundTrips = options["round-trips"]
  .split(",")
  .map((text) => (text === "0" ? 0 : positive("round-trips", text)));
const roundCount = countOf("rounds", options.rounds, 1);
const givenNodeCount =
  options.nodes === undefined ? undefined : countOf("nodes", options.nodes, ZONE_COUNT);
const pace = {
  ratePerSecond: positive("rate", options.rate),
  settledSeconds: positive("seconds", options.seconds),
  healthySeconds: positive("healthy", options.healthy ?? options.seconds),
  onsetSeconds: positive("onset", options.onset),
  isOnsetIdle: options["idle-onset"],
};
const whyNot = await whyNoBadNetwork();
if (whyNot !== undefined) refuse(`Cannot make a bad network: ${whyNot}`);
const checkout = await directoryOf(options.checkout);
const base = contestants.some((name) => /^(base|mixed)/.test(name))
  ? await directoryOf(options.base)
  : "";
mkdirSync(options.out, { recursive: true });
const out = mkdtempSync(join(options.out, "run-"));
console.log(`Latencies are in ms. The logs and results are in ${out}`);

function countOf(name: string, text: string, least: number): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= least && count <= COUNT_MAX) return count;
  return refuse(`Cannot use --${name} "${text}": want an integer from ${least} to ${COUNT_MAX}`);
}

function planOf(name: Contestant, fault: string, roundTripMs: number, round: number): Plan {
  const nodeCount = givenNodeCount ?? ZONE_COUNT * (FAULTS[fault]!.scope === "zone" ? 2 : 1);
  const store = name === "etcd" || name === "etcd-follower" ? name : "hutch";
  const isOld = (host: number): boolean =>
    name === "base" ||
    (name === "mixed" && host === 1) ||
    (name === "mixed-sick" && host === nodeCount);
  return {
    ...pace,
    ...(fault === "none" && { onsetSeconds: 0, settledSeconds: 0 }),
    store,
    fault,
    nodeCount,
    roundTripMs,
    checkouts: hostsUpTo(nodeCount + 1).map((host) => (isOld(host) ? base : checkout)),
    kinds: kinds.filter((kind) => store === "hutch" || ETCD_KINDS.includes(kind)),
    logDirectory: join(out, `${fault}-${name}-${roundTripMs}ms-${round}`),
  };
}

function whySkipped(plan: Plan): string | undefined {
  if (plan.store === "hutch") return undefined;
  if (!HAS_ETCD) return "it is not installed";
  if (FAULTS[plan.fault]!.isOnlyForHutch) return "this fault is only for hutch";
  return plan.kinds.length === 0 ? `it has only ${ETCD_KINDS.join()}` : undefined;
}

/** A run that does not finish is reported, and the bench goes on. */
async function resultsOf(plan: Plan): Promise<Result[]> {
  try {
    const result = await runOnBadNetwork(plan);
    await Bun.write(join(plan.logDirectory, "result.json"), JSON.stringify({ plan, ...result }));
    if (result.violations.length > 0) process.exitCode = 1;
    return [result];
  } catch (thrown) {
    console.log(`FAILED: ${messageOf(thrown)}`);
    process.exitCode = 1;
    return [];
  }
}

async function compare(fault: string, roundTripMs: number): Promise<void> {
  const results = new Map(contestants.map((name): [Contestant, Result[]] => [name, []]));
  for (let round = 1; round <= roundCount; round++)
    for (const [name, own] of results) {
      const plan = planOf(name, fault, roundTripMs, round);
      const why = whySkipped(plan);
      if (why === undefined) own.push(...(await resultsOf(plan)));
      else console.log(`\n${fault}: ${name} is skipped, because ${why}`);
      if (round === roundCount && own.length > 0)
        printResults(`${fault}: ${name}, ${plan.nodeCount} nodes, ${roundTripMs} ms apart`, own);
    }
}

for (const fault of faults) for (const roundTripMs of roundTrips) await compare(fault, roundTripMs);
console.log(`\nThe bench took ${Math.round(performance.now() / 1000)} s.`);
