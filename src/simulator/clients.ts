/**
 * Clients of a simulated or real cluster. Each runs the steps of its plan, one at a time, through any node, and records
 * the responses.
 *
 * They mix the features of the API: puts with and without a context, deletes, reads; levels and dictionaries; sessions;
 * `If-None-Match`; retries under an `Idempotency-Key` on another node. Every value names its client and its number, so
 * a value identifies its writer.
 */
import { messageOf } from "../base/errors.ts";
import type { Waited } from "../checkers/calm.ts";
import {
  type Attempt,
  type BucketKind,
  type History,
  type Operation,
  type Outcome,
  type Version,
  isWrite,
  ownDot,
  readToken,
} from "../checkers/history.ts";
import type { PlannedBucket, PlannedClient, Step } from "./plan.ts";

export interface Answer {
  readonly status: number;
  readonly headers: Headers;
  readonly text: string;
}

/** The result of a request: a response, a refused connection, or no response because the node crashed. */
export type Heard = Answer | "refused" | "lost";

/** A cluster as clients see it. */
export interface ClientWorld {
  readonly nowMs: number;
  /** By index. */
  readonly names: readonly string[];
  /** The indexes of the cluster's nodes. */
  readonly present: readonly number[];
  sleep(forMs: number): Promise<void>;
  /** One request to one node. Never rejects. */
  send(index: number, path: string, init: RequestInit): Promise<Heard>;
}

/** Properties that make a bucket of this kind. */
export function propertiesOf({
  conflicts,
  blindPut,
  strict,
  n,
  properties,
}: PlannedBucket): string {
  return JSON.stringify({
    ...properties,
    ...(n !== undefined && { n }),
    conflicts,
    blindPut,
    strict,
  });
}

const SIBLINGS_TYPE = "application/vnd.hutch.siblings+json";
/** From this number of siblings on, a client resolves them instead of adding more. */
const SIBLINGS_MANY = 6;
const GIVE_UP_MS = 2000;
/** The maximum length of an `Idempotency-Key`. */
const KEY_CHARACTERS_MAX = 60;

/** Returns `"lost"` if the node has not responded long after the timeout. */
export function ask(
  world: ClientWorld,
  node: number,
  path: string,
  init: RequestInit,
  timeoutMs: number,
  /** Called when the node has ended the request, even after the client has given up. */
  onEnd?: () => void,
): Promise<Heard> {
  const headers = { ...(init.headers as HeadersByName), "X-Timeout": `${timeoutMs}ms` };
  const sent = world.send(node, path, { ...init, headers });
  if (onEnd !== undefined) void sent.then(onEnd);
  const lost = world.sleep(timeoutMs + GIVE_UP_MS).then((): Heard => "lost");
  return Promise.race([sent, lost]);
}

type HeadersByName = Readonly<Record<string, string>>;

export interface ClientRunOptions {
  readonly world: ClientWorld;
  readonly history: History;
  readonly plan: PlannedClient;
  readonly buckets: readonly BucketKind[];
  /** When the client stops, even if steps remain. */
  readonly untilMs: number;
  /** Ends the client before `untilMs`. */
  readonly isOver?: () => boolean;
  readonly waits: Waited[];
  /** The nodes that requests go to. If omitted or empty, all nodes of the cluster. */
  targets?(): readonly number[];
  /** Was `node` paused or down since `sinceMs`? */
  wasDisturbed(node: number, sinceMs: number): boolean;
}

/** A client's last knowledge of a key. */
interface Memory {
  token: string;
  siblings: number;
}

interface Attempting {
  readonly node: number;
  readonly timeoutMs: number;
}

export class ClientRun {
  private readonly options: ClientRunOptions;
  private readonly memories = new Map<string, Memory>();
  private sessionToken = "";
  private sessionCount = 0;
  private writes = 0;

  constructor(options: ClientRunOptions) {
    this.options = options;
  }

  async run(): Promise<void> {
    const { world, untilMs, isOver, plan } = this.options;
    if (plan.usesSessions) this.newSession();
    for (const step of plan.steps) {
      await world.sleep(step.afterMs);
      if (world.nowMs >= untilMs || isOver?.() === true) return;
      if (plan.usesSessions && step.startsSession) this.newSession();
      await this.take(step);
    }
  }

  private newSession(): void {
    this.sessionToken = "new";
    this.sessionCount++;
  }

