/** Mistakes by which a node founds a second cluster, or none. */
import type { Mistake } from "./mistake.ts";

export const MISTAKES: readonly Mistake[] = [
  {
    title: "no mistake: one list of seeds on every node",
    async run(site) {
      const machines = await site.cluster(3);
      await site.write(machines[1]!);
      await site.expectOneCluster(machines);
    },
  },
];
