/**
 * One request of a caller as a call of the client's transport, which chooses the nodes and retries.
 *
 * Invariants:
 * - After an unknown outcome, only a request that is harmless or that the nodes recognise is sent again (`effects.ts`).
 * - The runtime resends no write by itself. A PUT or DELETE is streamed or goes in a batch, and a command in a GET
 *   goes as a POST.
 * - Only a request for one key, and the opening of a watch, have a deadline. Any other, and any with a streamed body,
 *   ends when its node falls silent.
 * - The caller gets a node's response unchanged, unless that would hide an unknown outcome, or advise a retry with a
 *   key that the caller does not have.
 */
import { EMPTY_BYTES, utf8Text } from "../base/bytes.ts";
import { type ErrorCode, HutchError } from "../base/errors.ts";
import { UPLOAD_SILENT_MS } from "../client/operations/upload.ts";
import { mayMove } from "../client/transport/moving-writes.ts";
import { READ_ADVICE } from "../client/transport/recognition.ts";
import type { TransportCall } from "../client/transport/running-call.ts";
import { RequestError } from "../client/values/errors.ts";
import { type Changes, type WireRequest, isOutgoing, problemOf } from "../client/wire/wire.ts";
import { FinalUncertainty, type NodeAnswer, answerOf } from "./answers.ts";
import { withUnknownOutcomes } from "./batch-results.ts";
import {
  type Effect,
  bucketOf,
  isConditional,
  isRepeatedByCaller,
  operationsOf,
} from "./effects.ts";
import { dismissalOf } from "./dismissal.ts";
import type { Incoming } from "./incoming.ts";
import { Grace } from "./leaving-callers.ts";
import type { LongAnswers } from "./long-answers.ts";
import type { CallersRequest, Nodes } from "./nodes.ts";
import type { Tenant } from "./tenants.ts";

/** By default, a node refuses a longer timeout. */
const TIMEOUT_MS_MAX = 60_000;
/** A proxy may refuse a batch for any other header, which would end the batches of all tokens. */
const PLAIN_TOKEN = /^[ -~]{1,512}$/;
const KEPT_CODES: readonly ErrorCode[] = [
  "read-timeout",
  "body-timeout",
  "overloaded",
  "rate-limited",
];

export interface ForwardingOptions {
  /** Replaces the caller's staleness bound. */
  readonly allowedMs?: number | undefined;
  /** Without it, every long response is streamed. */
  readonly longAnswers?: LongAnswers;
}

export class Forwarding {
  readonly #nodes: Nodes;
  readonly #incoming: Incoming;
  readonly #tenant: Tenant;
  readonly #effect: Effect;
  readonly #body: WireRequest["body"];
  readonly #bucket: string | undefined;
  readonly #hasOwnKey: boolean;
  #isUncertain = false;
  /** The last problem that was a response, and the error that stands for it. */
  #refusal: readonly [NodeAnswer, RequestError] | undefined;

  constructor(
    nodes: Nodes,
    incoming: Incoming,
    tenant: Tenant,
    effect: Effect,
    body?: WireRequest["body"],
  ) {
    const takesKey = effect === "overwrite" || effect === "change";
    this.#nodes = nodes;
    this.#incoming = incoming;
    this.#tenant = tenant;
    this.#effect = effect;
    this.#body = body;
    this.#bucket = takesKey ? bucketOf(incoming) : undefined;
    this.#hasOwnKey = takesKey && !incoming.hasIdempotencyKey;
  }

