/**
 * The application, bundled for Node: PROGRAM STORE URLS RATE CHECKOUT.
 *
 * It writes its first keys, prints an empty line, and calls in an open loop. Each line of its standard input names the
 * phase to which the calls belong that begin from then on. At the end of the input it prints its `Outcome` as JSON.
 */
import { createRequire } from "node:module";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { messageOf } from "../../src/base/errors.ts";
import { HutchClient, HutchError, text } from "../../src/client/index.ts";
import { Ledger, SLOW_MS, type Store, type Verdict, WrongRead } from "./ledger.ts";
import { type Counters, checkCounters, clientNumbers, otherCallsOf } from "./other-calls.ts";
import { CREDENTIALS, Refusal, TOKEN, plainNumbers, plainStore } from "./plain-http.ts";
import { type Watched, Watcher } from "./watcher.ts";

export interface Phase {
  calls: number;
  failed: number;
  /** Calls that succeeded more than a second after they were due. */
  slow: number;
  /** Of every call, from the time at which it was due. */
  readonly latenciesMs: number[];
  /** By the kind of call and the error code. */
  readonly errors: Record<string, { count: number; readonly first: string }>;
}

export interface Outcome extends Verdict {
  readonly phases: Readonly<Record<string, Phase>>;
  /** The calls of `other-calls.ts` after the warm-up, by their kind. */
  readonly others: Readonly<Record<string, Phase>>;
  readonly counters: Counters | undefined;
  readonly watched: Watched | undefined;
}

const FIRST_KEYS = 200;
const WRITE_EVERY = 6;
/** One call of each other kind comes on top of so many reads and writes. */
const OTHERS_EVERY = 70;
/** `etcd3` has no deadline by default. Its four attempts get the 10 s that a call of `hutch/client` has. */
const ETCD_ATTEMPT_MS = 2500;
/** Further calls fail without being sent. */
const CALLS_IN_FLIGHT_MAX = 50_000;

const [storeName, urls, rate, checkout] = process.argv.slice(2) as [string, string, string, string];

function hutchStore(client: HutchClient): Store {
  const bucket = client.bucket("bench", { codec: text() });
  return {
    async read(key) {
      const entry = await bucket.getEntry(key);
      return (entry.kind === "siblings" ? entry.siblings : [entry]).flatMap(
        ({ value }) => value ?? [],
      );
    },
    write: (key, value) => bucket.put(key, value),
  };
}

function etcdStore(): Store {
  // The package reads files beside its code, so it cannot be bundled.
  const { Etcd3 }: typeof import("etcd3") = createRequire(`${checkout}/`)("etcd3");
  const client = new Etcd3({
    hosts: urls.split(","),
    defaultCallOptions: () => ({ deadline: Date.now() + ETCD_ATTEMPT_MS }),
  });
  return {
    read: async (key) => [await client.get(key).string()].filter((value) => value !== null),
    write: (key, value) => client.put(key).value(value).exec(),
  };
}

const newPhase = (): Phase => ({ calls: 0, failed: 0, slow: 0, latenciesMs: [], errors: {} });

function codeOf(thrown: unknown): string {
  if (thrown instanceof HutchError || thrown instanceof WrongRead || thrown instanceof Refusal)
    return thrown.code;
  return thrown instanceof Error ? thrown.constructor.name : String(thrown);
}

// Beside a sidecar, the client only sets up the buckets and checks the counters.
const client =
  storeName === "etcd" ? undefined : new HutchClient({ urls: urls.split(","), token: TOKEN });
const isPlain = storeName === "sidecar";
const ledger = new Ledger(isPlain ? plainStore(urls) : client ? hutchStore(client) : etcdStore());
const otherCalls = Object.entries(
  client ? await otherCallsOf(client, isPlain ? plainNumbers(urls) : clientNumbers(client)) : {},
);
const others: Record<string, Phase> = {};
const inFlight = new Set<Promise<unknown>>();
let current = newPhase();
const phases: Record<string, Phase> = { "warm-up": current };
let isOver = false;

async function call(
  kind: string,
  make: () => Promise<unknown>,
  dueMs: number,
  phase: Phase,
): Promise<void> {
  phase.calls++;
  try {
    if (inFlight.size >= CALLS_IN_FLIGHT_MAX) throw new RangeError("Too many calls are in flight");
    await make();
    if (performance.now() - dueMs > SLOW_MS) phase.slow++;
  } catch (thrown) {
    phase.failed++;
    const first = `${new Date().toISOString()} ${messageOf(thrown)}`;
    (phase.errors[`${kind} ${codeOf(thrown)}`] ??= { count: 0, first }).count++;
  }
  phase.latenciesMs.push(performance.now() - dueMs);
}

function begin(...args: Parameters<typeof call>): void {
  const running = call(...args);
  inFlight.add(running);
  void running.then(() => inFlight.delete(running));
}

for (let index = 0; index < FIRST_KEYS; index++) await ledger.write();
const watcher = isPlain ? new Watcher() : undefined;
void watcher?.follow(`${urls}/v1/watch/bench`, CREDENTIALS);
createInterface({ input: process.stdin })
  .on("line", (name) => (current = phases[name] ??= newPhase()))
  .on("close", () => (isOver = true));
console.log();

const startMs = performance.now();
const dueMsOf = (index: number): number => startMs + (1000 * index) / Number(rate);
for (let index = 0; !isOver;) {
  await sleep(Math.max(1, Math.ceil(dueMsOf(index) - performance.now())));
  // All calls that are due begin in one turn, so that slow turns do not lower the rate.
  for (const nowMs = performance.now(); dueMsOf(index) <= nowMs; index++) {
    const [kind, at] = [index % WRITE_EVERY === 0 ? "write" : "read", index] as const;
    begin(kind, () => ledger[kind](), dueMsOf(at), current);
    if (at % OTHERS_EVERY === 0 && current !== phases["warm-up"])
      for (const [other, make] of otherCalls)
        begin(other, () => make(at / OTHERS_EVERY), dueMsOf(at), (others[other] ??= newPhase()));
  }
}
await Promise.all(inFlight);
const counters = client && (await checkCounters(client));
const watched = await watcher?.check(ledger);
const outcome: Outcome = { phases, others, counters, watched, ...(await ledger.check()) };
process.stdout.write(`${JSON.stringify(outcome)}\n`, () => process.exit(0));
