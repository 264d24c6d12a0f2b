/**
 * Clients of plain HTTP, without an `Idempotency-Key`, whose first write may arrive late or twice.
 *
 *   abandoned   a client gives up, closes its connection, repeats the write at another node, and writes the next value
 *   passed on   a worker reads the result of a write that has no response yet, and puts "done" with that context
 *
 * Invariant: the earlier write does not undo the later one (`checkers/undone.ts`). A write that is answered at once
 * needs no successor, so its key serves the next round too.
 */
import { type SentWrite, checkUndone } from "../../checkers/undone.ts";
import { STALL_MS } from "../../cluster/membership/pause-guard.ts";
import type { Heard } from "../clients.ts";
import type { Fault, PlannedBucket, PlannedFeature } from "../plan.ts";
import { type Call, type Reply, hasQuorum, outcomeOf } from "./caller.ts";
import { LedgerClient, shownIn } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, type WorkloadRun, strictBucket } from "./workload-run.ts";

const STRONG = strictBucket("jobs-strong", { strong: true });
const BUCKETS: readonly PlannedBucket[] = [
  { name: "jobs", conflicts: "siblings", blindPut: "supersede", strict: false },
  { name: "jobs-latest", conflicts: "lww", blindPut: "supersede", strict: false },
  STRONG,
];
const PAUSE_MS_MAX = 400;
/** So many writes are under way when a timed fault strikes, for the first so many strikes. */
const BURST_WRITES = 24;
const BURSTS_MAX = 20;
/** The time of a forwarded write between near nodes. */
const FLIGHT_MS = 4;
/** A key that a burst deletes is written this long before. */
const PREPARING_MS = 200;
const PATIENCES_MS = [50, 200, 400];
const DELETE_SHARE = 0.25;
/** A worker reads at growing multiples of this interval, until the write before it has its response. */
const POLL_MS = 40;
/** This share of the keys goes on although the write was answered at once, so that a calm run judges some. */
const UNHURRIED_SHARE = 0.4;
/** A pause has to outlast the client's patience and the shortest stall by this much, because clocks drift. */
const STALL_MARGIN_MS = 5;

interface Job {
  readonly bucket: PlannedBucket;
  readonly path: string;
  readonly writes: SentWrite[];
}

/** Returns true if all writes of the key are over, and the last one is an acknowledged put. */
type Round = (job: Job, value: string | undefined) => Promise<boolean>;

