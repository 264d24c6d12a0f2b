/** Whom a request for a strong key asks next, and what the client hears in the end. */
import { expect, test } from "bun:test";
import { type ErrorCode, HutchError } from "../../src/base/errors.ts";
import { promised, settle } from "../../src/base/concurrency/waiter.ts";
import { utf8 } from "../../src/base/bytes.ts";
import { PeerError } from "../../src/cluster/peers/peer-messages.ts";
import { pendingWrite } from "../../src/cluster/keys/request/pending-write.ts";
import { askLeaders } from "../../src/cluster/keys/strong/leader-route.ts";
import { StrongCopy } from "../../src/cluster/keys/strong/strong-copy.ts";
import { StrongRoute } from "../../src/cluster/keys/strong/strong-route.ts";
import { emptyWrite } from "../../src/quorum/operation.ts";
import { levelConsistency } from "../../src/quorum/parse-consistency.ts";
import { makeLocalNode } from "../harness/parts/local-node.ts";
import { codeOf } from "../harness/parts/one-node.ts";

const OTHER = "00000000000000b2";

/** The other node is silent, and this one refuses: what a write hears, or a read. */
function afterSilence(refusal: ErrorCode, kind: "put" | "read"): Promise<unknown> {
  const node = makeLocalNode({});
  const copies = new StrongCopy(node);
  copies.leaderElsewhere = () => OTHER;
  const place = node.buckets.placeOf(node.buckets.get("s"), utf8("k"));
  const ask = (asked: string): Promise<never> =>
    Promise.reject(
      asked === OTHER ? new PeerError("unknown", "timeout", OTHER) : new HutchError(refusal, "no"),
    );
  if (kind === "read")
    return codeOf(askLeaders(copies, place, "node", node.clock.monoMs() + 1000, ask));
  const put = emptyWrite("put", levelConsistency("STRONG", 3, true), 1000);
  const write = pendingWrite(
    node.clock,
    place,
    utf8("k"),
    { ...put, idempotencyKey: "once" },
    1000,
  );
  return codeOf(
    promised((waiter) => {
      const route = new StrongRoute({ copies }, write, "node", waiter);
      route.forward = (leader) => settle(route, ask(leader));
      route.decideHere = () => settle(route, ask(node.id));
      route.begin();
    }),
  );
}

test.each(["precondition-failed", "wrong-type", "value-too-large", "unavailable"] as const)(
  "%s is no answer to a write that another node may still do",
  async (refusal) => {
    expect(await afterSilence(refusal, "put")).toBe("write-indeterminate");
  },
);

test("a read hears what was refused", async () => {
  expect(await afterSilence("data-corrupt", "read")).toBe("data-corrupt");
  expect(await afterSilence("internal", "read")).toBe("internal");
});

test("a node that is no replica any more makes the key unavailable, and is no internal error", async () => {
  expect(await afterSilence("not-owner", "read")).toBe("unavailable");
});
