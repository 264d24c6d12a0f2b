/**
 * Clients that share a few keys of a strong bucket: each key must have one order in which every call got what it was
 * told. Some repeat a write whose answer they did not hear, which counts as one call from the first attempt to the
 * last. Values end by themselves, some of them.
 *
 * The world is simulated or real (`ClientWorld`).
 */
import { Prng } from "../../base/prng.ts";
import type { Violation } from "../../checkers/history.ts";
import { checkRegister } from "../../checkers/linearizable.ts";
import type { RegisterCall } from "../../checkers/register.ts";
import type { ClientWorld, Heard } from "../clients.ts";

export const STRONG_BUCKET = "strong";
const KEYS = ["a", "b", "c", "d"];
/** Then the next key takes its place: many short histories are judged sooner than a long one. */
const CALLS_MAX = 30;
/** Of a key in a crowded partition, where the first call of a term is what matters. */
const CROWDED_CALLS_MAX = 6;
/** A client gives up that much after its node should have. */
const GIVE_UP_MS = 2000;
const COMMAND_MS = 2000;
const LAST_ATTEMPTS = 5;
const NUMBERS = "numbers";
const NUMBERS_SHARE = 0.1;
/** Some numbers are a field beside this one, so that an answer is longer than a number. */
const BESIDE = "what else is said of these numbers, in more bytes than any of them has";
const REPEATABLE_SHARE = 0.25;
const ATTEMPTS_MAX = 3;
const ENDS_SHARE = 0.2;
const KNOWN: ReadonlySet<number> = new Set([200, 204, 404, 412]);
/** 0 where no answer came. */
const LOST: ReadonlySet<number> = new Set([0, 504]);

interface Step {
  readonly key: string;
  readonly kind: string;
  readonly timeoutMs: number;
}

interface Sent {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
}

export class StrongClients {
  readonly figures = { calls: 0, done: 0, refused: 0, unknown: 0, failed: 0 };
  /** By key. */
  readonly calls = new Map<string, RegisterCall[]>();
  readonly #world: ClientWorld;
  readonly #prng: Prng;
  readonly #leaving: ReadonlySet<number>;
  readonly #places: readonly string[];
  readonly #pauseMsMax: number;
  readonly #hasFields: boolean;
  /** The share of the calls that are Redis commands. */
  commandShare = 0;
  /** The share of the creations that send the context of a read that has found the key absent. */
  contextShare = 0;
  clientCount = 5;
  /** Of each client. */
  callsMax = Infinity;
  /** What somebody was told to be the value under an ETag. */
  readonly #values = new Map<string, string | undefined>();
  /** By key. */
  readonly #absentContexts = new Map<string, string>();
  readonly #numbers: { readonly value: number; readonly endMs: number }[] = [];
  #asked = 0;
  /** The number of the present key of each place. */
  readonly #keyNumbers = new Map<string, number>();
  /** Set if all keys share a partition. */
  #partitionOf: ((key: string) => number) | undefined = undefined;

  /** @param leaving nodes that nobody should ask any more */
  constructor(world: ClientWorld, seed: string, leaving: ReadonlySet<number> = new Set()) {
    this.#world = world;
    this.#prng = new Prng(`strong/clients/${seed}`);
    this.#leaving = leaving;
    this.#places = KEYS.slice(0, this.#prng.pick([1, 2, 4]));
    this.#pauseMsMax = this.#prng.pick([60, 120, 250]);
    this.#hasFields = new Prng(`strong/field/${seed}`).chance(0.5);
  }

  /** "", or why there is no bucket. */
  async prepare(): Promise<string> {
    const sent = { method: "PUT", body: `{"strong":true}` };
    const made = await this.#world.send(0, `/v1/buckets/${STRONG_BUCKET}`, sent);
    return statusOf(made) === 200 ? "" : `the bucket was not made: ${textOf(made)}`;
  }

  async run(untilMs: number): Promise<void> {
    const clients = Array.from({ length: this.clientCount }, (_, index) =>
      this.#client(this.#prng.fork(`${index}`), `c${index}`, untilMs),
    );
    await Promise.all(clients);
  }

