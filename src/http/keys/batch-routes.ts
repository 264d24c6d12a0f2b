/**
 * `POST /v1/batch`: many operations in one request. Not atomic; operations on one key run in the
 * order given, others concurrently.
 *
 * All operations are validated before the first one runs: one that can never work refuses the batch
 * and nothing is written. One that fails when it runs fails alone.
 *
 * A client may send a batch and close without reading the response, so its writes go on. But a client that has left
 * may also write again, and a late write would undo that. So after a close, no write begins later than
 * `request-timeout` after the batch's arrival, and none at all if the batch has waited for admission.
 *
 * An `Idempotency-Key` of the batch holds for each write as `<key>#<index>`: a retry returns the
 * results of the earlier writes and writes the rest; another value for the key of an operation is
 * 422 for that operation alone.
 */
import { z } from "zod";
import { EMPTY_BYTES, base64url, fromBase64, fromBase64url, utf8 } from "../../base/bytes.ts";
import { HutchError, attempt } from "../../base/errors.ts";
import {
  DEFAULT_EXPIRY,
  type Expiry,
  type Condition,
  NO_CONDITION,
  type ReadResult,
  type WriteRequest,
  type WriteResult,
  emptyWrite,
} from "../../quorum/operation.ts";
import { valueIsNull } from "../../records/members.ts";
import { type Steps, longString, shortString } from "../../records/json-walk.ts";
import { entryTexts, memberTexts } from "../../records/member-texts.ts";
import { requireType } from "../text/accept.ts";
import { sendsAway, typedHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import {
  checkContentType,
  checkContextLength,
  parseEtags,
  parseTtl,
} from "../request/header-values.ts";
import {
  checkSession,
  consistencyOf,
  defaultExpiryOf,
  idempotencyKeyOf,
  ignoreExpiry,
  observed,
  readRequestOf,
  sessionOf,
  timeoutOf,
} from "../exchange/headers.ts";
import { requireUnnarrowed } from "../exchange/ignored.ts";
import { readJsonText } from "../exchange/json-body.ts";
import { envelopeJson, valueMembers } from "../exchange/key-json.ts";
import { HeldValues, longAnswer, valueBytesOf } from "../exchange/streams.ts";
import { expectStorable } from "../request/limits.ts";
import { changeOf } from "./change-body.ts";
import { KeyLanes } from "./key-lanes.ts";
import { checkBucket, checkKey } from "../exchange/key-path.ts";
import { JSON_COPIES } from "../request/body-room.ts";
import { refuseNewKey } from "./new-key.ts";
import { pacedRewrite } from "./paced-rewrite.ts";
import { problemDocument } from "../text/problem.ts";
import { listPieces } from "../text/json-pieces.ts";
import { schemaError } from "../text/schema-error.ts";
import { expectWhole } from "../../quorum/whole-value.ts";
import { mayRead } from "../exchange/write-answer.ts";
import { asOperations } from "../exchange/admitted-request.ts";
import { costOfState } from "../../quorum/call-cost.ts";
import { addCost } from "../exchange/request-cost.ts";

const OPERATION = z.strictObject({
  op: z.enum(["get", "put", "patch", "delete"]),
  bucket: z.string(),
  key: z.string().optional(),
  keyB64: z.string().optional().describe("base64url or base64, instead of `key`"),
  value: z
    .unknown()
    .optional()
    .describe("a string; other JSON is stored unchanged, as `application/json`"),
  valueB64: z.string().optional().describe("base64url or base64, instead of `value`"),
  contentType: z.string().optional().describe("for a put"),
  replaceCrdt: z.boolean().optional().describe("for a put: it may replace a CRDT"),
  patch: z.unknown().optional().describe("for a patch: the change"),
  context: z.string().optional(),
  ttl: z
    .union([z.number(), z.string()])
    .optional()
    .describe("seconds, a time such as `5m`, or `never`"),
  ifMatch: z.string().optional().describe("* or quoted ETags"),
});

export const BATCH_BODY = z.strictObject({ ops: z.array(OPERATION) });
const operation = z.compile(OPERATION);

type OperationInput = z.output<typeof OPERATION>;

/** A validated operation. */
interface Operation {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** Left out for a read. */
  readonly write: WriteRequest | undefined;
}

/** An operation's entry in the response. */
type Result = { readonly status: number } & Readonly<Record<string, unknown>>;

export function postBatch(exchange: Exchange): Promise<Response> {
  const { room, limits, clock } = exchange.services;
  // Only a request that has not waited gets here within the server's call.
  const hasWaited = exchange.isAsynchronous;
  const unattendedUntilMs = hasWaited ? -Infinity : clock.monoMs() + limits.requestTimeoutMs;
  const answer = () => answerBatch(exchange, unattendedUntilMs);
  return room.within(exchange, limits.batchBytesMax, answer, JSON_COPIES);
}

/** @param unattendedUntilMs the monotonic time until which writes begin although the client has left */
async function answerBatch(exchange: Exchange, unattendedUntilMs: number): Promise<Response> {
  requireType(exchange.header("accept"), ["application/json"]);
  const inputs = await readOperations(exchange);
  const idempotencyKey = idempotencyKeyOf(exchange);
  timeoutOf(exchange);
  checkSession(exchange);
  const operations = await checkAll(exchange, inputs, idempotencyKey);
  if (operations.some(({ write }) => write !== undefined)) requireUnnarrowed(exchange);
  const held = new HeldValues(exchange);
  const results = await asOperations(exchange, operations.length, () =>
    runAll(exchange, operations, held, unattendedUntilMs),
  );
  const headers = typedHeaders(exchange, "application/json");
  if (results.some(({ status }) => sendsAway(exchange.services, status)))
    headers["Connection"] = "close";
  return longAnswer(exchange, 200, headers, listPieces("results", results), held);
}

/** Returns each operation verbatim. They are validated one by one, up to the first error. */
async function readOperations(exchange: Exchange): Promise<readonly string[]> {
  const { limits, turns } = exchange.services;
  const json = await readJsonText(exchange, limits.batchBytesMax);
  return turns.run(entryTexts(json, "ops", limits.batchOperationsMax));
}

async function checkAll(
  exchange: Exchange,
  inputs: readonly string[],
  idempotencyKey: string,
): Promise<readonly Operation[]> {
  const { turns, limits } = exchange.services;
  const { keyBytesMax } = limits;
  const slice = turns.begin();
  const operations: Operation[] = [];
  const defaultExpiry = defaultExpiryOf(exchange);
  for (const [index, json] of inputs.entries()) {
    if (slice.isOver) await slice.next();
    const keyOfIndex = idempotencyKey === "" ? "" : `${idempotencyKey}#${index}`;
    try {
      const input = await turns.run(operationSteps(json));
      const { bucket, key, write } = operationOf(exchange, input, keyOfIndex, defaultExpiry);
      if (write !== undefined && write.kind !== "delete" && key.length > keyBytesMax)
        await refuseNewKey(exchange, bucket, key);
      operations.push({ bucket, key, write });
    } catch (thrown) {
      throw thrown instanceof HutchError ? refusalOf(thrown, index) : thrown;
    }
  }
  return operations;
}

function refusalOf(reason: HutchError, index: number): HutchError {
  // 414 is for a path; here a malformed operation refuses the whole with 400.
  const code = reason.code === "key-too-long" ? "bad-key" : reason.code;
  return new HutchError(code, `Cannot take operation ${index}: ${reason.message}`, {
    data: { ...reason.data, operation: index },
    retry: reason.retry,
  });
}

/**
 * Parses an operation. A value that is not a string becomes one, as in an import; no other member
 * is a list or an object. `null` means that a member was not given, except for a value, where it is
 * ambiguous.
 */
function* operationSteps(json: string): Steps<unknown> {
  if (!json.startsWith("{"))
    throw new HutchError("bad-request", `it is ${json.slice(0, 32)}: want an object`);
  const members: [name: string, member: unknown][] = [];
  for (const [name, text] of yield* memberTexts(json)) {
    if (name === "patch" && text !== "null") members.push([name, text]);
    else if (text.startsWith('"'))
      members.push([name, shortString(text) ?? (yield* longString(text))]);
    else if (name === "value") {
      if (text === "null") throw valueIsNull();
      // An explicit type comes after this one, and wins.
      members.unshift([name, text], ["contentType", "application/json"]);
    } else if (text !== "null") members.push([name, /^[{[]/.test(text) ? {} : JSON.parse(text)]);
  }
  return Object.fromEntries(members);
}

function operationOf(
  exchange: Exchange,
  unchecked: unknown,
  idempotencyKey: string,
  defaultExpiry: Expiry,
): Operation {
  const { data: input, error } = operation.safeParse(unchecked);
  if (error !== undefined) throw schemaError("its members", error.issues, "bad-request");
  const isPut = input.op === "put";
  const ofPut = ["value", "valueB64", "contentType"] as const;
  if (!isPut && ofPut.some((name) => input[name] !== undefined)) {
    throw new HutchError("bad-request", `"${input.op}" takes no value and no contentType`);
  }
  if (input.replaceCrdt === true && !isPut)
    throw new HutchError("bad-request", `"${input.op}" takes no replaceCrdt`);
  if (input.ttl !== undefined && !isPut && input.op !== "patch")
    throw new HutchError("bad-request", `"${input.op}" takes no ttl`);
  if ((input.op === "patch") !== (input.patch !== undefined))
    throw new HutchError("bad-request", '"patch" is the change of the operation "patch"');
  if (input.op === "get" && (input.context ?? input.ifMatch) !== undefined) {
    throw new HutchError("bad-request", '"get" takes no context and no ifMatch');
  }
  const { services, grant } = exchange;
  const bucket = checkBucket(input.bucket);
  const key = checkKey(bytesOf(input, "key", "bad-key"));
  const members = {
    value: valueOf(input),
    contentType: checkContentType(input.contentType ?? ""),
    context: checkContextLength(input.context ?? "", services.limits.contextBytesMax),
    expiry: expiryOf(exchange, input, defaultExpiry),
    condition: conditionOf(input),
    replacesCrdt: input.replaceCrdt === true,
    idempotencyKey,
    isFirstAttempt: idempotencyKey !== "" && exchange.head.isFirstAttempt,
    session: sessionOf(exchange),
  };
  // Whatever the options of the batch ask of this bucket is refused now, before anything is written.
  if (input.op === "get") grant?.requireRole("read");
  grant?.requirePrefix(bucket, key);
  const consistency = consistencyOf(exchange, bucket);
  if (members.context !== "") services.kv.keys.checkContext(bucket, key, members.context);
  if (input.op === "get") return { bucket, key, write: undefined };
  const write = { ...emptyWrite(input.op, consistency, timeoutOf(exchange)), ...members };
  write.caller = exchange;
  write.needsBucket = exchange.needsBucket;
  return { bucket, key, write: observed(exchange, write) };
}

export function conditionOf({ ifMatch }: Pick<OperationInput, "ifMatch">): Condition {
  if (ifMatch === undefined) return NO_CONDITION;
  return { kind: "if-match", etags: parseEtags(ifMatch, false) };
}

/** A patch does not take the expiry of the batch, which would end a counter that others share. */
function expiryOf(exchange: Exchange, { op, ttl }: OperationInput, ofBatch: Expiry): Expiry {
  if (ttl !== undefined) return parseTtl(String(ttl), exchange.services.clock.wallMs());
  if (op === "patch" && ofBatch !== DEFAULT_EXPIRY) ignoreExpiry(exchange);
  return op === "put" ? ofBatch : DEFAULT_EXPIRY;
}

function valueOf(input: OperationInput): Uint8Array {
  if (input.op === "put") return bytesOf(input, "value", "bad-request");
  // Verbatim from the body, so that a large one is parsed once.
  return input.op === "patch" ? changeOf(input.patch as string) : EMPTY_BYTES;
}

/** `name` as text or `nameB64` as base64, exactly one of them. Of base64 either alphabet, with padding or without. */
export function bytesOf(
  input: Readonly<Record<string, unknown>>,
  name: "key" | "value",
  code: "bad-key" | "bad-request",
): Uint8Array {
  // The schema has made both a string or left them out.
  const text = input[name] as string | undefined;
  const encoded = input[`${name}B64`] as string | undefined;
  if ((text === undefined) === (encoded === undefined)) {
    throw new HutchError(code, `want "${name}" or "${name}B64", exactly one of them`);
  }
  if (text !== undefined) {
    if (text.isWellFormed()) return utf8(text);
    throw new HutchError(
      code,
      `"${name}" has half a character, which has no bytes; use "${name}B64"`,
    );
  }
  const bytes = fromBase64url(encoded!) ?? fromBase64(encoded!);
  if (bytes === undefined) throw new HutchError(code, `"${name}B64" is not base64`);
  return bytes;
}

async function runAll(
  exchange: Exchange,
  operations: readonly Operation[],
  held: HeldValues,
  unattendedUntilMs: number,
): Promise<readonly Result[]> {
  const { clock } = exchange.services;
  const mayBegin = ({ write }: Operation): boolean =>
    !exchange.signal.aborted || (write !== undefined && clock.monoMs() <= unattendedUntilMs);
  const lanes = new KeyLanes(exchange.services.limits.concurrentWritesMax);
  const results: Result[] = new Array(operations.length);
  const room: AnswerRoom = { leftBytes: exchange.services.limits.batchAnswerBytesMax, held };
  const slice = exchange.services.turns.begin();
  for (const [index, operation] of operations.entries()) {
    if (slice.isOver) await slice.next();
    const lane = `${operation.bucket}/${base64url(operation.key)}`;
    await lanes.add(lane, async () => {
      if (mayBegin(operation)) results[index] = await run(exchange, operation, room, mayBegin);
    });
  }
  await lanes.drained();
  exchange.requireCaller();
  return results;
}

/** The remaining budget for read values, all of which stay in memory until the response is sent. */
interface AnswerRoom {
  leftBytes: number;
  readonly held: HeldValues;
}

/** Never throws: a failure becomes the operation's result. */
async function run(
  exchange: Exchange,
  operation: Operation,
  room: AnswerRoom,
  mayBegin: (operation: Operation) => boolean,
): Promise<Result> {
  const { bucket, key, write } = operation;
  try {
    exchange.requireAllowed();
    exchange.grant?.requirePrefix(bucket, key);
    return write === undefined
      ? await runRead(exchange, operation, room)
      : await runWrite(exchange, operation, write, room, () => mayBegin(operation));
  } catch (thrown) {
    const { path, id } = exchange;
    const problem = problemDocument(thrown, { path, id, bucket, key });
    exchange.services.counters.problem(problem.code);
    return { status: problem.status, problem };
  }
}

async function runRead(
  exchange: Exchange,
  { bucket, key }: Operation,
  room: AnswerRoom,
): Promise<Result> {
  if (room.leftBytes < 0) throw noRoom(exchange);
  const { kv } = exchange.services;
  const result = await kv.keys.read(bucket, key, readRequestOf(exchange, bucket));
  addCost(exchange, costOfState(result), bucket);
  result.siblings.forEach(expectWhole);
  const valueBytes = valueBytesOf(result);
  room.leftBytes -= valueBytes;
  if (room.leftBytes < 0) throw noRoom(exchange);
  room.held.add(valueBytes);
  return readResultJson(result);
}

function noRoom({ services }: Exchange): HutchError {
  return new HutchError(
    "value-too-large",
    `Cannot respond with more than ${services.limits.batchAnswerBytesMax} bytes of values in ` +
      "one batch; request this one in another batch",
  );
}

function readResultJson(result: ReadResult): Result {
  const [only, second] = result.siblings;
  if (only === undefined || result.siblings.every((sibling) => sibling.isDeleted)) {
    throw new HutchError("key-not-found", "The key is not there", {
      data: result.context === "" ? {} : { context: result.context },
    });
  }
  const etag = `"${result.etag}"`;
  if (second !== undefined) return { status: 300, etag, ...envelopeJson(result, result.siblings) };
  return { status: 200, etag, context: result.context, ...valueMembers(only) };
}

async function runWrite(
  exchange: Exchange,
  { bucket, key }: Operation,
  write: WriteRequest,
  room: AnswerRoom,
  mayBegin: () => boolean,
): Promise<Result> {
  const { kv } = exchange.services;
  expectStorable(write.value, kv.buckets.properties(bucket), bucket);
  const store = (inTurn: WriteRequest): Promise<WriteResult> => kv.keys.write(bucket, key, inTurn);
  const { context, state } = await (write.kind === "patch"
    ? pacedRewrite(exchange, { bucket, key, mayBegin }, write, store)
    : store(write));
  addCost(exchange, costOfState(state), bucket);
  const done = { status: 204, context, etag: `"${state.etag}"` };
  const [only, second] = state.siblings;
  const valueBytes = only?.value.length ?? 0;
  const isShown = write.kind === "patch" && mayRead(exchange);
  if (!isShown || only === undefined || second !== undefined || only.isDeleted) return done;
  // The write is done, so a value that exceeds the budget is only omitted.
  if (room.leftBytes < valueBytes) return done;
  const shown = (): Result => {
    room.held.add(valueBytes);
    room.leftBytes -= valueBytes;
    return { ...done, status: 200, ...valueMembers(only) };
  };
  return attempt(HutchError, shown) ?? done;
}
