/**
 * The history that the checkers read: the clients' requests and responses.
 *
 * An operation is *ok* (acknowledged), *fail* (certainly not applied: 4xx, 503, connection refused) or *info* (504,
 * node crash, no response: it may have been applied, or may be later). An operation that was retried under its
 * `Idempotency-Key` is one operation with several attempts.
 *
 * A causal context is opaque to clients, but checkers decode it. Its format is in `src/causality/context-token.ts`.
 */
import { ByteReader } from "../base/encoding/byte-reader.ts";
import { fromBase64url } from "../base/bytes.ts";
import { dotText, joinActor, readActor, readIncarnation, readNode } from "../causality/actor.ts";

/** The versions that a causal context covers. */
export interface Seen {
  /** Of each actor, the greatest counter that the vector covers. */
  readonly vector: ReadonlyMap<string, number>;
  /** Single dots, as text. */
  readonly dots: ReadonlySet<string>;
  /** The greatest timestamp among the values covered. */
  readonly hlc: number;
}

export const NOTHING_SEEN: Seen = { vector: new Map(), dots: new Set(), hlc: 0 };

/** One version that a read showed. */
export interface Version {
  readonly dot: string;
  /** `undefined` for a tombstone. */
  readonly value: string | undefined;
}

export type Outcome = "ok" | "fail" | "info";

export interface BucketKind {
  readonly name: string;
  readonly conflicts: "siblings" | "lww";
  readonly blindPut: "supersede" | "sibling";
  readonly strict: boolean;
  /** The replication factor; 3 if omitted. */
  readonly n?: number | undefined;
}

/** The default replication factor. */
const COPIES = 3;

export const copiesOf = ({ n = COPIES }: Pick<BucketKind, "n">): number => n;

/** A majority of a key's replicas. */
export function quorumOf(bucket: BucketKind): number {
  return (copiesOf(bucket) >> 1) + 1;
}

export interface Attempt {
  readonly node: string;
  readonly startMs: number;
  readonly endMs: number;
  readonly status: number;
  readonly code: string;
  /** The problem document. */
  readonly detail: string;
}

export interface Operation {
  readonly id: number;
  readonly client: string;
  readonly kind: "put" | "delete" | "get";
  readonly bucket: BucketKind;
  readonly key: string;
  /** Text of `X-Consistency`, "" for the bucket's default. */
  readonly level: string;
  /** The value of a put, unique in the run. */
  readonly value: string;
  readonly isConditional: boolean;
  /** 0 for a value that does not expire. */
  readonly ttlMs: number;
  /** The request's causal context; `undefined` for none. */
  readonly given: Seen | undefined;
  /** Which session it belongs to, "" for none. */
  readonly session: string;
  readonly startMs: number;
  endMs: number;
  outcome: Outcome;
  readonly attempts: Attempt[];
  // The following fields are set once there is a response.
  /** The response's causal context. */
  seen: Seen;
  /** The dot of a write. */
  dot: string;
  /** The versions that a read returned; empty for 404. */
  versions: readonly Version[];
  /** A 404 of a key that was deleted. */
  isTombstone: boolean;
  /** The nodes that responded, and how many of them were replicas rather than fallback nodes. */
  ok: number;
  primary: number;
  isRepairIncomplete: boolean;
  /** A node's process ended meanwhile. If that was the coordinator, the next one got the write at once. */
  overlapsExit?: boolean;
}

/** An attempt without a definite outcome may have stored a duplicate of the write under another dot. */
export function hasUnheard({ attempts }: Operation): boolean {
  return attempts.some(({ status }) => status === 504 || status === 0);
}

/** A write without a response takes effect within its own deadline and the replicas', long before this. */
const STRAY_MS_MAX = 20_000;

/** A node waits at least this long for a coordinator whose process runs: the shortest timeout of a client. */
export const SECOND_COORDINATOR_MS = 50;
/** The longest timeout of a client. */
const BUDGET_MS_MAX = 2000;

/**
 * The latest time at which this operation can get a dot that no response reports; `-Infinity` if the response is
 * complete.
 */
export function lastChanceMs(operation: Operation): number {
  const { outcome, attempts, startMs, endMs, overlapsExit = false } = operation;
  if (outcome === "info" || hasUnheard(operation)) return endMs + STRAY_MS_MAX;
  // A retry that could not find its first attempt, across a network partition, gets another dot.
  if (attempts.length > 1) return endMs + BUDGET_MS_MAX;
  // Long enough for the node to have given up on one coordinator and tried the next. The first may have assigned a dot
  // too, but not after the second had the write.
  return overlapsExit || endMs - startMs >= SECOND_COORDINATOR_MS ? endMs : -Infinity;
}

export interface Violation {
  readonly invariant: string;
  readonly message: string;
  readonly key: string;
}

export class History {
  readonly operations: Operation[] = [];