  /** All is well again: each key is read and written once more. What is wrong, "" for nothing. */
  async end(): Promise<string> {
    const prng = this.#prng.fork("last");
    for (const key of this.calls.keys())
      for (const [index, kind] of ["read", "write", "read"].entries()) {
        const step = { key, kind, timeoutMs: 2000 };
        let told: Heard = "lost";
        // A link that a fault has cut is given up some seconds later.
        for (let attempt = 0; attempt < LAST_ATTEMPTS && !KNOWN.has(statusOf(told)); attempt++)
          told = await this.#call(prng, step, `last.${index}.${attempt}`);
        if (!KNOWN.has(statusOf(told)))
          return `${kind} of ${key} when all is well: ${textOf(told)}`;
      }
    return "";
  }

  /** What is wrong, "" for nothing. */
  judge(): string {
    return this.violations()
      .map(({ key, message }) => `${key}: ${message}`)
      .join("\n");
  }

  /** @param untilMs a call that ends later counts as one of unknown outcome, and may read any earlier value */
  violations(untilMs = Infinity): Violation[] {
    const registers = [...this.calls].flatMap(([key, calls]) => {
      const judged = calls
        .filter(({ startMs }) => startMs < untilMs)
        .map((call): RegisterCall => (call.endMs < untilMs ? call : unanswered(call)));
      const place = `${STRONG_BUCKET}/${key}`;
      return [...checkRegister(judged, place), ...unwrittenReads(calls, untilMs, place)];
    });
    const message = this.#judgeNumbers(untilMs);
    const key = `${STRONG_BUCKET}/${NUMBERS}`;
    return message === ""
      ? registers
      : [...registers, { invariant: "unique counts", message, key }];
  }

  /** Puts all keys into one partition, so that most of them are new to a leader that is up to date. */
  crowd(partitionOf: (key: string) => number): void {
    this.#partitionOf = partitionOf;
  }

