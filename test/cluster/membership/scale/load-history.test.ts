import { expect, test } from "bun:test";
import { LoadHistory } from "../../../../src/cluster/membership/scale/load-history.ts";

const SECONDS_KEPT = 3600;
const spanOf = (busy: number) => ({ busy, requests: busy * 100, memory: busy / 10 });
const busyOf = (spans: readonly { busy: number }[]): number[] =>
  spans.map(({ busy }) => Math.round(busy * 100) / 100);

test("LoadHistory.spans() averages whole spans, the newest first", () => {
  const history = new LoadHistory(5000);
  expect(history.spans(1000, 30)).toEqual([]);
  for (let second = 1; second <= 5; second++) history.note(5000 + second * 1000, spanOf(second));
  expect(busyOf(history.spans(1000, 30))).toEqual([5, 4, 3, 2, 1]);
  expect(busyOf(history.spans(1000, 2))).toEqual([5, 4]);
  expect(busyOf(history.spans(2000, 30))).toEqual([4.5, 2.5]);
  expect(busyOf(history.spans(6000, 30))).toEqual([]);
  expect(history.spans(2000, 1)[0]!.requests).toBeCloseTo(450);
  // What it held all the time.
  expect(history.spans(2000, 1)[0]!.memory).toBeCloseTo(0.4);
});

test("LoadHistory.note() gives seconds that were missed what was measured over them", () => {
  const history = new LoadHistory(0);
  history.note(1001, spanOf(1));
  history.note(1900, spanOf(9)); // its second is not over
  history.note(4100, spanOf(3));
  expect(busyOf(history.spans(1000, 30))).toEqual([3, 3, 3, 1]);
});

test("LoadHistory keeps an hour, also after standing still for days", () => {
  const history = new LoadHistory(0);
  for (let second = 1; second <= 2 * SECONDS_KEPT; second++)
    history.note(second * 1000, spanOf(second <= SECONDS_KEPT ? 7 : 2));
  expect(busyOf(history.spans(120_000, 99))).toEqual(Array.from({ length: 30 }, () => 2));
  history.note(1e10, spanOf(4));
  expect(busyOf(history.spans(120_000, 99))).toEqual(Array.from({ length: 30 }, () => 4));
});
