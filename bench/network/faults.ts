/** The faults of the network bench. A loss applies to each direction, and a distance is a round trip. */
import { assert } from "../../src/base/assert.ts";
import type { PacketFate } from "../../test/harness/bad-network/bad-network.ts";
import { failureOf } from "./open-loop.ts";
import { HutchStore, type Store } from "./stores.ts";

const STOPPED_MS = 200;
const RUNNING_MS = 800;
const FLOOD_CLIENTS = 8;
const FLOOD_CALLERS = 512;

export interface Fault {
  /** Whose links suffer. Plain calls avoid a sick node or zone, and otherwise go through all nodes. */
  readonly scope: "node" | "zone" | "pair" | "all";
  readonly fate?: PacketFate;
  readonly hitsClients?: boolean;
  readonly isOnlyForHutch?: boolean;
  /** Runs beside the load, and returns a note for the report. */
  readonly act?: (store: Store, victim: number, over: AbortSignal) => Promise<string>;
}

const GRAY = {
  far: { delayMs: 35 },
  loss5: { lossChance: 0.05 },
  loss25: { lossChance: 0.25 },
  mtu: { packetBytesMax: 1450 },
} as const;

const grayFaults = (scope: Fault["scope"], prefix: string): Record<string, Fault> =>
  Object.fromEntries(Object.entries(GRAY).map(([name, fate]) => [prefix + name, { scope, fate }]));

export const FAULTS: Readonly<Record<string, Fault>> = {
  none: { scope: "all" },
  cut: { scope: "node", fate: { lossChance: 1 } },
  ...grayFaults("node", ""),
  ...grayFaults("zone", "zone-"),
  pair: { scope: "pair", fate: { lossChance: 1 } },
  "client-loss": { scope: "node", fate: GRAY.loss25, hitsClients: true, isOnlyForHutch: true },
  "all-far": { scope: "all", fate: GRAY.far },
  "all-loss1": { scope: "all", fate: { lossChance: 0.01 } },
  overload: { scope: "all", act: flood, isOnlyForHutch: true },
  join: { scope: "all", act: addNode, isOnlyForHutch: true },
  pauses: { scope: "node", act: stutter },
};

async function stutter(store: Store, victim: number, over: AbortSignal): Promise<string> {
  let count = 0;
  for (; !over.aborted; count++) {
    store.signal(victim, "SIGSTOP");
    await Bun.sleep(STOPPED_MS);
    store.signal(victim, "SIGCONT");
    await Bun.sleep(RUNNING_MS);
  }
  return `n${victim} was stopped ${count} times for ${STOPPED_MS} ms`;
}

async function addNode(store: Store): Promise<string> {
  assert(store instanceof HutchStore, "only hutch gets a new node");
  const [host, startMs] = [store.hosts.length + 1, performance.now()];
  await store.join(host);
  return `n${host} had joined after ${Math.round(performance.now() - startMs)} ms`;
}

async function flood(store: Store, _: number, over: AbortSignal): Promise<string> {
  assert(store instanceof HutchStore, "only hutch is flooded");
  const value = "flood".repeat(200);
  let [sent, failed] = [0, 0];
  const callers = Array.from({ length: FLOOD_CLIENTS }).flatMap(() => {
    const bucket = store.clientOf("operator").bucket("flood");
    return Array.from({ length: FLOOD_CALLERS }, async () => {
      while (!over.aborted) if (await failureOf(bucket.put(`${sent++}`, value))) failed++;
    });
  });
  await Promise.all(callers);
  return `${callers.length} other callers made ${sent} PUTs, of which ${failed} failed`;
}
