import { test } from "bun:test";
import { restartsBehindPartition } from "./leaving.scenes.ts";

test("a node that restarts behind a network partition still delivers its last acknowledgement", () =>
  restartsBehindPartition(1));
