/**
 * Commands of Redis over HTTP, as the clients of Upstash send them.
 *
 *   POST /redis/{bucket}                      ["SET","key","value","EX",60]      {"result":"OK"}
 *   POST /redis/{bucket}/pipeline             [["INCR","n"],["GET","n"]]         [{"result":1},{"result":"1"}]
 *   GET  /redis/{bucket}/set/key/value?EX=60                                     {"result":"OK"}
 *
 * A mistake of the client's is 400 `{"error":"ERR ..."}`. With `Upstash-Encoding: base64` stored
 * strings come in base64.
 */
import { HutchError } from "../../base/errors.ts";
import { BucketCommands } from "../../redis/bucket-commands.ts";
import { byteText, byteTextOf } from "../../redis/byte-text.ts";
import { CommandQueue } from "../../redis/connection/command-queue.ts";
import { CommandError } from "../../redis/reply.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { timeoutOf } from "../exchange/headers.ts";
import { bucketOf } from "../exchange/key-path.ts";
import { requireUnnarrowed } from "../exchange/ignored.ts";
import type { Route, Target } from "../exchange/route.ts";
import { JSON_PROBLEMS, KEY_PROBLEMS } from "../exchange/route-rows.ts";
import { JSON_COPIES } from "../request/body-room.ts";
import type { Grant } from "../tokens/grant.ts";
import { TokenCaller } from "../tokens/command-caller.ts";
import { parseJsonSteps, textOfJson } from "../text/json-text.ts";
import { percentDecode } from "../text/percent.ts";
import { wholeBytesMax } from "../../quorum/whole-value.ts";
import type { SubscriptionKind } from "../../redis/pubsub/channels.ts";
import { answerOf, settled } from "./redis-answer.ts";
import { runPipeline, runTransaction } from "./redis-pipeline.ts";
import { subscribeAnswer } from "./redis-subscribe.ts";
import { addCost } from "../exchange/request-cost.ts";

const PREFIX = "/redis/";
const TRANSACTION = "multi-exec";
const MANY: readonly string[] = ["pipeline", TRANSACTION];
const SUBSCRIPTIONS = new Map<string, SubscriptionKind>([
  ["subscribe", "channel"],
  ["psubscribe", "pattern"],
]);
/**
 * Clients of Upstash may send their token in the query, too. It is not an argument of the command,
 * and does not authenticate here.
 */
const TOKEN_PARAMETER = "_token";

const COMMAND = {
  role: "read",
  cost: { kind: "command", mayBeHeavy: true },
  data: { target: targetOf, writes: "sometimes" },
  answers: { 200: "the reply of the command" },
  problems: [
    ...KEY_PROBLEMS,
    ...JSON_PROBLEMS,
    "wrong-type",
    "no-such-bucket",
    "kind-not-chosen",
    "too-many-buckets",
    "quota-exceeded",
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
    summary: "Run a Redis command",
    ...COMMAND,
    body: { mediaType: "application/json", description: 'a list such as ["GET","key"]' },
    handle: postCommand,
  },
  {
    method: "POST",
    path: PATH,
    summary: "Run a pipeline, or the command in the path with the body as its last argument",
    ...COMMAND,
    body: { mediaType: "application/json", description: "a list of commands", isOptional: true },
    handle: runPath,
  },
  {
    method: "GET",
    path: PATH,
    summary:
      "Run the command in the path; a write needs an `Authorization` header, even without tokens",
    ...COMMAND,
    handle: runPath,
  },
];

/** The query continues a command in the path. */
function targetOf(path: string): Target {
  const [name, ...words] = path.split("/").slice(3);
  const isInBody = name === undefined || (words.length === 0 && MANY.includes(name.toLowerCase()));
  return isInBody ? "named" : "command";
}

async function postCommand(exchange: Exchange): Promise<Response> {
  bucketOf(exchange, PREFIX);
  const queue = queueOf(exchange);
  return withBody(exchange, (body) => runOne(exchange, queue, wordsOf(body)));
}