export class LateWriters implements WorkloadRun {
  readonly buckets = BUCKETS;
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  /** Those with a later write. */
  readonly #judged: Job[] = [];
  #keyCount = 0;

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "undone");
    this.#part = part;
    this.findings = this.#client.findings;
  }

  run(): Promise<unknown> {
    const { plan } = this.#client.stage;
    const moments = plan.faults.flatMap(momentsOf).filter((atMs) => atMs < plan.durationMs);
    const bursts = moments.slice(0, Math.min(BURSTS_MAX, this.#part.roundsMax));
    return Promise.all([
      ...BUCKETS.flatMap((bucket) => [
        this.#repeat(bucket, (job, value) => this.#abandon(job, value)),
        this.#repeat(bucket, (job, value) => this.#passOn(job, value)),
      ]),
      ...bursts.flatMap((atMs) =>
        Array.from({ length: BURST_WRITES }, () => this.#writeJustBefore(atMs)),
      ),
    ]);
  }

  /** A fault has to strike between a write's replication and its reply, which are milliseconds apart. */
  async #writeJustBefore(faultMs: number): Promise<void> {
    const { stage, caller, prng } = this.#client;
    const flightMs = FLIGHT_MS + 2 * (stage.plan.distanceMs ?? 0);
    const dueMs = caller.nowMs + faultMs - (flightMs * prng.between(1, 100)) / 100;
    const job = this.#newJob(prng.pick(BUCKETS));
    await caller.sleep(Math.max(0, faultMs - PREPARING_MS));
    if (stage.isOver) return;
    if (prng.chance(DELETE_SHARE)) await this.#send(job, this.#begin(job, "waiting"));
    await caller.sleep(Math.max(0, dueMs - caller.nowMs));
    await this.#passOn(job, job.writes[0]?.isAcknowledged === true ? undefined : "queued");
  }

  #newJob(bucket: PlannedBucket): Job {
    return { bucket, path: `/v1/kv/${bucket.name}/j${this.#keyCount++}`, writes: [] };
  }

  #repeat(bucket: PlannedBucket, round: Round): Promise<void> {
    const { stage, prng } = this.#client;
    let job: Job | undefined;
    return stage.repeat(this.#part, prng, PAUSE_MS_MAX, async (number) => {
      const isDelete = job !== undefined && prng.chance(DELETE_SHARE);
      job ??= this.#newJob(bucket);
      if (!(await round(job, isDelete ? undefined : `queued ${number}`))) job = undefined;
    });
  }

  async #abandon(job: Job, value: string | undefined): Promise<boolean> {
    const { stage, caller, prng } = this.#client;
    const { cluster } = stage;
    const [node, patienceMs] = [caller.anyNode(), prng.pick(PATIENCES_MS)];
    const stillMs = cluster.machines[node]!.pauseLeftMs - STALL_MARGIN_MS;
    const write = this.#begin(job, value);
    write.told += ` at ${cluster.names[node]}`;
    const init = { method: methodOf(value), body: value ?? null };
    const { heard, ended } = cluster.sendAndLeave(node, job.path, init, patienceMs);
    void ended.then((answer) => this.#end(write, answer));
    if ((await heard) !== "lost") return write.isAcknowledged && value !== undefined;
    write.told += `, left at ${caller.nowMs.toFixed(0)}`;
    if (stillMs > Math.max(patienceMs, STALL_MS)) write.overMs = caller.nowMs;
    const others = caller.present.filter((index) => index !== node);
    const elsewhere = { node: others.length > 0 ? prng.pick(others) : node };
    await this.#send(job, this.#begin(job, value), elsewhere);
    await this.#finish(job, elsewhere);
    return false;
  }

  async #passOn(job: Job, value: string | undefined): Promise<boolean> {
    const { caller, prng } = this.#client;
    const write = this.#begin(job, value);
    const sent = this.#send(job, write).then(() => true);
    const isAnswered = (withinMs: number): Promise<boolean> =>
      Promise.race([sent, caller.sleep(withinMs).then(() => false)]);
    if ((await isAnswered(POLL_MS)) && write.isAcknowledged && !prng.chance(UNHURRIED_SHARE))
      return value !== undefined;
    // A read at a faulty node must not hold up the next one.
    const reads: Promise<void>[] = [];
    do reads.push(this.#work(job, write));
    while (!(await isAnswered(POLL_MS * reads.length)) && job.writes.at(-1) === write);
    await Promise.all([sent, ...reads]);
    return false;
  }

  /** The first worker that sees the result of `write` finishes the job. */
  async #work(job: Job, write: SentWrite): Promise<void> {
    const read = await this.#client.caller.call("GET", job.path);
    const context = read.headers.get("X-Causal-Context");
    if (context === null || job.writes.at(-1) !== write || !shows(read, write)) return;
    write.told += `, read ${read.told}`;
    await this.#finish(job, { node: read.node, headers: { "X-Causal-Context": context } }, write);
  }

  async #finish(job: Job, call: Call, read?: SentWrite): Promise<void> {
    this.#judged.push(job);
    await this.#send(job, this.#begin(job, "done", read), call);
  }

  #begin({ writes }: Job, value: string | undefined, follows?: SentWrite): SentWrite {
    const sentMs = this.#client.caller.nowMs;
    const told = `${sentMs.toFixed(0)} ${methodOf(value)} ${value ?? ""}`;
    writes.push({ value, sentMs, overMs: Infinity, isAcknowledged: false, follows, told });
    return writes.at(-1)!;
  }

  async #send({ path }: Job, write: SentWrite, call: Call = {}): Promise<void> {
    const { caller } = this.#client;
    const { value } = write;
    const { node = caller.anyNode() } = call;
    write.told += ` at ${caller.names[node]}`;
    const body = value === undefined ? {} : { body: value };
    const reply = await caller.call(methodOf(value), path, { ...call, ...body, node });
    this.#end(write, reply.status > 0 ? reply : reply.outcome === "fail" ? "refused" : "lost");
  }

  #end(write: SentWrite, heard: Heard): void {
    const { nowMs } = this.#client.caller;
    const outcome = outcomeOf(heard) ?? "info";
    const isAnswer = typeof heard !== "string";
    write.told += `, ${isAnswer ? heard.status : heard} at ${nowMs.toFixed(0)}`;
    write.isAcknowledged = isAnswer && outcome === "ok" && hasQuorum(heard);
    if (outcome !== "info") write.overMs = Math.min(write.overMs, nowMs);
  }

  check(): void {
    const { stage, caller, findings } = this.#client;
    const { losses } = stage.changes;
    for (const { bucket, path, writes } of this.#judged) {
      const { sentMs } = writes[0]!;
      const isStrong = bucket === STRONG;
      if (isStrong ? losses.mayHideQuorum(sentMs) : losses.mayHaveTakenQuorum(sentMs)) continue;
      const headers = isStrong ? {} : { "X-Consistency": "ALL" };
      const shown = shownIn(caller.insist("GET", path, { headers }));
      const violations = checkUndone(path.slice("/v1/kv/".length), writes, shown);
      if (violations === undefined) continue;
      findings.judgedCount++;
      findings.violations.push(...violations);
    }
  }
}

/** The first times at which a fault strikes; none if an event triggers it. */
function momentsOf({ when }: Fault): number[] {
  if ("on" in when) return [];
  return "atMs" in when ? [when.atMs] : [when.fromMs, when.fromMs + when.everyMs];
}

function methodOf(value: string | undefined): string {
  return value === undefined ? "DELETE" : "PUT";
}

/** A delete follows an acknowledged put, so a quorum that finds no value has seen it. */
function shows(read: Reply, { value }: SentWrite): boolean {
  if (read.outcome !== "ok" || !hasQuorum(read)) return false;
  return value === undefined ? read.status === 404 : shownIn(read).includes(value);
}
