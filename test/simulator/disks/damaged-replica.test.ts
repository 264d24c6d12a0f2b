/** Every kind of call meets a corrupt replica, in every kind of bucket that is stored on disk. */
import { test } from "bun:test";
import { CASES, onlyCorruptReplicaIsUp, runDamagedReplica } from "./damaged-replica.scenes.ts";

test.each(CASES)("one corrupt replica refuses no request: %j", (each) =>
  runDamagedReplica(1, each),
);

test("a write that only a corrupt replica could coordinate is refused as unavailable", () =>
  onlyCorruptReplicaIsUp(1));