  run({ allowedMs, longAnswers }: ForwardingOptions): Promise<NodeAnswer> {
    const [incoming, body, effect] = [this.#incoming, this.#body, this.#effect];
    const nodes = this.#nodes;
    const { recognition } = nodes.transport;
    const { method, head, named } = incoming;
    const headers = incoming.passedHeaders();
    if (allowedMs !== undefined) headers["x-max-staleness"] = `${allowedMs}ms`;
    if (this.#hasOwnKey)
      headers["idempotency-key"] = nodes.transport.options.platform.newIdempotencyKey();
    if (isOutgoing(body) && !head.isChunked) headers["content-length"] = `${head.contentLength}`;
    const isKnown = this.#bucket !== undefined && recognition.isKnown(this.#bucket);
    const isWrite = effect !== "read";
    const isLong = isOutgoing(body) || !(named || incoming.isWatch);
    const { platform } = nodes.transport.options;
    const grace = isWrite && !isLong ? new Grace(platform, incoming.signal) : undefined;
    const request: CallersRequest = {
      authorization: head.authorization,
      method: incoming.isRead && isWrite ? "POST" : (method as WireRequest["method"]), // a node refuses the others
      path: incoming.target,
      body,
      hasNewKey: this.#hasOwnKey || head.isFirstAttempt,
      onInit: (init) => {
        grace?.admitAttempt();
        // The transport's own way would drop the empty ones.
        Object.assign(init.headers!, headers); // `requestInit` has made them
      },
      changes: () => this.#changes(),
      onUncertain: (error) => this.#beforeRepeat(error),
    };
    const isPlain = (method === "PUT" || method === "DELETE") && !isConditional(incoming);
    const call: TransportCall = {
      isWrite,
      owners: named ? nodes.ownersOf(named, isWrite) : namedNodeOf(incoming),
      timeoutMs: this.#timeoutMs(headers, isLong),
      kind: isLong ? "long" : undefined,
      signal: (grace ?? incoming).signal,
      tenant: this.#tenant,
      isSmall: named !== undefined && !isOutgoing(body),
      mayMove: effect === "touch" || (isKnown && mayMove(body, head.consistency, isPlain)),
      isAlone: !this.#mayGoInBatch(),
      onSend: ({ url }) => incoming.timing.sent(url, platform.nowMs()),
      isNeverResent: true,
      isOnce: effect === "other",
    };
    const answer = nodes.transport
      .run(request, call, (response) => this.#read(response, isWrite ? undefined : longAnswers))
      .catch((thrown: unknown) => this.#afterFailure(thrown));
    return isLong || (call.timeoutMs ?? 0) > TIMEOUT_MS_MAX ? incoming.patiently(answer) : answer;
  }

  /** A write that is given up leaves the others of its batch in doubt, so each must be one that is always repeated. */
  #mayGoInBatch(): boolean {
    const { method, hasQuery, head } = this.#incoming;
    if (hasQuery || !PLAIN_TOKEN.test(head.authorization ?? "none")) return false;
    if (this.#effect !== "overwrite") return method === "GET";
    return head.timeout === undefined && (method === "PUT" || this.#body === undefined);
  }

  /** The transport tells each node its share of the time. A timeout that it cannot divide is passed on as it is. */
  #timeoutMs(headers: Record<string, string>, isLong: boolean): number | undefined {
    const { timeout, timeoutMs } = this.#incoming;
    const isDivided = !isLong && timeoutMs !== undefined && timeoutMs <= TIMEOUT_MS_MAX;
    if (timeout !== undefined && !isDivided) headers["X-Timeout"] = timeout;
    return isOutgoing(this.#body) ? Math.max(UPLOAD_SILENT_MS, timeoutMs ?? 0) : timeoutMs;
  }

  /** Throws the problems that another attempt may overcome, and those that must not hide an unknown outcome. */
  #read(response: Response, longAnswers?: LongAnswers): NodeAnswer | Promise<NodeAnswer> {
    const { status, headers } = response;
    this.#tenant.noteResponse(status, this.#effect === "read" && !!this.#incoming.named);
    if (this.#bucket !== undefined) this.#nodes.transport.recognition.note(this.#bucket, headers);
    // A streamed body comes at the caller's pace, which another node would refuse too.
    const isPassing =
      status >= 500 || status === 429 || (status === 408 && !isOutgoing(this.#body));
    if (isPassing || (this.#isUncertain && status >= 400)) return this.#refuse(response);
    const isBatch = this.#effect === "change" && this.#bucket === undefined && status === 200;
    if (isBatch && (this.#isUncertain || this.#hasOwnKey)) return this.#readResults(response);
    const incoming = this.#incoming;
    return answerOf(
      response,
      incoming.method,
      longAnswers && ((bytes) => longAnswers.hold(incoming, bytes)),
    );
  }

  /** Long results are streamed as they are, unless they may have the outcome of a write. */
  async #readResults(response: Response): Promise<NodeAnswer> {
    const isUncertain = this.#isUncertain;
    const answer = await answerOf(response, "POST");
    const isLong = answer.body instanceof ReadableStream;
    if (isLong && operationsOf(this.#body)?.every(({ op }) => op === "get")) return answer;
    const operations = isUncertain ? operationsOf(this.#body) : undefined;
    const mayBeApplied = (index: number): boolean =>
      isUncertain && operations?.[index]?.op !== "get";
    const retry = this.#hasOwnKey ? "no" : "safe-with-idempotency-key";
    return withUnknownOutcomes(answer, mayBeApplied, retry);
  }

  async #refuse(response: Response): Promise<NodeAnswer> {
    const answer = await answerOf(response, this.#incoming.method);
    const { status, headers, body } = answer;
    const text = utf8Text(body instanceof Uint8Array ? body : EMPTY_BYTES);
    const error = await problemOf(new Response(text, { status, headers }));
    // An import that is refused halfway has had an effect, whatever it advises.
    if (Number(error.data["imported"]) > 0) return answer;
    this.#refusal = [answer, error];
    throw error;
  }

  /** Throws for a request that is never repeated. The transport decides about a change. */
  #beforeRepeat(error: RequestError): void {
    if (this.#effect === "other") throw error;
    // If a second touch finds no key, that is the result of the first one too.
    this.#isUncertain = this.#effect !== "touch";
  }

  #changes(): Changes | undefined {
    if (this.#effect !== "change") return undefined;
    const buckets =
      this.#bucket === undefined
        ? operationsOf(this.#body)?.flatMap(({ op, bucket }) => (op === "get" ? [] : [bucket]))
        : [this.#bucket];
    return { buckets, authorization: this.#incoming.head.authorization ?? "" };
  }

  #afterFailure(thrown: unknown): NodeAnswer {
    if (!(thrown instanceof RequestError)) throw thrown;
    const dismissal = dismissalOf(this.#incoming, thrown, this.#nodes.transport.options.platform);
    if (dismissal) return dismissal;
    const [answer, refusal] = this.#refusal ?? [];
    const isUnknown = this.#effect !== "read" && mayBeApplied(thrown);
    // The transport copies an error to add to its message, and changes its code if it hides an unknown outcome.
    const isOfNode =
      answer?.headers.has("X-Node") &&
      thrown.status === answer.status &&
      thrown.code === refusal?.code;
    if (isOfNode && !(isUnknown && this.#hasOwnKey)) return answer!;
    if (!isUnknown) throw ownRefusal(thrown);
    const { message } = thrown;
    const isInCache = message.endsWith(READ_ADVICE);
    const mayRepeat =
      this.#effect === "other"
        ? isRepeatedByCaller(this.#incoming)
        : !this.#hasOwnKey && !isInCache;
    if (mayRepeat) throw new HutchError("write-indeterminate", message);
    throw new FinalUncertainty(isInCache ? message : message + READ_ADVICE);
  }
}

/** The node that a request names needs no other one to reach it. */
export function namedNodeOf(incoming: Incoming): string[] {
  const name = incoming.request.headers.get("X-Node") ?? incoming.parameter("node");
  return name ? [name] : [];
}

/** A success without `X-Node` may come from a proxy that has dropped the header. */
function mayBeApplied({ code, retry, status }: RequestError): boolean {
  const isSuccess = status > 0 && status < 400;
  return retry === "safe-with-idempotency-key" || code === "write-indeterminate" || isSuccess;
}

/** For a request that has had no effect. The transport has codes that REST does not know. */
function ownRefusal({ code, message }: RequestError): HutchError {
  return new HutchError(KEPT_CODES.includes(code) ? code : "unavailable", message);
}