  private async take(step: Step): Promise<void> {
    const bucket = this.options.buckets[step.bucket % this.options.buckets.length]!;
    const memory = this.memoryOf(bucket, step.key);
    if (step.kind === "get") await this.read(step, bucket, memory);
    else await this.write(step, bucket, memory);
  }

  private memoryOf({ name }: BucketKind, key: string): Memory {
    const place = `${name}/${key}`;
    const memory = this.memories.get(place) ?? { token: "", siblings: 0 };
    this.memories.set(place, memory);
    return memory;
  }

  private async read(step: Step, bucket: BucketKind, memory: Memory): Promise<void> {
    const { level } = step;
    const operation = this.begin(step, bucket, {});
    await this.attempt(operation, step, {
      headers: { Accept: SIBLINGS_TYPE, ...headersOf(level) },
    });
    this.end(operation);
    if (operation.outcome !== "ok") return;
    memory.siblings = operation.versions.length;
  }

  private async write(step: Step, bucket: BucketKind, memory: Memory): Promise<void> {
    const { kind, ttlMs, retries } = step;
    const isInformed = memory.token !== "" && (memory.siblings >= SIBLINGS_MANY || step.isInformed);
    const isConditional = step.isConditional && !isInformed;
    const value = kind === "put" ? this.newValue(step.bytes) : "";
    const operation = this.begin(step, bucket, {
      value,
      isConditional,
      ttlMs,
      given: isInformed ? readToken(memory.token) : undefined,
    });
    const headers = {
      ...headersOf(step.level),
      ...(isInformed && { "X-Causal-Context": memory.token }),
      ...(isConditional && { "If-None-Match": "*" }),
      ...(retries.length > 0 && { "Idempotency-Key": value.slice(0, KEY_CHARACTERS_MAX) }),
      ...(ttlMs > 0 && { "X-TTL": `${ttlMs / 1000}s` }),
    };
    const method = kind === "put" ? "PUT" : "DELETE";
    const init = { method, headers, ...(value && { body: value }) };
    const first = { ...init, headers: { ...headers, "X-Attempt": "first" } };
    await this.attempt(operation, step, first);
    for (const [i, retry] of retries.entries()) {
      const isWanted = operation.outcome === "ok" && i === 0 && step.isRepeated;
      if (operation.outcome !== "info" && !isWanted) break;
      await this.options.world.sleep(retry.afterMs);
      // An acknowledged request is repeated as a proxy would repeat it, with all its headers.
      await this.attempt(operation, retry, isWanted ? first : init);
    }
    this.end(operation);
  }

  private newValue(bytes: number): string {
    const name = `${this.options.plan.name}.${++this.writes}`;
    return name.padEnd(name.length + bytes, "-");
  }

  private begin(step: Step, bucket: BucketKind, fields: Partial<Operation>): Operation {
    const { world, history, plan } = this.options;
    const { kind, key, level } = step;
    const session = this.sessionToken === "" ? "" : `${plan.name}/${this.sessionCount}`;
    const client = plan.name;
    const startMs = world.nowMs;
    return history.begin({ client, kind, bucket, key, level, session, startMs, ...fields });
  }

  private end(operation: Operation): void {
    operation.endMs = this.options.world.nowMs;
  }

  private async attempt(
    operation: Operation,
    { node: draw, timeoutMs }: Attempting,
    init: RequestInit,
  ): Promise<void> {
    const { world, waits } = this.options;
    const node = this.choose(draw);
    const headers = {
      ...(init.headers as HeadersByName),
      ...(operation.session !== "" && { "X-Session": this.sessionToken }),
    };
    const startMs = world.nowMs;
    const path = `/v1/kv/${operation.bucket.name}/${operation.key}`;
    const heard = await ask(world, node, path, { ...init, headers }, timeoutMs);
    const attempt = attemptOf(world.names[node]!, startMs, world.nowMs, heard);
    operation.attempts.push(attempt);
    waits.push({
      operation: `#${operation.id} ${operation.client} ${operation.kind}`,
      node: attempt.node,
      startMs,
      forMs: attempt.endMs - startMs,
      timeoutMs,
      isExcused: heard === "lost" || this.options.wasDisturbed(node, startMs),
    });
    this.note(operation, attempt, heard);
  }

  private choose(draw: number): number {
    const wanted = this.options.targets?.() ?? [];
    const targets = wanted.length > 0 ? wanted : this.options.world.present;
    return targets[draw % targets.length]!;
  }

