/** A replica can cover the dots of all values that a session has read, and still lack versions that they superseded. */
import { expect, test } from "bun:test";
import { ScriptedCluster, codeOf } from "../../../support/scripted-cluster.ts";

test.each(["stays", "is replaced"])(
  "a session does not read from a replica that has missed a deleted version, whose sibling %s",
  (sibling) => {
    const cluster = new ScriptedCluster(3);
    const [first, second, cutOff] = cluster.walk("k");
    first.setBucket("demo", { blindPut: "sibling" });
    const other = first.put("k", "other", { level: "ALL" });
    cluster.partition([first, second], [cutOff]);
    const written = first.put("k", "deleted");
    if (sibling !== "stays") cutOff.mintAlone("k", "next", { context: other.context });
    const { local } = second;
    const place = local.buckets.placeOf(local.buckets.get("demo"), new TextEncoder().encode("k"));
    cluster.run(Promise.resolve(local.data.replica.merge(place, cutOff.recordOf("k"))));
    cluster.partition([first], [second], [cutOff]);
    const level = "ONE";
    const { context } = second.delete("k", { level, context: written.context });
    const { session } = second.get("k", { level, session: "new" });
    cutOff.put("k", "last", { level, context });
    expect(codeOf(() => cutOff.get("k", { level, session }))).toBe("session-unsatisfied");
    cluster.heal();
    cluster.serving(first, second, cutOff);
    expect(cutOff.values("k", { level, session })).toEqual([
      "last",
      sibling === "stays" ? "other" : "next",
    ]);
  },
);

test("the context of a session does not go back behind a value that a blind put has dropped", () => {
  const cluster = new ScriptedCluster(3);
  const [first, second, cutOff] = cluster.walk("k");
  cluster.partition([first, second], [cutOff]);
  second.mintAlone("k", "earlier");
  cluster.pass(100);
  first.put("k", "later");
  // Only the first offer arrives, which knows nothing of the earlier value.
  const firstOffer = first.recordOf("k").filter(({ values }) => values.length > 0);
  const { buckets, data } = cutOff.local;
  const place = buckets.placeOf(buckets.get("demo"), new TextEncoder().encode("k"));
  cluster.run(Promise.resolve(data.replica.merge(place, firstOffer)));
  const level = "ONE";
  const { session, context } = first.get("k", { level, session: "new" });
  expect(codeOf(() => cutOff.get("k", { level, session }))).toBe("session-unsatisfied");
  cluster.heal();
  cluster.serving(first, second, cutOff);
  expect(cutOff.get("k", { level, session }).context).toEqual(context);
});