  #keyNow(place: string): string {
    const partitionOf = this.#partitionOf;
    const callsMax = partitionOf === undefined ? CALLS_MAX : CROWDED_CALLS_MAX;
    for (let number = this.#keyNumbers.get(place) ?? 0; ; number++) {
      this.#keyNumbers.set(place, number);
      const key = `${place}${number}`;
      if (partitionOf?.(key) !== partitionOf?.(NUMBERS)) continue;
      if ((this.calls.get(key)?.length ?? 0) < callsMax) return key;
    }
  }

  async #client(prng: Prng, name: string, untilMs: number): Promise<void> {
    for (let number = 0; number < this.callsMax; number++) {
      await this.#world.sleep(prng.between(1, this.#pauseMsMax));
      if (this.#world.nowMs >= untilMs) return;
      if (this.commandShare > 0 && prng.chance(this.commandShare)) {
        await this.#command(prng, `${name}.${number}`);
        continue;
      }
      if (prng.chance(NUMBERS_SHARE)) {
        await this.#next(prng, `${name}.${number}`);
        continue;
      }
      const kind = prng.pick(["read", "read", "read", "write", "swap", "swap", "create", "delete"]);
      const timeoutMs = prng.pick([2000, 1000, 300]);
      const key = this.#keyNow(prng.pick(this.#places));
      const hasContext = kind === "create" && this.#absentContexts.has(key);
      if (hasContext && this.contextShare > 0 && prng.chance(this.contextShare))
        await this.#createByContext(prng, key, `${name}.${number}`);
      else await this.#call(prng, { key, kind, timeoutMs }, `${name}.${number}`);
    }
  }

  /** One call, in as many attempts as it takes where it can be repeated. */
  async #call(prng: Prng, { key, kind, timeoutMs }: Step, arg: string): Promise<Heard> {
    const etag = kind === "swap" ? this.#etagOf(prng, key) : undefined;
    const headers: Record<string, string> = { "X-Timeout": `${timeoutMs}ms` };
    if (etag !== undefined) headers["If-Match"] = etag;
    else if (kind === "create" || kind === "swap") headers["If-None-Match"] = "*";
    const method = kind === "read" ? "GET" : kind === "delete" ? "DELETE" : "PUT";
    const ends = method === "PUT" && prng.chance(ENDS_SHARE);
    if (ends) headers["X-TTL"] = `${prng.pick([1000, 2000, 4000])}ms`;
    if (method !== "GET" && prng.chance(REPEATABLE_SHARE)) headers["Idempotency-Key"] = arg;
    const sent = { method, headers, ...(method === "PUT" && { body: arg }) };
    const startMs = this.#world.nowMs;
    const { heard, wasLost } = await this.#send(prng, pathOf(key), sent, timeoutMs);
    const status = statusOf(heard);
    // A repetition may be refused because of what its first attempt has done.
    const isKnown = KNOWN.has(status) && !(wasLost && status === 412);
    const isOpen = wasLost || isLost(heard);
    const outcome = isKnown ? "ok" : isOpen ? "info" : "fail";
    this.#count(outcome, status);
    const call = { id: this.figures.calls, startMs, endMs: this.#world.nowMs, outcome } as const;
    const calls = this.calls.get(key) ?? [];
    this.calls.set(key, calls);
    const expected = etag === undefined ? undefined : this.#values.get(`${key} ${etag}`);
    if (method === "GET") {
      const result = status === 200 ? textOf(heard) : undefined;
      calls.push({ ...call, kind: "read", result });
      this.#learn(key, heard, result);
    } else if (method === "DELETE") calls.push({ ...call, kind: "delete" });
    else if ("If-Match" in headers || "If-None-Match" in headers)
      calls.push({ ...call, kind: "swap", expected, arg, hasSwapped: status !== 412 });
    else calls.push({ ...call, kind: "write", arg });
    if (ends && outcome !== "fail" && status !== 412) {
      const end = { kind: "swap", expected: arg, arg: undefined, hasSwapped: true } as const;
      calls.push({ ...call, id: ++this.figures.calls, outcome: "info", ...end });
    }
    if (status === 204 && method === "PUT") this.#learn(key, heard, arg);
    return heard;
  }

  /** A refusal proves nothing, because the key may have been written and deleted since the read. */
  async #createByContext(prng: Prng, key: string, arg: string): Promise<void> {
    const headers = { "X-Causal-Context": this.#absentContexts.get(key)! };
    const startMs = this.#world.nowMs;
    const sent = { method: "PUT", headers, body: arg };
    const { heard } = await this.#send(prng, pathOf(key), sent, COMMAND_MS);
    const outcome = statusOf(heard) === 204 ? "ok" : isLost(heard) ? "info" : "fail";
    this.#count(outcome, statusOf(heard));
    const call = { id: this.figures.calls, startMs, endMs: this.#world.nowMs, outcome } as const;
    this.calls
      .get(key)!
      .push({ ...call, kind: "swap", expected: undefined, arg, hasSwapped: true });
  }

  /** A Redis command on the same keys, in one attempt. */
  async #command(prng: Prng, arg: string): Promise<void> {
    const key = this.#keyNow(prng.pick(this.#places));
    const words = prng.pick([
      ["GET", key],
      ["SET", key, arg],
      ["SET", key, arg, "NX"],
      this.#hasFields ? ["GET", key] : ["INCR", NUMBERS],
    ]);
    if (words[0] === "INCR") this.#asked++;
    const startMs = this.#world.nowMs;
    const sent = { method: "POST", headers: {}, body: JSON.stringify(words) };
    const { heard } = await this.#send(prng, `/redis/${STRONG_BUCKET}`, sent, COMMAND_MS);
    const outcome = statusOf(heard) === 200 ? "ok" : isLost(heard) ? "info" : "fail";
    const result = outcome === "ok" ? (JSON.parse(textOf(heard)).result ?? undefined) : undefined;
    this.#count(outcome, statusOf(heard));
    if (words[0] === "INCR") {
      if (outcome === "ok") this.#numbers.push({ value: result, endMs: this.#world.nowMs });
      return;
    }
    const call = { id: this.figures.calls, startMs, endMs: this.#world.nowMs, outcome } as const;
    const calls = this.calls.get(key) ?? [];
    this.calls.set(key, calls);
    const hasSwapped = outcome !== "ok" || result === "OK";
    if (words[0] === "GET") calls.push({ ...call, kind: "read", result });
    else if (words.length === 3) calls.push({ ...call, kind: "write", arg });
    else calls.push({ ...call, kind: "swap", expected: undefined, arg, hasSwapped });
  }

  /** One of the last that somebody was told. */
  #etagOf(prng: Prng, key: string): string | undefined {
    const etags = [...this.#values.keys()].filter((etag) => etag.startsWith(`${key} `));
    return etags.at(-1 - prng.below(Math.min(3, etags.length) || 1))?.slice(key.length + 1);
  }

  #count(outcome: "ok" | "info" | "fail", status: number): void {
    const { figures } = this;
    figures.calls++;
    if (outcome === "ok") figures[status === 412 ? "refused" : "done"]++;
    else figures[outcome === "info" ? "unknown" : "failed"]++;
  }

  async #send(
    prng: Prng,
    path: string,
    sent: Sent,
    timeoutMs: number,
  ): Promise<{ heard: Heard; wasLost: boolean }> {
    const world = this.#world;
    const attemptsMax = "Idempotency-Key" in sent.headers ? ATTEMPTS_MAX : 1;
    for (let attempt = 1, wasLost = false; ; attempt++) {
      const asked = world.present.filter((index) => !this.#leaving.has(index));
      const node = prng.pick(asked.length > 0 ? asked : world.present);
      const lost = world.sleep(timeoutMs + GIVE_UP_MS).then((): Heard => "lost");
      const heard = await Promise.race([world.send(node, path, sent), lost]);
      if (!isLost(heard) || attempt === attemptsMax) return { heard, wasLost };
      wasLost = true;
    }
  }

  /** A number that nobody else gets. */
  async #next(prng: Prng, name: string): Promise<void> {
    const headers = { "X-Timeout": "1000ms", "Idempotency-Key": name };
    const fields = `{"increment":{"next":1},"set":{"beside":"${BESIDE}"}}`;
    const body = this.#hasFields ? fields : `{"increment":1}`;
    const sent = { method: "PATCH", headers, body };
    this.#asked++;
    const { heard } = await this.#send(prng, pathOf(NUMBERS), sent, 1000);
    if (statusOf(heard) !== 200) return;
    const value = JSON.parse(textOf(heard));
    this.#numbers.push({ value: this.#hasFields ? value.next : value, endMs: this.#world.nowMs });
  }

  #judgeNumbers(untilMs: number): string {
    const judged = this.#numbers.filter(({ endMs }) => endMs < untilMs);
    const told = judged.map(({ value }) => value).sort((a, b) => a - b);
    const twice = told.find((number, index) => number === told[index + 1]);
    if (twice !== undefined) return `two increments have got ${twice}`;
    const last = told.at(-1) ?? 0;
    return last <= this.#asked ? "" : `the count is ${last} after ${this.#asked} increments`;
  }

  #learn(key: string, heard: Heard, value: string | undefined): void {
    if (typeof heard === "string") return;
    const context = heard.headers.get("X-Causal-Context");
    if (value !== undefined) this.#values.set(`${key} ${heard.headers.get("etag")}`, value);
    else if (heard.status === 404 && context !== null) this.#absentContexts.set(key, context);
  }
}

