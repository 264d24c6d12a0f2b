/**
 * Commands of Redis over HTTP, as the clients of Upstash send them.
 *
 *   POST /redis/{bucket}                      ["SET","key","value","EX",60]      {"result":"OK"}
 *   POST /redis/{bucket}/pipeline             [["INCR","n"],["GET","n"]]         [{"result":1},{"result":"1"}]
 *   GET  /redis/{bucket}/set/key/value?EX=60                                     {"result":"OK"}
 *
 * A mistake of the client's is 400 `{"error":"ERR ..."}`. With `Upstash-Encoding: base64` stored texts come in base64.
 */
import { HutchError } from "../../base/errors.ts";
import { utf8Text } from "../../base/bytes.ts";
import { BucketCommands } from "../../redis/bucket-commands.ts";
import { byteText, byteTextOf, bytesOfText } from "../../redis/byte-text.ts";
import { CommandQueue, mistakeIn } from "../../redis/command-queue.ts";
import {
  CommandError,
  Failure,
  type Reply,
  ReplyRoom,
  Score,
  Status,
  flatItems,
  scoreText,
} from "../../redis/reply.ts";
import { KEY_CURSORS } from "../../redis/scan-cursors.ts";
import { type HeaderBlock, jsonAnswer, notedProblem } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { timeoutOf } from "../exchange/headers.ts";
import { bucketOf } from "../exchange/key-path.ts";
import type { Route } from "../exchange/route.ts";
import { JSON_PROBLEMS, KEY_PROBLEMS } from "../exchange/route-rows.ts";
import { TokenCaller } from "../tokens/command-caller.ts";
import { parseJsonSteps, textOfJson } from "../text/json-text.ts";
import { percentDecode } from "../text/percent.ts";
import { wholeBytesMax } from "../../quorum/whole-value.ts";
import { Transaction } from "../../redis/transaction.ts";
import type { SubscriptionKind } from "../../redis/channels.ts";
import { subscribeAnswer } from "./redis-subscribe.ts";

const PREFIX = "/redis/";
const TRANSACTION = "multi-exec";
const MANY: readonly string[] = ["pipeline", TRANSACTION];
const SUBSCRIPTIONS = new Map<string, SubscriptionKind>([
  ["subscribe", "channel"],
  ["psubscribe", "pattern"],
]);
/** Clients of Upstash may say their token in the query, too. It is no word of the command, and lets nobody in here. */
const TOKEN_PARAMETER = "_token";

const COMMAND = {
  role: "read",
  answers: { 200: "what the command answers" },
  problems: [
    ...KEY_PROBLEMS,
    ...JSON_PROBLEMS,
    "wrong-type",
    "write-indeterminate",
    "read-timeout",
  ],
} as const;
const PATH = `${PREFIX}{bucket}/{key}`;

/** The commands themselves say which of them write. */
export const redisRoutes: readonly Route[] = [
  {
    method: "POST",
    path: `${PREFIX}{bucket}`,
    summary: "Run a command of Redis",
    ...COMMAND,
    body: { mediaType: "application/json", description: 'a list such as ["GET","key"]' },
    handle: postCommand,
  },
  {
    method: "POST",
    path: PATH,
    summary: "Run many commands (pipeline), or the one in the path with the body as its last word",
    ...COMMAND,
    body: { mediaType: "application/json", description: "a list of commands", isOptional: true },
    handle: runPath,
  },
  {
    method: "GET",
    path: PATH,
    summary: "Run the command in the path; to write, with an `Authorization` header of any text",
    ...COMMAND,
    handle: runPath,
  },
];

type Answer = { readonly result: unknown } | { readonly error: string };

async function postCommand(exchange: Exchange): Promise<Response> {
  bucketOf(exchange, PREFIX);
  const queue = queueOf(exchange);
  const command = wordsOf(await bodyOf(exchange));
  return answered(exchange, await settled(exchange, queue.run(command)));
}

/** The command in the path; a body is its last word, and the query stands behind that. */
async function runPath(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  const path = exchange.url.slice(exchange.keyStart, exchange.pathEnd).split("/").map(decoded);
  const isPost = exchange.request.method === "POST";
  const name = path[0]!.toLowerCase();
  if (isPost && path.length === 1 && MANY.includes(name))
    return runMany(exchange, name === TRANSACTION);
  const kind = SUBSCRIPTIONS.get(name);
  if (kind !== undefined && path.length > 1) return subscribe(exchange, kind, path.slice(1));
  const { bodies, kv } = exchange.services;
  const body = isPost ? await bodies.read(exchange, wholeBytesMax(kv.bucket(bucket))) : undefined;
  const words = [...path, ...(body?.length ? [byteText(body)] : []), ...queryWords(exchange)];
  return answered(exchange, await settled(exchange, queueOf(exchange).run(words)));
}

function subscribe(exchange: Exchange, kind: SubscriptionKind, names: readonly string[]): Response {
  try {
    return subscribeAnswer(exchange, queueOf(exchange).channels, kind, names);
  } catch (thrown) {
    if (!(thrown instanceof CommandError)) throw thrown;
    return answered(exchange, { status: 400, body: { error: thrown.message } });
  }
}

