/** Writes, deletes and reads the keys of a ledger for one workload, and judges what it reads. */
import { Prng } from "../../base/prng.ts";
import { SECOND_COORDINATOR_MS } from "../../checkers/history.ts";
import type { PlannedFeature } from "../plan.ts";
import { type Call, Caller, hasQuorum, type Reply } from "./caller.ts";
import { Entry, type Ledger, type Shown } from "./ledger.ts";
import type { Stage } from "./stage.ts";
import { Findings, SHARED } from "./workload-run.ts";

/** An expired value may remain visible for this long. */
const EXPIRY_LAG_MS = 1000;
/** After a touch, a key lives for this share of its TTL. */
const TOUCHED_SHARE = 0.9;
const VALUE_BYTES = [0, 0, 0, 200, 1200, 5000];
const ALL = { "X-Consistency": "ALL" };

export interface Put extends Pick<Call, "node" | "headers"> {
  readonly ttlMs?: number;
  readonly bytes?: number;
}

/** A read of one or more keys. */
export interface Observation {
  /** Such as "the recovery point". */
  readonly what: string;
  readonly fromMs: number;
  readonly untilMs: number;
  /** Every replica was asked. */
  readonly isOfAll?: boolean;
}

export class LedgerClient {
  readonly stage: Stage;
  readonly caller: Caller;
  readonly findings: Findings;
  readonly prng: Prng;
  /** The keys that this client has written. */
  readonly entries: Entry[] = [];
  /** The name of its violations. */
  readonly #invariant: string;
  readonly #ledger: Ledger;
  /** The keys that a quorum has deleted, and of which a second coordinator may have another version. */
  readonly #mayReturn: Entry[] = [];

  constructor(stage: Stage, caller: Caller, prng: Prng, invariant: string, ledger = stage.ledger) {
    this.stage = stage;
    this.caller = caller;
    this.findings = caller.findings;
    this.prng = prng;
    this.#invariant = invariant;
    this.#ledger = ledger;
  }

  /** A client of the run's cluster. */
  static of(
    stage: Stage,
    { name, chance }: Partial<Pick<PlannedFeature, "name">> & Pick<PlannedFeature, "chance">,
    invariant: string,
    ledger?: Ledger,
  ): LedgerClient {
    const prng = new Prng(`feature/${name}/${chance}`);
    const { cluster, changes } = stage;
    const caller = new Caller(cluster, new Findings(name), prng.fork("nodes"), changes.leaving);
    return new LedgerClient(stage, caller, prng, invariant, ledger);
  }

  /** Enters a key whose write begins now. */
  begin(bucket: string, key: string, bytes = this.prng.pick(VALUE_BYTES)): Entry {
    const value = `${key};`.padEnd(bytes, `${key};`);
    const entry = new Entry(bucket, key, value, this.caller.nowMs);
    this.#ledger.set(entry.place, entry);
    this.entries.push(entry);
    return entry;
  }

  async put(bucket: string, key: string, put: Put = {}): Promise<Entry> {
    const entry = this.begin(bucket, key, put.bytes);
    await this.store(entry, put);
    return entry;
  }

  async store(entry: Entry, { ttlMs, headers, ...call }: Put = {}): Promise<Reply> {
    const { skewMs } = this.stage;
    if (ttlMs !== undefined) entry.mayEnd(entry.sentMs + ttlMs - skewMs);
    const all = { ...headers, ...(ttlMs !== undefined && { "X-TTL": `${ttlMs}ms` }) };
    const reply = await this.#call("PUT", entry, { ...call, headers: all, body: entry.value });
    const isSloppy = reply.outcome === "ok" && !hasQuorum(reply);
    entry.written(isSloppy ? "info" : reply.outcome, reply.endMs);
    if (entry.storedMs === Infinity) return reply;
    entry.isSingle = this.#hasWriteId(entry) || this.hadOneCoordinator(reply.startMs);
    if (ttlMs !== undefined) entry.expiredMs = this.#expiredMs(reply.endMs, ttlMs);
    return reply;
  }