  begin(
    fields: Pick<Operation, "client" | "kind" | "bucket" | "key" | "startMs"> & Partial<Operation>,
  ): Operation {
    const operation: Operation = {
      id: this.operations.length,
      level: "",
      value: "",
      isConditional: false,
      ttlMs: 0,
      given: undefined,
      session: "",
      endMs: Infinity,
      outcome: "info",
      attempts: [],
      seen: NOTHING_SEEN,
      dot: "",
      versions: [],
      isTombstone: false,
      ok: 0,
      primary: 0,
      isRepairIncomplete: false,
      ...fields,
    };
    this.operations.push(operation);
    return operation;
  }

  /** The operations of each key, in the order of their starts. */
  byKey(): ReadonlyMap<string, readonly Operation[]> {
    const keys = Map.groupBy(this.operations, placeOf);
    for (const own of keys.values()) own.sort((a, b) => a.startMs - b.startMs);
    return keys;
  }

  /** The history of one key, in readable form. */
  describe(key: string): string {
    return (this.byKey().get(key) ?? []).map(describeOperation).join("\n");
  }
}

export function placeOf({ bucket, key }: Operation): string {
  return `${bucket.name}/${key}`;
}

export const isWrite = ({ kind }: Operation): boolean => kind !== "get";

export function covers({ vector, dots }: Seen, dot: string): boolean {
  if (dots.has(dot)) return true;
  const { actor, counter } = parseDot(dot);
  return (vector.get(actor) ?? 0) >= counter;
}

interface Dot {
  readonly actor: string;
  readonly counter: number;
}

/** The dot of "". Its counter is neither above nor below any other. */
const NO_DOT: Dot = { actor: "", counter: Number.NaN };

/** A one-entry cache, because one dot is checked against many contexts in turn. */
let lastText = "";
let lastDot = NO_DOT;

export function parseDot(text: string): Dot {
  if (text === lastText) return lastDot;
  const end = text.indexOf(".");
  lastText = text;
  lastDot = end < 0 ? NO_DOT : { actor: text.slice(0, end), counter: Number(text.slice(end + 1)) };
  return lastDot;
}

const SEAL_BYTES = 8;

/** Decodes a context token. "" covers nothing. */
export function readToken(token: string): Seen {
  if (token === "") return NOTHING_SEEN;
  const bytes = fromBase64url(token)!;
  const reader = new ByteReader(bytes, 0, bytes.length - SEAL_BYTES);
  reader.u8(); // version
  reader.u32(); // cluster
  reader.u32(); // key
  const hlc = reader.varint();
  const vector = new Map<string, number>();
  for (let groups = reader.varint(); groups > 0; groups--) {
    const node = readNode(reader);
    for (let entries = reader.varint(); entries > 0; entries--)
      vector.set(joinActor(node, readIncarnation(reader)), reader.varint());
  }
  const dots = new Set<string>();
  for (let count = reader.varint(); count > 0; count--)
    dots.add(dotText(readActor(reader), reader.varint()));
  reader.expectEnd();
  return { vector, dots, hlc };
}

/**
 * The dot of a write: the newest in its response's context that was not in its request's. That is a guess while clocks
 * differ, which `nameDots` of `dots.ts` corrects.
 */
export function ownDot(
  { vector, dots }: Seen,
  given: Seen = NOTHING_SEEN,
  mayBe: (dot: string) => boolean = () => true,
): string {
  let newest = { dot: "", counter: 0 };
  const offer = (dot: string, counter: number): void => {
    if (counter > newest.counter && !covers(given, dot) && mayBe(dot)) newest = { dot, counter };
  };
  for (const [actor, counter] of vector) offer(`${actor}.${counter}`, counter);
  for (const dot of dots) offer(dot, parseDot(dot).counter);
  return newest.dot;
}

function describeOperation(operation: Operation): string {
  const { id, client, kind, level, value, given, startMs, endMs, outcome, attempts } = operation;
  const tried = attempts.map(({ node, status, code }) => `${node}:${status}${code && `/${code}`}`);
  const ttl = operation.ttlMs > 0 ? ` ttl ${operation.ttlMs}` : "";
  const asked = `#${id} ${client} ${kind} ${value} ${level}${operation.isConditional ? " if-none-match" : ""}${ttl}`;
  const shown = operation.versions.map((own) => `${own.value ?? "deleted"}@${own.dot}`);
  return [
    `  ${startMs.toFixed(1)}-${endMs.toFixed(1)} ${asked} ${outcome} [${tried.join(" ")}]`,
    given === undefined ? "" : ` given ${describeSeen(given)}`,
    outcome === "ok"
      ? ` -> ${operation.dot} ${shown.join(" ")} seen ${describeSeen(operation.seen)} ${describeReplies(operation)}`
      : "",
  ].join("");
}

function describeReplies({ ok, primary, isRepairIncomplete }: Operation): string {
  return `${primary} of ${ok} are replicas${isRepairIncomplete ? ", repair incomplete" : ""}`;
}

function describeSeen({ vector, dots }: Seen): string {
  const entries = [...vector].map(([actor, counter]) => `${actor}.${counter}`);
  return `{${entries.join(" ")}${dots.size > 0 ? ` + ${[...dots].join(" ")}` : ""}}`;
}
