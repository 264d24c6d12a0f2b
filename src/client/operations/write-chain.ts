/**
 * Sends the PUTs and DELETEs that wait for each other in one batch, which the node runs in order
 * (docs/internals/decisions/interfaces.md#coalesced-calls).
 *
 *   the first write's turn   the batch is sent, once
 *   each write's turn        it ends with its response if that is a success, and is otherwise sent alone
 *
 * Invariant: a write that the node may have run is marked, so a later failure reports an unknown outcome.
 */

import type { Turn } from "../transport/write-order.ts";
import type { RequestError } from "../values/errors.ts";
import {
  type BatchItem,
  batchItem,
  batchRequest,
  batchSpace,
  readResults,
} from "../wire/request-batch.ts";
import { type HeaderFields, type WireRequest, problemOf, requestInit } from "../wire/wire.ts";
import type { Calls } from "./calls.ts";
import type { Chain, ContextMemory } from "./context-memory.ts";

/** A write that may be sent with the one ahead of it. */
export interface WaitingWrite {
  /** With the context that it has if no write ahead gives it one. */
  request: WireRequest;
  readonly token: string;
  readonly contexts: ContextMemory;
  readonly chain: Chain;
  /** Its context is that of the last write with the same `contexts` and `chain`. */
  readonly isContinuing: boolean;
  /** It was sent, and its outcome is unknown. */
  mayHaveRun?: boolean;
  sentMs?: number;
  /** It has succeeded. */
  response?: Response;
}

export const waitingWrites: WeakMap<Turn, WaitingWrite> = new WeakMap();

/** Call it in the turn of the first write. It never rejects. */
export async function sendChain(
  calls: Calls,
  bucket: string,
  key: string,
  turn: Turn,
): Promise<void> {
  const [writes, items] = chainFrom(turn, calls.chainLengthMax(bucket));
  if (writes.length < 2 || !calls.transport.attempts.mayShare(writes[0]!.token)) return;
  const results: (Response | undefined)[] = [];
  const read = async (response: Response): Promise<void> => {
    if (!response.ok) throw await problemOf(response);
    await readResults(response, (index, result) => (results[index] = result));
  };
  const sentMs = calls.platform.nowMs();
  for (const write of writes) [write.mayHaveRun, write.sentMs] = [true, sentMs];
  const request = { ...batchRequest(items), isOnce: true };
  // Without a signal, the transport throws nothing but a `RequestError`.
  const failure = await calls
    .with({ kind: "write" })
    .key(bucket, key, request, {}, read, turn)
    .catch((thrown: RequestError) => thrown);
  // A proxy has refused the batch.
  if (failure?.retry === "no" && !failure.requestId) calls.transport.options.isCoalescing = false;
  for (const [at, write] of writes.entries()) {
    const result = results[at];
    if (result?.ok) write.response = result;
    else if (at in results) write.mayHaveRun = !!result && isUnknown(await problemOf(result));
    else if (failure) write.mayHaveRun = isUnknown(failure);
  }
}

function isUnknown({ retry }: RequestError): boolean {
  return retry === "safe-with-idempotency-key";
}

/** Each write of the result can run right after the one before. */
function chainFrom(first: Turn, lengthMax: number): [WaitingWrite[], BatchItem[]] {
  const writes: WaitingWrite[] = [];
  const items: BatchItem[] = [];
  const fits = batchSpace();
  for (const turn of first.line()) {
    const [write, last] = [waitingWrites.get(turn), writes.at(-1)];
    if (!write || write.mayHaveRun || writes.length >= lengthMax) break;
    const { request, token, contexts, chain, isContinuing } = write;
    const isApart = isContinuing && (contexts !== last?.contexts || chain !== last.chain);
    if (last && (token !== last.token || isApart)) break;
    const after = last && (isContinuing ? "context" : "success");
    const item = batchItem(request, requestInit(request, {}).headers as HeaderFields, after);
    if (!item || !fits(item)) break;
    writes.push(write);
    items.push(item);
  }
  return [writes, items];
}