/** The command in the path; a body is its last word, and the query follows that. */
async function runPath(exchange: Exchange): Promise<Response> {
  const bucket = bucketOf(exchange, PREFIX);
  const path = exchange.url.slice(exchange.keyStart, exchange.pathEnd).split("/").map(decoded);
  const isPost = exchange.request.method === "POST";
  const name = path[0]!.toLowerCase();
  if (isPost && path.length === 1 && MANY.includes(name))
    return withBody(exchange, (body) => {
      const run = name === TRANSACTION ? runTransaction : runPipeline;
      return run(exchange, queueOf(exchange), commandsOf(body));
    });
  const kind = SUBSCRIPTIONS.get(name);
  if (kind !== undefined && path.length > 1) return subscribe(exchange, kind, path.slice(1));
  const { bodies, kv, room } = exchange.services;
  const bytesMax = isPost ? wholeBytesMax(kv.buckets.properties(bucket)) : 0;
  return room.within(exchange, bytesMax, async () => {
    const body = isPost ? await bodies.read(exchange, bytesMax) : undefined;
    const words = [...path, ...(body?.length ? [byteText(body)] : []), ...queryWords(exchange)];
    return runOne(exchange, queueOf(exchange), words);
  });
}

async function runOne(
  exchange: Exchange,
  queue: CommandQueue,
  words: readonly string[],
): Promise<Response> {
  return answerOf(exchange, await settled(exchange, words, () => queue.run(words)));
}

function subscribe(
  exchange: Exchange,
  kind: SubscriptionKind,
  names: readonly string[],
): Response | Promise<Response> {
  try {
    return subscribeAnswer(exchange, queueOf(exchange).channels, kind, names);
  } catch (thrown) {
    if (!(thrown instanceof CommandError)) throw thrown;
    return answerOf(exchange, { status: 400, error: thrown.message });
  }
}

/** Only a command knows whether it writes, so the checks for a request that writes are made here. */
class HttpCaller extends TokenCaller {
  readonly needsBucket: boolean;
  readonly #exchange: Exchange;

  constructor(exchange: Exchange) {
    const { bucket, grant, services } = exchange;
    const audit = services.commands.auditOf(exchange, bucket);
    super(
      () => grant,
      bucket,
      audit,
      (costMs) => addCost(exchange, costMs),
    );
    this.needsBucket = exchange.needsBucket;
    this.#exchange = exchange;
  }

  protected override grantFor(isWrite: boolean): Grant | undefined {
    const { method, head } = this.#exchange;
    // An image on any web page makes a browser send a GET, though never with this header.
    if (isWrite && method !== "POST" && head.authorization === null)
      throw new HutchError(
        "forbidden",
        "Cannot write by GET without an Authorization header; send one with any value, or use POST",
      );
    const grant = super.grantFor(isWrite);
    if (isWrite) requireUnnarrowed(this.#exchange);
    return grant;
  }
}

function queueOf(exchange: Exchange): CommandQueue {
  const { bucket, services } = exchange;
  const { kv, clock, random, cursors, scripts, channels, limits } = services;
  const { redisKeyBytesMax: keyBytesMax, redisMultiKey: multiKey } = limits;
  const timeoutMs = timeoutOf(exchange);
  const world = {
    store: kv.redis,
    clock,
    random,
    cursors,
    scripts,
    channels,
    timeoutMs,
    keyBytesMax,
    multiKey,
    guard: services.readGuard,
  };
  const caller = new HttpCaller(exchange);
  return new CommandQueue(new BucketCommands(world, bucket, caller, undefined, exchange));
}

/** The body's memory stays reserved until `run` has ended. */
function withBody(
  exchange: Exchange,
  run: (body: unknown) => Promise<Response>,
): Promise<Response> {
  const { bodies, turns, kv, limits, room } = exchange.services;
  const bytesMax = Math.max(
    wholeBytesMax(kv.buckets.properties(exchange.bucket)),
    limits.batchBytesMax,
  );
  const task = async (): Promise<Response> => {
    const bytes = await bodies.read(exchange, bytesMax);
    return run(await turns.run(parseJsonSteps(textOfJson(bytes), { keepsDigits: true })));
  };
  return room.within(exchange, bytesMax, task, JSON_COPIES);
}

function commandsOf(body: unknown): string[][] {
  if (Array.isArray(body)) return body.map(wordsOf);
  throw new HutchError("bad-request", "Cannot run the pipeline: want a list of commands");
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
