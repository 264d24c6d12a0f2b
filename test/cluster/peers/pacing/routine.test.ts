import { expect, test } from "bun:test";
import { Routine } from "../../../../src/cluster/peers/pacing/routine.ts";
import { settle } from "../../../support/peer-pair.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";

const PAUSE_MS = 1000;

/** Work that ends when the test says so. */
class Work {
  readonly clock = new ManualClock();
  begun = 0;
  end: () => void = () => undefined;
  readonly routine = new Routine(this.clock, PAUSE_MS, () => {
    this.begun++;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.end = resolve;
    return promise;
  });
}

test("a routine pauses from the end of one time to the beginning of the next", async () => {
  const work = new Work();
  work.routine.start();
  work.clock.advance(PAUSE_MS - 1);
  expect(work.begun).toBe(0);
  work.clock.advance(1);
  work.clock.advance(10 * PAUSE_MS);
  expect(work.begun).toBe(1);
  work.end();
  await settle();
  work.clock.advance(PAUSE_MS);
  expect(work.begun).toBe(2);
});

test("a routine that is stopped begins no more, also where its work ends later", async () => {
  const [waiting, working] = [new Work(), new Work()];
  waiting.routine.start();
  void working.routine.run();
  for (const { routine } of [waiting, working]) routine.stop();
  working.end();
  await settle();
  for (const { clock } of [waiting, working]) clock.advance(10 * PAUSE_MS);
  expect([waiting.begun, working.begun]).toEqual([0, 1]);
});
