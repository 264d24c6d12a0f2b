/**
 * Values in chunks: keys that are written once, and a few that are replaced all the time. Some uploads break off, and
 * some last longer than `gc-delay`. They call the node's coordinator directly, because only that takes small chunks.
 *
 * Invariants: a reader gets one whole value, an acknowledged value keeps its chunks, and all other chunks are deleted.
 */
import { EMPTY_BYTES, hex, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { UPLOAD_ID_BYTES, largeValueIn } from "../../causality/large-value.ts";
import { decodeRecord } from "../../causality/record.ts";
import type { Outcome } from "../../checkers/history.ts";
import { chunkBucketOf } from "../../cluster/local/buckets/chunk-bucket.ts";
import type { WriteRequest } from "../../quorum/operation.ts";
import { levelConsistency } from "../../quorum/parse-consistency.ts";
import { bucketNameOf, bucketPrefix, internalPrefixBytes } from "../../ring/partition.ts";
import { SimCrash } from "../../simulated-world/crash.ts";
import { recordsAt } from "../contents.ts";
import type { PlannedFeature } from "../plan.ts";
import { type Reply, TIMEOUT_MS } from "./caller.ts";
import { LedgerClient } from "./ledger-client.ts";
import type { Stage } from "./stage.ts";
import { type Findings, strictBucket, type WorkloadRun } from "./workload-run.ts";

const FILES = "files";
const CHUNK_BYTES = 64;
const VALUE_BYTES_MAX = 10 * CHUNK_BYTES;
const REPLACED_KEYS = ["a", "b"];
/** The pauses between the pieces of a body, of which each upload draws its longest. */
const PAUSES_MS_MAX = [0, 0, 0, 100, 100, 3000];
const BREAK_CHANCE = 0.1;
/** An upload that has not ended by then has an unknown outcome. */
const UPLOAD_MS_MAX = 40_000;
/** With a longer `gc-delay`, the run does not wait for the collection of chunks. */
const AWAITED_GC_DELAY_MS_MAX = 20_000;
const SWEEP_MS_MAX = 40_000;

export class LargeValues implements WorkloadRun {
  readonly buckets = [
    { ...strictBucket(FILES, { valueBytesMax: "1GiB" }), conflicts: "lww" as const },
  ];
  readonly findings: Findings;
  readonly #client: LedgerClient;
  readonly #part: PlannedFeature;
  /** All values that were sent for the keys that are replaced. */
  readonly #sent = new Map(REPLACED_KEYS.map((key) => [key, new Set<string>()]));

  constructor(stage: Stage, part: PlannedFeature) {
    this.#client = LedgerClient.of(stage, part, "whole value");
    this.#part = part;
    this.findings = this.#client.findings;
  }

  run(): Promise<unknown> {
    const { stage, prng } = this.#client;
    return Promise.all([
      stage.repeat(this.#part, prng, 500, (round) => this.#writeOnce(`f${round}`)),
      stage.repeat(this.#part, prng, 500, (round) => this.#writeOnce(`g${round}`)),
      stage.repeat(this.#part, prng, 800, (round) => this.#replace(round)),
      stage.repeat(this.#part, prng, 300, () => this.#readAny()),
    ]);
  }

  check(): void {
    const { cluster, changes } = this.#client.stage;
    const { gcDelayMs } = cluster.config;
    const mayHaveLost = changes.losses.mayHaveTakenQuorum(0);
    if (gcDelayMs <= AWAITED_GC_DELAY_MS_MAX && !mayHaveLost) {
      const isSwept = (): boolean => this.#unusedUploads().size === 0;
      cluster.waitFor("unused chunks are deleted", isSwept, 2 * gcDelayMs + SWEEP_MS_MAX);
    }
    const { entries, caller } = this.#client;
    // The body of a value whose chunks were lost breaks off, so its read need not succeed.
    for (const entry of entries)
      if (entry.isExcused(changes.losses, true)) cluster.world.runUntil(this.#client.read(entry));
      else this.#client.checkAll(undefined, [entry]);
    for (const key of REPLACED_KEYS) {
      const path = `/v1/kv/${FILES}/${key}`;
      const reply = mayHaveLost
        ? cluster.world.runUntil(caller.call("GET", path))
        : caller.insist("GET", path);
      this.#judgeReplaced(key, reply);
    }
  }

  async #writeOnce(key: string): Promise<void> {
    const client = this.#client;
    const entry = client.begin(FILES, key, client.prng.between(1, VALUE_BYTES_MAX));
    const { outcome, sentMs, told } = await this.#upload(key, entry.value);
    entry.story.push(told);
    entry.written(outcome, client.caller.nowMs);
    if (outcome !== "ok") return;
    entry.isSingle = client.hadOneCoordinator(sentMs);
    this.#expectBody(entry.place, await client.read(entry));
    if (client.prng.chance(0.3)) await client.delete(entry);
  }

  async #replace(round: number): Promise<void> {
    const { prng } = this.#client;
    const key = prng.pick(REPLACED_KEYS);
    const value = `${round};`.padEnd(prng.between(1, VALUE_BYTES_MAX), `${round};`);
    this.#sent.get(key)!.add(value);
    await this.#upload(key, value);
  }

  async #readAny(): Promise<void> {
    const { caller, prng, entries } = this.#client;
    if (entries.length > 0 && prng.chance(0.5)) {
      const entry = prng.pick(entries);
      return this.#expectBody(entry.place, await this.#client.read(entry));
    }
    const key = prng.pick(REPLACED_KEYS);
    this.#judgeReplaced(key, await caller.call("GET", `/v1/kv/${FILES}/${key}`));
  }

  #judgeReplaced(key: string, reply: Reply): void {
    this.#expectBody(`${FILES}/${key}`, reply);
    if (reply.status !== 200) return;
    this.findings.judgedCount++;
    if (!this.#sent.get(key)!.has(reply.text))
      this.findings.blame("whole value", `${FILES}/${key}`, `${reply.told} has ${reply.text}`);
  }

  /** Only a fault or two lost disks explain a read that finds the key, but not its chunks. */
  #expectBody(place: string, { outcome, node, startMs, endMs, told, text }: Reply): void {
    const { stage } = this.#client;
    if (outcome === "ok" || text === "refused" || stage.wasTrouble(startMs, endMs)) return;
    // A join can wait for any time, and its node takes no request meanwhile.
    if (text.includes("not a member yet") && !stage.cluster.isMember(node)) return;
    if (stage.changes.losses.mayHaveTakenQuorum(0)) return;
    this.findings.blame("whole value", place, `${told} fails in a healthy cluster: ${text}`);
  }

  /** `sentMs` is the end of the body. */
  async #upload(
    key: string,
    value: string,
  ): Promise<{ outcome: Outcome; sentMs: number; told: string }> {
    const { caller, stage } = this.#client;
    const { cluster } = stage;
    const [node, startMs] = [caller.anyNode(), cluster.nowMs];
    const body = { sentMs: Infinity };
    let outcome: Outcome = "fail";
    if (cluster.isStarted(node)) {
      const { keys } = cluster.clusterOf(node).clients;
      const { clock } = cluster.machines[node]!;
      const pieces = this.#piecesOf(utf8(value), (ms) => clock.sleep(ms), body);
      const write = (): Promise<unknown> =>
        keys.writeLarge(FILES, utf8(key), requestOf(keys.effectiveN(FILES)), pieces, CHUNK_BYTES);
      const written = clock
        .sleep(1)
        .then(write)
        .then(
          (): Outcome => "ok",
          (thrown: unknown) => outcomeOf(thrown, body.sentMs < Infinity),
        );
      const gaveUp = Promise.race([cluster.ended(node), cluster.sleep(UPLOAD_MS_MAX)]);
      outcome = await Promise.race([written, gaveUp.then((): Outcome => "info")]);
    }
    this.findings.outcomes[outcome]++;
    const told = `${startMs.toFixed(0)}-${cluster.nowMs.toFixed(0)} ${cluster.names[node]} upload`;
    return { outcome, sentMs: body.sentMs, told: `${told} ${outcome}` };
  }

  async *#piecesOf(
    bytes: Uint8Array,
    sleep: (forMs: number) => Promise<void>,
    body: { sentMs: number },
  ): AsyncGenerator<Uint8Array> {
    const { prng, stage } = this.#client;
    const pauseMsMax = prng.pick(PAUSES_MS_MAX);
    const breakAt = prng.chance(BREAK_CHANCE) ? prng.below(bytes.length) : Infinity;
    for (let at = 0; at < bytes.length;) {
      if (at > breakAt) throw new HutchError("bad-request", "Cannot read the body: it broke off");
      const end = at + prng.between(1, 2 * CHUNK_BYTES);
      if (pauseMsMax > 0 && !stage.isOver) await sleep(prng.between(0, pauseMsMax));
      yield bytes.subarray(at, end);
      at = end;
    }
    body.sentMs = stage.cluster.nowMs;
  }

  /** The uploads that have a ticket or a chunk on some node, although no stored version names them. */
  #unusedUploads(): ReadonlySet<string> {
    const { cluster } = this.#client.stage;
    const idAt = internalPrefixBytes(bucketPrefix(chunkBucketOf(FILES))) + 1;
    const [stored, named] = [new Set<string>(), new Set<string>()];
    for (const index of cluster.present)
      for (const [key, record] of recordsAt(cluster, index)) {
        const bucket = bucketNameOf(key);
        if (bucket !== FILES && bucket !== chunkBucketOf(FILES)) continue;
        for (const { payload } of decodeRecord(record).flatMap(({ values }) => values)) {
          if (payload.isTombstone) continue;
          if (bucket === FILES) named.add(hex(largeValueIn(payload)!.uploadId));
          else stored.add(hex(key.subarray(idAt, idAt + UPLOAD_ID_BYTES)));
        }
      }
    return stored.difference(named);
  }
}

function requestOf(n: number): WriteRequest {
  return {
    kind: "put",
    consistency: levelConsistency("QUORUM", n, true),
    timeoutMs: TIMEOUT_MS,
    session: "",
    value: EMPTY_BYTES,
    contentType: "text/plain",
    contentEncoding: "",
    meta: [],
    expiry: { kind: "default" },
    context: "",
    condition: { kind: "none" },
    idempotencyKey: "",
  };
}

/** The key is written only after the whole body. */
function outcomeOf(thrown: unknown, isBodySent: boolean): Outcome {
  if (!(thrown instanceof HutchError || thrown instanceof SimCrash)) throw thrown;
  return isBodySent ? "info" : "fail";
}
