/** No change begins after a stall of the node in which its client has left (`clients/late-writes.ts`). */
import type { Handler, Route } from "./route.ts";

/** For the routes of the table. The fast path of a key needs none, because its write names its caller. */
export function unlessLate({ method, data }: Route, handle: Handler): Handler {
  if (data === undefined ? method === "GET" : data.writes === "never") return handle;
  // After a long pause, other writes are refused key by key, and their reads are served.
  const isBulk = data?.writes === "always" && data.target !== "key";
  return (exchange, context) => {
    const { lateWrites } = exchange.services.kv;
    const isAfterStall = lateWrites.recentStall() > 0;
    if (isBulk) lateWrites.expectAwake();
    if (!isAfterStall) return handle(exchange, context);
    return lateWrites.expectCaller(exchange).then(() => handle(exchange, context));
  };
}
