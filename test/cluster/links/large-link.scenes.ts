/** A bucket with a large value is linked. Invariant: the link is refused, or it is not `up` while it lacks the value. */
import { LinkedClusters, SHOP } from "../../support/linked-clusters.ts";
import type { Scenes } from "../../planted/scenes.ts";

const MIB = 1024 * 1024;

/** Returns what is wrong, or "". */
export function runLargeLink(seed: number | string): string {
  const linked = new LinkedClusters(`large link/${seed}`);
  const [eu, us] = [linked.sides[0]!, linked.sides[1]!];
  const links = [linked.linkTo(us)];
  const are = (state: string): boolean => {
    linked.world.run(12_000);
    return linked.states(eu).every((each) => each === state);
  };
  linked.patch(eu, { valueBytesMax: 32 * MIB });
  linked.put(eu, "film", "x".repeat(2 * MIB));
  linked.put(eu, "small", "x");
  linked.patch(eu, { valueBytesMax: 16 * MIB });
  const refused = linked.patch(eu, { links });
  if (refused.status !== 409 || !refused.text.includes("film"))
    return `the link is not refused: ${refused.text}`;

  // An older version has made such links.
  linked.world.runUntil(eu.clusterOf(0).local.buckets.set(SHOP, "patch", { links }));
  linked.patch(us, { links: [linked.linkTo(eu)], merge: true });
  if (!are("incomplete")) return `the link lacks a value and is ${linked.states(eu).join()}`;
  if (!eu.request(0, "/v1/links").text.includes("film")) return "the link does not name the key";
  if (linked.get(us, "small").status !== 200) return "the refused key holds up the others";
  eu.crash(0);
  eu.restart(0);
  if (!are("incomplete")) return `after a restart the link is ${linked.states(eu).join()}`;
  if (!/hutch_link_refused_keys\{.*\} 1/.test(eu.request(0, "/metrics").text))
    return "no metric counts the key";

  linked.delete(eu, "film", linked.get(eu, "film").headers.get("X-Causal-Context")!);
  return are("up") ? "" : `the value is deleted and the link is ${linked.states(eu).join()}`;
}

export const NAMED_SCENES: Scenes = {
  "large link": (seed) => runLargeLink(seed),
};