  /** The first successful response is kept, because later ones are replays of it. */
  private note(operation: Operation, attempt: Attempt, heard: Heard): void {
    const outcome = outcomeOf(operation, attempt);
    const before = operation.attempts.length > 1 ? operation.outcome : "fail";
    if (before === "ok") return;
    operation.outcome = before === "info" && outcome === "fail" ? "info" : outcome;
    if (outcome !== "ok" || typeof heard === "string") return;
    noteAnswer(operation, heard);
    const place = this.memoryOf(operation.bucket, operation.key);
    place.token = heard.headers.get("X-Causal-Context") ?? "";
    const session = heard.headers.get("X-Session");
    if (session !== null && operation.session !== "") this.sessionToken = session;
  }
}

function headersOf(level: string): HeadersByName {
  return level === "" ? {} : { "X-Consistency": level };
}

function attemptOf(node: string, startMs: number, endMs: number, heard: Heard): Attempt {
  if (typeof heard === "string")
    return { node, startMs, endMs, status: 0, code: heard, detail: "" };
  const code = codeOf(heard);
  const detail = code === "" ? "" : heard.text;
  return { node, startMs, endMs, status: heard.status, code, detail };
}

function codeOf({ status, text, headers }: Answer): string {
  if (status < 400 || headers.get("Content-Type")?.includes("problem") !== true) return "";
  return (JSON.parse(text) as { code: string }).code;
}

/** The refusals that these clients may get. Any other fails the run. */
const REFUSALS: readonly number[] = [409, 412, 503, 507];
/** Checked later by `checkDamage`: the other replicas must respond for a corrupt one. */
const DAMAGED = "data-corrupt";

function outcomeOf(operation: Operation, { status, code, node, detail }: Attempt): Outcome {
  if (status === 0) return code === "refused" ? "fail" : "info";
  if (status === 200 || status === 204) return "ok";
  if (status === 404 && operation.kind === "get") return "ok";
  if (status === 504) return "info";
  if (REFUSALS.includes(status) || code === DAMAGED) return "fail";
  throw new Error(`#${operation.id} got ${status} ${code} from ${node}: ${detail}`);
}

function noteAnswer(operation: Operation, answer: Answer): void {
  const { headers } = answer;
  operation.seen = readToken(headers.get("X-Causal-Context") ?? "");
  const counts = headers.get(isWrite(operation) ? "X-Acks" : "X-Replies") ?? "";
  operation.ok = countIn(counts, "ok");
  operation.primary = countIn(counts, "primary");
  operation.isRepairIncomplete = headers.get("X-Read-Repair") === "incomplete";
  if (isWrite(operation)) operation.dot = ownDot(operation.seen, operation.given);
  else readVersions(operation, answer);
}

function readVersions(operation: Operation, { status, text, headers }: Answer): void {
  operation.isTombstone = headers.get("X-Tombstone") === "true";
  if (status === 404) return;
  try {
    const { siblings } = JSON.parse(text) as { siblings: readonly Version[] };
    operation.versions = siblings.map(({ dot, value }) => ({ dot, value }));
  } catch (thrown) {
    throw new Error(`#${operation.id} got no envelope: ${messageOf(thrown)}`, { cause: thrown });
  }
}

function countIn(counts: string, name: string): number {
  return Number(new RegExp(`\\b${name}=(\\d+)`).exec(counts)?.[1] ?? 0);
}

/** Breakers close and probes pass within this time of the last fault. */
export const FINAL_TRIES = 20;
export const FINAL_RETRY_MS = 500;

/** A read at ALL without session or context. It is retried while nodes still consider others down. */
export async function finalRead(
  world: ClientWorld,
  history: History,
  bucket: BucketKind,
  key: string,
): Promise<Operation> {
  const level = "ALL";
  const startMs = world.nowMs;
  const operation = history.begin({ client: "judge", kind: "get", bucket, key, level, startMs });
  const init = { headers: { Accept: SIBLINGS_TYPE, ...headersOf(level) } };
  for (let tries = 0; tries < FINAL_TRIES && operation.outcome !== "ok"; tries++) {
    if (tries > 0) await world.sleep(FINAL_RETRY_MS);
    const sentMs = world.nowMs;
    const node = world.present[0]!;
    const heard = await world.send(node, `/v1/kv/${bucket.name}/${key}`, init);
    const attempt = attemptOf(world.names[node]!, sentMs, world.nowMs, heard);
    operation.attempts.push(attempt);
    operation.outcome = outcomeOf(operation, attempt);
    operation.endMs = world.nowMs;
    if (operation.outcome === "ok" && typeof heard !== "string") noteAnswer(operation, heard);
  }
  return operation;
}
