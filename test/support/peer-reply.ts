/** Hands a request to a node's peer handler without a link, so it has no time limit and its sender may be down. */
import { promised } from "../../src/base/concurrency/waiter.ts";
import { failedReplyOf } from "../../src/cluster/peers/peer-failure.ts";

/** The reply of `to`, a node of a `ScriptedCluster`. The simulator's wiretap does not see the request. */
export function replyOf(to, request, from) {
  const sender = { node: from.id };
  const handling = promised((waiter) => to.parts.handle(request, sender, 1000, waiter));
  return to.cluster.run(handling.catch(failedReplyOf));
}