  /** A delete that has read such a write from a strict quorum takes its duplicates along. */
  #hasWriteId({ bucket }: Entry): boolean {
    const { plan, cluster } = this.stage;
    const mayHaveOneReplica =
      cluster.config.n < 2 || plan.changes.some(({ kind }) => kind === "change n");
    return bucket === SHARED.name && !mayHaveOneReplica;
  }

  /** For a write that was sent at that time, and has just been acknowledged. */
  hadOneCoordinator(startMs: number): boolean {
    const { nowMs } = this.caller;
    if (this.caller.cluster.hasEndBetween(startMs, nowMs)) return false;
    return nowMs - startMs < SECOND_COORDINATOR_MS || !this.stage.wasTrouble(startMs, nowMs);
  }

  /** For a key that nothing else is deleting. */
  async touch(entry: Entry, ttlMs: number): Promise<void> {
    const { expiredMs } = entry;
    // A touch that has failed may still arrive, and extend the life by any time.
    entry.expiredMs = Infinity;
    const { status, startMs, endMs } = await this.sendTouch(entry, ttlMs);
    if (status === 404) this.judge(entry, [], { what: "a touch", fromMs: startMs, untilMs: endMs });
    if (status !== 204) return;
    // After the earlier expiry, a reader may have found the key expired.
    if (endMs < entry.mayEndMs)
      entry.mayEndMs = Math.max(
        entry.mayEndMs,
        startMs + TOUCHED_SHARE * ttlMs - this.stage.skewMs,
      );
    entry.expiredMs = Math.max(expiredMs, this.#expiredMs(endMs, ttlMs));
  }

  async sendTouch(entry: Entry, ttlMs: number): Promise<Reply> {
    const headers = { "X-TTL": `${ttlMs}ms` };
    const reply = await this.caller.call("POST", `/v1/touch/${entry.place}`, { headers });
    entry.story.push(`${reply.told}, a touch of ${ttlMs} ms`);
    return reply;
  }

  /** Every coordinator of a write begins to count its TTL before the acknowledgement. */
  #expiredMs(acknowledgedMs: number, ttlMs: number): number {
    return acknowledgedMs + ttlMs + this.stage.skewMs + EXPIRY_LAG_MS;
  }

  /** Deletes the versions that a read shows. Returns `undefined` if it shows none. */
  async delete(entry: Entry, call: Pick<Call, "node"> = {}): Promise<Reply | undefined> {
    const read = await this.#call("GET", entry, call);
    if (read.status !== 200) return undefined;
    entry.mayEnd(this.caller.nowMs);
    const headers = { "X-Causal-Context": read.headers.get("X-Causal-Context")! };
    const reply = await this.#call("DELETE", entry, { ...call, headers });
    if (reply.status !== 204 || !hasQuorum(reply)) return reply;
    entry.deleted(reply.endMs);
    if (!entry.isSingle) this.#mayReturn.push(entry);
    return reply;
  }

  /** Writes a key, and deletes some of them again. */
  async live(bucket: string, key: string): Promise<void> {
    const entry = await this.put(bucket, key);
    if (!this.prng.chance(0.35)) return;
    await this.caller.sleep(this.prng.between(0, 300));
    await this.delete(entry);
  }

  /** @param stalenessMs the read may show the key as it was that long ago */
  async read(entry: Entry, call: Call = {}, stalenessMs = 0): Promise<Reply> {
    const reply = await this.#call("GET", entry, call);
    if (reply.outcome !== "ok" || !hasQuorum(reply)) return reply;
    const period = { fromMs: reply.startMs - stalenessMs, untilMs: reply.endMs };
    this.judge(entry, shownIn(reply), { what: `the read ${reply.told}`, ...period });
    return reply;
  }

  judge(entry: Entry, shown: Shown, observation: Observation): void {
    const fault = this.faultOf(entry, shown, observation);
    if (fault !== undefined) this.findings.judgedCount++;
    if (fault) this.findings.blame(this.#invariant, entry.place, fault);
  }

  /** Returns "" for a right result, and `undefined` if nothing is promised. */
  faultOf(entry: Entry, shown: Shown, observation: Observation): string | undefined {
    const { what, fromMs, untilMs, isOfAll = false } = observation;
    const fault = entry.faultOf(shown, fromMs, untilMs);
    if (!fault) return fault;
    const { losses } = this.stage.changes;
    if (entry.isExcused(losses, isOfAll) && entry.isEarlierState(shown, fromMs)) return undefined;
    return [`${what} ${fault}`, ...entry.story].join("\n  ");
  }

  /** Reads its keys, by default from all replicas. Call this when the cluster is quiescent. */
  checkAll(headers: Call["headers"] = ALL, entries: readonly Entry[] = this.entries): void {
    for (const entry of entries) {
      const reply = this.caller.insist("GET", entry.path, { headers });
      const period = { fromMs: reply.startMs, untilMs: reply.endMs, isOfAll: headers === ALL };
      this.judge(entry, shownIn(reply), { what: "the last read", ...period });
    }
  }

  /**
   * A deleted key that has returned has its tombstone as a sibling, and is absent for Redis if that is the newest. Call
   * this when the cluster is quiescent, for keys without a TTL that nothing restores.
   */
  checkReturned(): void {
    for (const entry of this.#mayReturn) {
      if (entry.isExcused(this.stage.changes.losses, true)) continue;
      const fault = this.#faultOfReturned(entry);
      this.findings.judgedCount++;
      if (fault !== "")
        this.findings.blame(this.#invariant, entry.place, [fault, ...entry.story].join("\n  "));
    }
  }

  #faultOfReturned({ path, bucket, key }: Entry): string {
    const { status, text } = this.caller.insist("GET", path, { headers: ALL });
    if (status === 404) return "";
    const siblings = status === 300 ? (JSON.parse(text) as Envelope).siblings : []; // by the OpenAPI document
    const at = siblings.findIndex(({ deleted }) => deleted === true);
    if (at !== 0) return at === -1 ? "the deleted key is there without its tombstone" : "";
    const body = JSON.stringify(["EXISTS", key]);
    const exists = this.caller.insist("POST", `/redis/${bucket}`, { body });
    const { result } = JSON.parse(exists.text) as { result?: unknown }; // by the OpenAPI document
    return result === 0 ? "" : `Redis has the deleted key: ${exists.text}`;
  }

  async #call(method: string, entry: Entry, call: Call): Promise<Reply> {
    const reply = await this.caller.call(method, entry.path, call);
    entry.story.push(reply.told);
    return reply;
  }
}

interface Envelope {
  readonly siblings: readonly { readonly value?: string; readonly deleted?: boolean }[];
}

export function shownIn({ status, text }: Reply): Shown {
  if (status !== 300) return status === 404 ? [] : [text];
  const { siblings } = JSON.parse(text) as Envelope; // by the OpenAPI document
  return siblings.filter(({ deleted }) => deleted !== true).map(({ value }) => value);
}

/** The ETags of a bucket's keys. Call this when the cluster is quiescent. */
export function listAll(caller: Caller, bucket: string, prefix = ""): Map<string, string> {
  const listed = new Map<string, string>();
  let cursor = "";
  do {
    const query = `prefix=${prefix}&limit=1000&cursor=${cursor}`;
    const page = JSON.parse(caller.insist("GET", `/v1/kv/${bucket}?${query}`).text) as Page;
    if (page.partial) throw caller.cluster.broken("a listing is complete at rest", bucket);
    for (const { key, etag } of page.keys) listed.set(key, etag);
    ({ cursor } = page);
  } while (cursor !== "");
  return listed;
}

interface Page {
  readonly keys: readonly { readonly key: string; readonly etag: string }[];
  readonly cursor: string;
  readonly partial: boolean;
}