/** The reads from that time on whose value no write before their end can have stored. */
function unwrittenReads(calls: readonly RegisterCall[], fromMs: number, key: string): Violation[] {
  return calls.flatMap((read) => {
    if (read.kind !== "read" || read.result === undefined || read.endMs < fromMs) return [];
    if (calls.some((call) => call.startMs <= read.endMs && mayStore(call) === read.result))
      return [];
    const message = `#${read.id} has read "${read.result}", which no write has stored`;
    return [{ invariant: "linearizable", message, key }];
  });
}

/** The value that a call may have stored. */
function mayStore(call: RegisterCall): string | undefined {
  if (call.outcome === "fail") return undefined;
  if (call.kind === "swap")
    return call.hasSwapped || call.outcome === "info" ? call.arg : undefined;
  return call.kind === "write" ? call.arg : undefined;
}

function unanswered(call: RegisterCall): RegisterCall {
  return { ...call, outcome: "info", ...(call.kind === "swap" && { hasSwapped: true }) };
}

const pathOf = (key: string): string => `/v1/kv/${STRONG_BUCKET}/${key}`;
/** Nobody knows what came of it. */
const isLost = (heard: Heard): boolean => heard !== "refused" && LOST.has(statusOf(heard));
const statusOf = (heard: Heard): number => (typeof heard === "string" ? 0 : heard.status);
const textOf = (heard: Heard): string => (typeof heard === "string" ? heard : heard.text);
