/**
 * Values with a TTL in the shared bucket, of which some are touched, also while they are deleted. A watcher follows
 * their expiry events (`mirror.ts`).
 *
 * Invariants: a key lives for its TTL, and for nine tenths of a touch's. It is gone afterwards, and a delete wins over
 * a concurrent touch.
 */
import type { PlannedFeature } from "../plan.ts";
import { LedgerClient } from "./ledger-client.ts";
import { Mirror } from "./mirror.ts";
import type { Stage } from "./stage.ts";
import { type Findings, SHARED, type WorkloadRun } from "./workload-run.ts";

const PREFIX = "t/";
/** The longest one outlasts a short `gc-delay`. */
const TTLS_MS = [1000, 2000, 4000, 15_000];
const TOUCH_TTLS_MS = [3000, 8000, 3_600_000, 3_600_000];
const CLIENTS = 2;

export class Expiry implements WorkloadRun {
  readonly buckets = [SHARED];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  readonly #mirror: Mirror;

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "lifetime");
    this.#part = part;
    this.findings = this.#client.findings;
    this.#mirror = new Mirror(this.#client, "events", PREFIX);
  }

  run(): Promise<unknown> {
    const client = this.#client;
    const { stage, prng, entries } = client;
    this.#mirror.start();
    const writers = Array.from({ length: CLIENTS }, (_, at) =>
      stage.repeat(this.#part, prng, 400, (round) => this.#live(`${PREFIX}${at}.${round}`)),
    );
    const readAny = async (): Promise<void> => {
      if (entries.length > 0) await client.read(prng.pick(entries));
    };
    return Promise.all([...writers, stage.repeat(this.#part, prng, 300, readAny)]);
  }

  check(): void {
    this.#mirror.check();
    this.#client.checkAll();
  }

  async #live(key: string): Promise<void> {
    const client = this.#client;
    const { prng, caller } = client;
    const entry = await client.put(SHARED.name, key, { ttlMs: prng.pick(TTLS_MS) });
    if (prng.chance(0.3)) return;
    await caller.sleep(prng.between(0, 600));
    if (!entry.isLiveAt(caller.nowMs)) return;
    const ttlMs = prng.pick(TOUCH_TTLS_MS);
    if (prng.chance(0.7)) return client.touch(entry, ttlMs);
    // The delete reads the key first.
    const touched = caller.sleep(prng.between(0, 6)).then(() => client.sendTouch(entry, ttlMs));
    entry.expiredMs = Infinity;
    await Promise.all([client.delete(entry), touched]);
  }
}
