/** Three clusters that hold keys become a group pair by pair, and one of them leaves. */
import type { FindingsReport } from "../../../src/administration/findings.ts";
import type { SimCluster } from "../../../src/simulator/cluster.ts";
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import type { Scenes } from "../../planted/scenes.ts";

const FLAGS = {
  requestTimeoutMaxMs: "2s",
  hintTtlMs: "3s",
  driftMaxMs: "1s",
  gcDelayMs: "7s",
  linkTimeoutMs: "1s",
  linkCheckMs: "1s",
};
const GREETED_MS = 5000;
const COLLECTED_MS = 40_000;

/** Returns the first violation, or "". */
export function runLinkGroup(seed: number): string {
  const all = new LinkedClusters(`group/${seed}`, ["eu", "us", "ap"], FLAGS, 2);
  const { world, sides } = all;
  const [eu, us, ap] = sides as [SimCluster, SimCluster, SimCluster];
  const link = (side: SimCluster, ...others: SimCluster[]): boolean => {
    const { status } = all.patch(side, { links: others.map((other) => all.linkTo(other)) });
    world.run(GREETED_MS);
    return status === 200;
  };
  const reportsGap = (side: SimCluster): boolean =>
    side
      .json<FindingsReport>(0, "/v1/cluster/findings")
      .findings.some(({ code }) => code === "link-missing");

  for (const key of ["kept", "deleted"]) all.put(eu, key, "x");
  if (!(link(eu, us, ap) && link(us, eu) && link(ap, eu))) return "an empty cluster is refused";
  all.delete(eu, "deleted", all.get(eu, "deleted").headers.get("X-Causal-Context")!);
  if (!sides.every(reportsGap)) return "a cluster does not report the missing pair";

  if (!(link(us, eu, ap) && link(ap, eu, us))) return "the last pair is refused";
  world.run(COLLECTED_MS);
  if (sides.some(reportsGap)) return "a complete group has a finding";
  if (sides.some((side) => side.stateOf(0, SHOP, "deleted").some((hash) => hash !== "")))
    return "a complete group keeps its tombstone";
  all.put(us, "paid", "x", { "X-Consistency": "EACH_QUORUM" });
  if (all.get(ap, "paid").text !== "x") return "EACH_QUORUM has missed a cluster";

  link(ap);
  link(us, eu);
  return link(us, eu, ap) ? "a cluster that has left is merged unasked" : "";
}

export const NAMED_SCENES: Scenes = {
  "link group": (seed) => runLinkGroup(seed),
};
