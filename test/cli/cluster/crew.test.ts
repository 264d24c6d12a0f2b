// Needs real time.
import { expect, spyOn, test } from "bun:test";
import { type ChildPlan, Crew } from "../../../src/cli/cluster/crew.ts";

class QuietCrew extends Crew<ChildPlan> {
  logged(): void {}
}

test("a node that somebody has started is not started once more when its pause is over", async () => {
  const crew = new QuietCrew([{ id: "n1", args: ["version"] }]);
  const node = crew.nodes[0]!;
  crew.startLater(node, 0);
  // A real process could end before the timer, on a busy machine.
  Object.defineProperty(node, "isRunning", { value: true });
  const start = spyOn(node, "start");
  await Bun.sleep(5);
  expect(start).not.toHaveBeenCalled();
});

test("a node that was to start later, twice, does not start after a stop", async () => {
  const crew = new QuietCrew([{ id: "n1", args: ["version"] }]);
  const node = crew.nodes[0]!;
  crew.startLater(node, 5);
  crew.startLater(node, 5);
  crew.stop();
  await Bun.sleep(10);
  expect(node.isRunning).toBe(false);
});
