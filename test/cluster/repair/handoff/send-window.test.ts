import { expect, test } from "bun:test";
import {
  SendWindow,
  WINDOW_COUNT_MAX,
  WINDOW_COUNT_MIN,
} from "../../../../src/cluster/repair/handoff/send-window.ts";
import { settled } from "../../../support/hint-world.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";

/** How many records are sent in each round trip, where the round trips take these times. */
async function sizesOf(roundTripsMs: readonly number[]): Promise<number[]> {
  const clock = new ManualClock();
  const window = new SendWindow(clock);
  const waiting: (() => void)[] = [];
  const sendForEver = async () => {
    for (;;) {
      await window.untilRoomFor(1);
      void window.carry(1, () => new Promise<void>((acknowledge) => waiting.push(acknowledge)));
    }
  };
  void sendForEver();
  const sizes: number[] = [];
  for (const roundTripMs of roundTripsMs) {
    await settled();
    sizes.push(waiting.length);
    clock.advance(roundTripMs);
    for (const acknowledge of waiting.splice(0)) acknowledge();
  }
  return sizes;
}

test("SendWindow doubles up to its maximum, on a long link too", async () => {
  const sizes = await sizesOf(Array(9).fill(200));
  expect(sizes).toEqual([4, 8, 16, 32, 64, 128, 256, WINDOW_COUNT_MAX, WINDOW_COUNT_MAX]);
});

test("SendWindow is halved once per round trip while acknowledgements are late", async () => {
  const sizes = await sizesOf([1, 1, 1, 100, 100, 100, 100, 100]);
  expect(sizes).toEqual([4, 8, 16, 32, 16, 8, WINDOW_COUNT_MIN, WINDOW_COUNT_MIN]);
});