async function runMany(exchange: Exchange, isTransaction: boolean): Promise<Response> {
  const { batchOperationsMax } = exchange.services.limits;
  const commands = await bodyOf(exchange);
  if (!Array.isArray(commands) || commands.length > batchOperationsMax)
    throw new HutchError(
      "bad-request",
      `Cannot run the pipeline: want a list of commands, ${batchOperationsMax} at most`,
    );
  const queue = queueOf(exchange);
  const given = commands.map(wordsOf);
  const mistake = isTransaction ? mistakeIn(given) : undefined;
  if (mistake !== undefined) {
    const error = `EXECABORT Transaction discarded because of previous errors: ${mistake}`;
    return answered(exchange, { status: 400, body: { error } });
  }
  const room = new ReplyRoom();
  const replies = isTransaction
    ? await runTransaction(queue, given)
    : given.map((words) => queue.run(words));
  const running = replies.map((reply) =>
    settled(
      exchange,
      reply.then((one) => room.take(one)),
    ),
  );
  const answers = (await Promise.all(running)).map(({ body }) => body);
  return jsonAnswer(exchange, answers, 200, syncToken(exchange));
}

/** @throws HutchError `forbidden`, before anything has run */
async function runTransaction(
  queue: CommandQueue,
  commands: readonly string[][],
): Promise<readonly Promise<Reply>[]> {
  const transaction = new Transaction();
  for (const words of commands) transaction.add(queue, words);
  const outcomes = (await transaction.run())!; // nothing is watched
  return outcomes.map(async (outcome) => {
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  });
}

/** A picture on any web page makes a browser send a GET, though never with this header. */
class ReadingCaller extends TokenCaller {
  override requirePrefix(prefix: Uint8Array, isWrite: boolean): void {
    if (isWrite)
      throw new HutchError(
        "forbidden",
        "Cannot write by GET for somebody without an Authorization header: want one with any text, or POST",
      );
    super.requirePrefix(prefix, isWrite);
  }
}

function queueOf(exchange: Exchange): CommandQueue {
  const { bucket, grant, head, request, services } = exchange;
  const { kv, clock, random, scripts, channels, limits } = services;
  const { keyBytesMax } = limits;
  const timeoutMs = timeoutOf(exchange);
  const world = {
    store: kv,
    clock,
    random,
    cursors: KEY_CURSORS,
    scripts,
    channels,
    timeoutMs,
    keyBytesMax,
  };
  const mayBePage = request.method !== "POST" && head.authorization === null;
  const caller = new (mayBePage ? ReadingCaller : TokenCaller)(grant, bucket);
  return new CommandQueue(new BucketCommands(world, bucket, caller));
}

async function bodyOf(exchange: Exchange): Promise<unknown> {
  const { bodies, turns, kv, limits } = exchange.services;
  const valueBytesMax = wholeBytesMax(kv.bucket(exchange.bucket));
  const bytes = await bodies.read(exchange, Math.max(valueBytesMax, limits.batchBytesMax));
  return turns.run(parseJsonSteps(textOfJson(bytes), { keepsDigits: true }));
}

function wordsOf(command: unknown): string[] {
  if (!Array.isArray(command) || command.length === 0)
    throw new HutchError(
      "bad-request",
      'Cannot run the command: want a list such as ["GET","key"]',
    );
  return command.map((word) => byteTextOf(typeof word === "string" ? word : JSON.stringify(word)));
}

function decoded(segment: string): string {
  const bytes = percentDecode(segment);
  if (bytes !== undefined) return byteText(bytes);
  throw new HutchError(
    "bad-request",
    `Cannot read "${segment.slice(0, 64)}": want percent-encoded UTF-8`,
  );
}

function queryWords({ query }: Exchange): string[] {
  return query.names().flatMap((name) => {
    if (name === TOKEN_PARAMETER) return [];
    const value = query.bytes(name);
    return value?.length ? [byteTextOf(name), byteText(value)] : [byteTextOf(name)];
  });
}

interface Answered {
  readonly status: number;
  readonly body: Answer;
}

async function settled(exchange: Exchange, running: Promise<Reply>): Promise<Answered> {
  const isBase64 = exchange.header("upstash-encoding")?.toLowerCase() === "base64";
  try {
    return { status: 200, body: { result: shown(await running, isBase64) } };
  } catch (thrown) {
    if (thrown instanceof CommandError) return { status: 400, body: { error: thrown.message } };
    const { status, detail } = notedProblem(exchange, thrown);
    return { status, body: { error: `ERR ${detail}` } };
  }
}

function shown(reply: Reply, isBase64: boolean): unknown {
  if (reply === null || typeof reply === "number") return reply;
  if (typeof reply === "string" || typeof reply === "bigint")
    return textShown(String(reply), isBase64);
  if (reply instanceof Score) return textShown(scoreText(reply.value), isBase64);
  if (reply instanceof Status) return reply.text === "OK" ? "OK" : textShown(reply.text, isBase64);
  if (reply instanceof Failure) return textShown(reply.text, isBase64);
  return flatItems(reply).map((item) => shown(item, isBase64));
}

function textShown(text: string, isBase64: boolean): string {
  const bytes = bytesOfText(text);
  return isBase64 ? bytes.toBase64() : (utf8Text(bytes) ?? text);
}

function answered(exchange: Exchange, { status, body }: Answered): Response {
  return jsonAnswer(exchange, body, status, syncToken(exchange));
}

/** Clients send it back to read what they wrote. A quorum always shows that, so any text will do that is new. */
function syncToken(exchange: Exchange): HeaderBlock {
  return { "Upstash-Sync-Token": exchange.id };
}
