/** A coordinator that is cut off applies the vector of a context, but cannot apply single dots that it lacks. */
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
