import { expect, test } from "bun:test";
import { sliced } from "../../support/long-run.ts";
import { HEALTH_RULE_SCENES } from "./health-rule.scenes.ts";
import { IDLE_FAULT_SCENES } from "./idle-fault.scenes.ts";
import { RELAY_SCENES } from "./relay.scenes.ts";
import { SECOND_TROUBLE_SCENES } from "./second-trouble.scenes.ts";
import { GRAY_FAILURES, NETWORK_FAULTS } from "../../support/sick-cluster.ts";
import {
  PAIR_FAULTS,
  runBesideSick,
  runBrokenPair,
  runChangingFaults,
  runPlanBesideFaults,
  runStalls,
} from "./sick-node.scenes.ts";
import { SICK_NODE_SCENES } from "./sick-node-phases.scenes.ts";

test.each(sliced(GRAY_FAILURES, Object.keys(NETWORK_FAULTS)))(
  "two nodes serve as usual beside a third: %s",
  (failure) => expect(runBesideSick(1, failure)).toBe(""),
);

test.each(sliced(GRAY_FAILURES, ["25 % loss"]))(
  "two zones serve as usual beside a third: %s",
  (failure) => expect(runBesideSick(2, failure, 6)).toBe(""),
);

test.each(sliced([...PAIR_FAULTS], ["all packets"]))(
  "no call fails at a broken pair: %s",
  (fault) => expect(runBrokenPair(1, fault)).toBe(""),
);

test.each([1, 2])("the checkers hold while faults come and go, seed %d", (seed) => {
  expect(runChangingFaults(seed) + runPlanBesideFaults(seed)).toBe("");
});

test.each(Object.keys(SICK_NODE_SCENES))("%s", (name) => SICK_NODE_SCENES[name](1));

test.each(Object.keys(HEALTH_RULE_SCENES))("rule: %s", (name) => HEALTH_RULE_SCENES[name]());

test.each(Object.keys(RELAY_SCENES))("relay: %s", (name) => RELAY_SCENES[name]());

test.each(Object.keys(IDLE_FAULT_SCENES))("idle: %s", (name) => IDLE_FAULT_SCENES[name]());

test.each(Object.keys(SECOND_TROUBLE_SCENES))("beside a lossy node: %s", (name) =>
  SECOND_TROUBLE_SCENES[name](),
);

test.each(["25 % loss", "pair"])("brief stalls of two nodes fail no call: %s", (fault) =>
  expect(runStalls(2, fault)).toBe(""),
);
