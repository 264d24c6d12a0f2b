// Needs real time.
import { expect, spyOn, test } from "bun:test";
import { TourCluster } from "../../../src/cli/tour/tour-cluster.ts";

test("to kill a node that has died by itself kills nothing else", async () => {
  const cluster = new TourCluster();
  const killed = spyOn(process, "kill").mockReturnValue(true);
  try {
    await cluster.kill(1);
    expect(killed).not.toHaveBeenCalled();
  } finally {
    killed.mockRestore();
    cluster.removeNow();
  }
});

test("no node has a port of another one, whatever chance says", () => {
  const random = spyOn(Math, "random").mockReturnValueOnce(0.5).mockReturnValueOnce(0.5);
  try {
    const cluster = new TourCluster();
    cluster.removeNow();
    const ports = cluster.nodes.flatMap(({ plan }) => [plan.listen, plan.peer]);
    expect(new Set(ports).size).toBe(6);
  } finally {
    random.mockRestore();
  }
});
