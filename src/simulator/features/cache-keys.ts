/**
 * Keys of a cache, which are overwritten and deleted through any node.
 *
 * Invariant: while the nodes agree on which of them are up, a read has the latest acknowledged write or nothing. A
 * write that was made during a disagreement may be lost with its node, and the value that it had replaced may return.
 */
import type { PlannedFeature } from "../plan.ts";
import type { Reply } from "./caller.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, strictBucket, type WorkloadRun } from "./workload-run.ts";

const CACHE = "cached";
/** A window of so many keys gets the writes, and moves on. A later write would hide a stale value. */
const WINDOW_KEYS = 16;
const KEY_STEP_MS = 300;
const CLIENTS = 3;
/** After any trouble, the nodes need this much more to agree on the node of each key. */
const AGREEMENT_MS = 5000;
const CALM_MS_MAX = 20_000;

interface Write {
  /** `undefined` for a delete. */
  readonly value: string | undefined;
  readonly reply: Reply;
}

export class CacheKeys implements WorkloadRun {
  readonly buckets = [strictBucket(CACHE, { cache: { bytesMax: "1MiB" } })];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  readonly #writes = new Map<string, Write[]>();
  /** By value, the key for which it was sent; "" if its write was refused. */
  readonly #sent = new Map<string, string>();

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "cache");
    this.#part = part;
    this.findings = this.#client.findings;
  }

  run(): Promise<unknown> {
    const { stage, prng, caller } = this.#client;
    const useAny = async (): Promise<void> => {
      const key = `k${Math.floor(caller.nowMs / KEY_STEP_MS) + prng.below(WINDOW_KEYS)}`;
      if (prng.chance(0.25)) this.#judge(key, await caller.call("GET", pathOf(key)));
      else await this.#write(key, prng.chance(0.2) ? undefined : `${this.#sent.size}`);
    };
    return Promise.all(
      Array.from({ length: CLIENTS }, () => stage.repeat(this.#part, prng, 200, useAny)),
    );
  }

  check(): void {
    const { caller, stage } = this.#client;
    const haveAgreed = (): boolean => this.#haveAgreed(caller.nowMs, caller.nowMs);
    stage.cluster.world.runUntil(stage.cluster.until(haveAgreed, CALM_MS_MAX));
    for (const key of this.#writes.keys()) this.#judge(key, caller.insist("GET", pathOf(key)));
  }

  async #write(key: string, value: string | undefined): Promise<void> {
    const { caller } = this.#client;
    if (value !== undefined) this.#sent.set(value, key);
    const reply = await (value === undefined
      ? caller.call("DELETE", pathOf(key))
      : caller.call("PUT", pathOf(key), { body: value }));
    if (value !== undefined && reply.outcome === "fail") this.#sent.set(value, "");
    this.#writes.getOrInsert(key, []).push({ value, reply });
  }

  #judge(key: string, read: Reply): void {
    if (read.status === 200 && this.#sent.get(read.text) !== key)
      this.findings.blame(
        "cache",
        `${CACHE}/${key}`,
        `${read.told} has ${read.text}, which no write has stored`,
      );
    if (read.outcome !== "ok" || !this.#haveAgreed(read.startMs, read.endMs)) return;
    this.findings.judgedCount++;
    const writes = this.#writes.get(key) ?? [];
    const shown = writes.find(({ value }) => read.status === 200 && value === read.text)?.reply;
    if (shown?.status !== 204) return;
    const later = writes.find(
      ({ reply }) =>
        reply.status === 204 &&
        reply.startMs > shown.endMs &&
        reply.endMs < read.startMs &&
        !this.#mayBeLostUnseen(reply),
    );
    if (later === undefined) return;
    const message = `${read.told} has the value of ${shown.told}, which ${later.reply.told} replaced`;
    this.findings.blame("cache", `${CACHE}/${key}`, message);
  }

  #haveAgreed(fromMs: number, untilMs: number): boolean {
    return !this.#client.stage.wasTrouble(fromMs - AGREEMENT_MS, untilMs);
  }

  /** The node that took it may have been cut off or removed by force, and have died before it rejoined. */
  #mayBeLostUnseen({ node, startMs, endMs }: Reply): boolean {
    const { troubles, isScripted } = this.#client.stage;
    if (troubles.wasForcedOut(node, endMs)) return true;
    return isScripted || troubles.hasEndedWhileCut(startMs, endMs);
  }
}

const pathOf = (key: string): string => `/v1/kv/${CACHE}/${key}`;
