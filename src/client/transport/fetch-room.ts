/**
 * Keeps all clients of a process below the runtime's limit on simultaneous requests. At that limit `fetch` waits, so a
 * node that hangs would also hold up the hedges, the probes and the application's own requests.
 */

import { type Platform, whenAborted } from "../platform/platform.ts";
import { RequestError } from "../values/errors.ts";
import { CallQueue } from "./call-queue.ts";
import type { TransportOptions } from "./running-call.ts";

/** Calls take at most this share of the requests that watches leave. */
const CALLS_SHARE = 3 / 4;

const calls = new CallQueue();
/** The open watches of a browser by the first address of their client; elsewhere all are under "". */
const watchCounts = new Map<string, number>();

/** Begins the request when there is room for it. A browser limits each node on its own, so none holds up another. */
export async function inRoom<Result>(
  { fetchLimit }: Platform,
  request: () => Promise<Result>,
): Promise<Result> {
  if (!fetchLimit || fetchLimit.isPerNode) return request();
  if (!calls.enter(CALLS_SHARE * (fetchLimit.count - (watchCounts.get("") ?? 0))))
    await new Promise<void>((resolve) => calls.wait(resolve, false));
  try {
    return await request();
  } finally {
    calls.leave();
  }
}

/**
 * Counts a watch until the returned function is called, or its signal aborts: its reader may never resume it. Throws if
 * it would take the last request, or warns where that is uncertain.
 */
export function countWatch(
  { platform, pool }: TransportOptions,
  signal?: AbortSignal,
): (() => void) | undefined {
  const { fetchLimit } = platform;
  const place = fetchLimit?.isPerNode ? pool.firstUrl : "";
  if (!fetchLimit) return undefined;
  const count = watchCounts.get(place) ?? 0;
  if (count > 0 && count + 1 >= fetchLimit.count * (place ? pool.size : 1)) {
    const advice = `the last request of ${fetchLimit.name}; watch a prefix`;
    if (!place.startsWith("https:"))
      throw new RequestError(
        "bad-config",
        `Cannot watch: ${count} are open, and it would take ${advice}`,
      );
    // Nodes speak HTTP/1.1 with TLS too, but this may be a proxy, and `fetch` does not tell its protocol.
    platform.warn?.(`without a proxy with HTTP/2, calls hang because watches take ${advice}`);
  }
  watchCounts.set(place, count + 1);
  let isCounted = true;
  const leave = (): void => {
    if (isCounted) watchCounts.set(place, watchCounts.get(place)! - 1);
    isCounted = false;
    stopListening();
  };
  const stopListening = whenAborted(signal, leave);
  return leave;
}
