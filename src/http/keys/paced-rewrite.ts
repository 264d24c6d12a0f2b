/** A PATCH or a touch of a large value waits for the node's budget (`quorum/rewrite-budget.ts`). */
import { HutchError } from "../../base/errors.ts";
import { SMALL_REWRITE_BYTES_MAX } from "../../quorum/large-rewrite.ts";
import type { ReadRequest } from "../../quorum/operation.ts";
import { RewriteBudget } from "../../quorum/rewrite-budget.ts";
import { beginByMsOf } from "../exchange/admitted-request.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { hasOwnTimeout } from "../exchange/headers.ts";
import { HEAVY_PATIENCE_MS } from "../gate/heavy-calls.ts";

interface Target {
  readonly bucket: string;
  readonly key: Uint8Array;
  /** How often its value counts; once if omitted. */
  readonly copies?: number;
  /** Only for an operation of a batch: whether it begins although its client has left. */
  readonly mayBegin?: () => boolean;
}

/**
 * Runs `rewrite` in its turn. The wait counts only against a timeout that the caller has named for this one key.
 *
 * @throws HutchError `overloaded` if it cannot wait any longer
 */
export function pacedRewrite<Request extends ReadRequest, Result>(
  exchange: Exchange,
  { bucket, key, copies = 1, mayBegin }: Target,
  request: Request,
  rewrite: (request: Request) => Promise<Result>,
): Promise<Result> {
  const { kv, clock } = exchange.services;
  const storedBytes = kv.keys.storedBytes?.(bucket, key) ?? 0;
  if (storedBytes <= SMALL_REWRITE_BYTES_MAX) return rewrite(request);
  const isAlone = mayBegin === undefined;
  const beginByMs = isAlone ? beginByMsOf(exchange) : Infinity;
  const deadlineMs = Math.min(clock.monoMs() + HEAVY_PATIENCE_MS, beginByMs);
  const { signal, grant, slots } = exchange;
  const begin = (waitedMs: number): Promise<Result> => {
    exchange.waited("admission", waitedMs, "");
    // A burst of rewrites may fill the slots, so the default timeout also gets back its wait for one of those.
    const usedMs = !isAlone ? 0 : hasOwnTimeout(exchange) ? waitedMs : -exchange.queuedMs;
    return rewrite({ ...request, timeoutMs: Math.max(1, Math.floor(request.timeoutMs - usedMs)) });
  };
  const giveUp = (): Promise<Result> => {
    if (signal.aborted && mayBegin?.() === true) return rewrite(request);
    throw new HutchError(
      "overloaded",
      "Cannot change the value in time: too many large values are being changed; nothing was done",
    );
  };
  const share = { bucket, valueBytes: copies * storedBytes, token: grant?.id ?? "", lane: bucket };
  return RewriteBudget.of(clock).run({ ...share, deadlineMs, signal, slots }, begin, giveUp);
}
