/**
 * A watcher that keeps a copy of the shared bucket. It stalls and leaves when it likes, and resumes at any node with
 * its last id. After `too-old` it starts over.
 *
 * Invariants: no expiry event is early, and at rest the copy equals a listing. A change that was not delivered, or an
 * older state after a newer one, stays wrong, because each key changes only twice.
 */
import type { Prng } from "../../base/prng.ts";
import { type LedgerClient, listAll } from "./ledger-client.ts";
import { SHARED } from "./workload-run.ts";

const LINES = { headers: { Accept: "application/x-ndjson" } };
const FROM_THE_START = "0";
/** An expiry event comes within `drift-max` plus five seconds. */
const DELIVERY_MS_MAX = 40_000;
const COMPARE_EVERY_MS = 1000;

interface Line {
  readonly id?: string;
  readonly key?: string;
  readonly etag?: string;
  readonly deleted?: true;
  readonly expired?: true;
}

export class Mirror {
  readonly #client: LedgerClient;
  readonly #prng: Prng;
  readonly #prefix: string;
  readonly #etags = new Map<string, string>();
  readonly #story: string[] = [];
  readonly #stopped = Promise.withResolvers<"lost">();
  #isStopped = false;
  #marker = FROM_THE_START;
  #following: Promise<void> = Promise.resolve();

  constructor(client: LedgerClient, name: string, prefix: string) {
    this.#client = client;
    this.#prng = client.prng.fork(name);
    this.#prefix = prefix;
  }

  start(): void {
    this.#following = this.#follow();
    this.#following.catch(() => undefined); // the check throws it
  }

  /** Waits until the copy equals the bucket, and ends the watch. */
  check(): void {
    const { stage, findings } = this.#client;
    const { cluster, changes, ledger } = stage;
    const endMs = cluster.nowMs + DELIVERY_MS_MAX;
    const isExcused = (key: string): boolean =>
      ledger.get(`${SHARED.name}/${key}`)?.isExcused(changes.losses, true) === true;
    for (; ; cluster.world.run(COMPARE_EVERY_MS)) {
      const listed = listAll(this.#client.caller, SHARED.name, this.#prefix);
      const keys = new Set([...listed.keys(), ...this.#etags.keys()]);
      const wrong = [...keys].find(
        (key) => this.#etags.get(key) !== listed.get(key) && !isExcused(key),
      );
      if (wrong !== undefined && cluster.nowMs < endMs) continue;
      findings.judgedCount += keys.size;
      if (wrong !== undefined) this.#blame(wrong, `is listed as ${listed.get(wrong) ?? "absent"}`);
      break;
    }
    this.#isStopped = true;
    this.#stopped.resolve("lost");
    cluster.world.runUntil(this.#following);
  }

  async #follow(): Promise<void> {
    const { caller } = this.#client;
    while (!this.#isStopped) {
      await caller.sleep(this.#prng.between(20, this.#prng.pick([200, 200, 3000])));
      if (!this.#isStopped) await this.#watchAt(caller.anyNode());
    }
  }

  async #watchAt(node: number): Promise<void> {
    const { cluster } = this.#client.stage;
    if (this.#marker === FROM_THE_START) this.#etags.clear();
    const query = `prefix=${this.#prefix}&since=${encodeURIComponent(this.#marker)}`;
    const request = new Request(`http://localhost/v1/watch/${SHARED.name}?${query}`, LINES);
    const ended = Promise.race([cluster.ended(node), this.#stopped.promise]);
    const response = await cluster.ask(node, request, (own) => Promise.resolve(own));
    const status = typeof response === "string" ? response : response.status;
    this.#tell(`watch at ${cluster.names[node]} since ${this.#marker}: ${status}`);
    if (typeof response === "string") return;
    if (status === 410) this.#marker = FROM_THE_START;
    else if (status === 200) await this.#read(response, ended);
    else if (status !== 503 && status !== 504)
      this.#client.findings.blame("no surprises", "", `a watch got ${await response.text()}`);
  }

  async #read(response: Response, ended: Promise<"lost">): Promise<void> {
    const reader = response.body!.getReader();
    const { stage, caller } = this.#client;
    const decoder = new TextDecoder();
    let leaveChance = this.#prng.pick([0.02, 0.2]);
    reading: for (let rest = ""; ;) {
      const piece = await Promise.race([reader.read(), ended]).catch(() => "lost" as const);
      if (piece === "lost" || piece.done) break;
      const lines = (rest + decoder.decode(piece.value, { stream: true })).split("\n");
      rest = lines.pop()!;
      for (const text of lines.filter((line) => line.trim() !== "")) {
        const line = JSON.parse(text) as Line; // by the OpenAPI document
        this.#take(line);
        // Right behind an id, which must not cover more than was delivered.
        if (line.id !== undefined && !stage.isOver && this.#prng.chance(leaveChance)) break reading;
      }
      if (stage.isOver || !this.#prng.chance(0.05)) continue;
      await caller.sleep(this.#prng.between(500, 5000));
      // The node now has a backlog, which its next ids must not cover.
      leaveChance = 0.6;
    }
    // The stream of a dead process has nothing left to release.
    void reader.cancel().catch(() => undefined);
  }

  #take({ id, key, etag, deleted, expired }: Line): void {
    this.#marker = id ?? this.#marker;
    if (key === undefined) return;
    this.#tell(`${key} is ${expired ? "expired" : deleted ? "deleted" : etag}`);
    if (deleted === true) this.#etags.delete(key);
    else this.#etags.set(key, etag!);
    if (expired !== true) return;
    const { stage, findings } = this.#client;
    const entry = stage.ledger.get(`${SHARED.name}/${key}`)!;
    if (entry.isExcused(stage.changes.losses, false)) return;
    findings.judgedCount++;
    if (stage.cluster.nowMs < entry.mayEndMs) this.#blame(key, "has not expired yet");
  }

  #tell(what: string): void {
    this.#story.push(`${this.#client.caller.nowMs.toFixed(0)} ${what}`);
  }

  #blame(key: string, truth: string): void {
    const { findings, stage } = this.#client;
    const place = `${SHARED.name}/${key}`;
    const own = this.#story.filter((line) => line.includes(` ${key} `) || line.includes(" since "));
    const head = `a watcher has it as ${this.#etags.get(key) ?? "absent"}, but it ${truth}`;
    const lines = [head, ...(stage.ledger.get(place)?.story ?? []), ...own];
    findings.blame("mirror", place, lines.join("\n  "));
  }
}
