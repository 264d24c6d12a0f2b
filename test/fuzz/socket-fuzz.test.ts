/** Damaged requests, byte by byte, to the real server (named cases: `test/http`). */
// Needs real time.
import { expect, test } from "bun:test";
import { freshSeed } from "../support/fresh-seeds.ts";
import { SocketRun } from "./socket-run.ts";

const SEED = freshSeed();
const CONNECTIONS = 400;

test(`damaged requests on real connections end, and the server still serves (seed ${SEED})`, async () => {
  const run = await SocketRun.start(SEED);
  try {
    await run.send(CONNECTIONS);
  } finally {
    await run.stop();
  }
  expect(run.refused).toBeGreaterThan(0);
  expect(run.answered).toBeGreaterThan(0);
});
