import { expect, test } from "bun:test";
import {
  POLLING_MS_MAX,
  POLLS_MAX,
  ROUTED_MAX,
  type StageName,
  Stages,
} from "../../../src/base/concurrency/stages.ts";

function bench() {
  const clock = { nowMs: 0, monoMs: () => clock.nowMs };
  const callbacks: (() => void)[] = [];
  const turns: string[][] = [];
  const stages = new Stages(clock, (run) => callbacks.push(run));
  stages.checkPause = () => turns.push([]);
  const define = (name: StageName, then?: (items: readonly string[]) => void) =>
    stages.define<string>(name, (items) => {
      turns.at(-1)!.push(...items);
      then?.(items);
    });
  const step = (): void => {
    expect(callbacks).toHaveLength(1);
    callbacks.pop()!();
    if (turns.at(-1)!.length === 0) turns.pop();
  };
  const drain = (): string[][] => {
    while (callbacks.length > 0) step();
    return turns;
  };
  return { clock, turns, define, step, drain };
}

test("stages run in their fixed order, and items in the order of their arrival", () => {
  const { clock, define, drain } = bench();
  const names = ["reply", "receive", "route", "decide", "read", "flush"] as const;
  for (const stage of names.toReversed().map((name) => define(name)))
    for (const at of [1, 2]) stage.add(stage.name + at);
  clock.nowMs += POLLING_MS_MAX;
  expect(drain()).toEqual([names.flatMap((name) => [`${name}1`, `${name}2`])]);
});

test("replies and finished frames do not wait for the end of polling", () => {
  const { define, drain } = bench();
  for (const name of ["flush", "route", "reply"] as const) define(name).add(name);
  expect(drain()).toEqual([["reply", "flush"], ["route"]]);
});

test("an item for a later stage runs in the same turn, and any other in the next", () => {
  const { define, drain } = bench();
  const [route, flush] = [define("route"), define("flush")];
  const decide = define("decide", ([item]) => {
    if (item === "first") for (const stage of [route, decide, flush]) stage.add(stage.name);
  });
  decide.add("first");
  expect(drain()).toEqual([
    ["first", "flush"],
    ["route", "decide"],
  ]);
});

test.each([
  ["route", [ROUTED_MAX, ROUTED_MAX, 1]],
  ["decide", [2 * ROUTED_MAX + 1]],
] as const)("a burst for %s takes turns of %j", (name, lengths) => {
  const { define, drain, turns } = bench();
  const stage = define(name);
  const items = Array.from({ length: 2 * ROUTED_MAX + 1 }, (_, at) => `${at}`);
  for (const item of items) stage.add(item);
  expect(drain().map(({ length }) => length)).toEqual([...lengths]);
  expect(turns.flat()).toEqual(items);
});

test.each([
  [0, POLLS_MAX + 1],
  [POLLING_MS_MAX, 2],
])("under steady arrivals, polls of %d ms end after %d items", (pollMs, count) => {
  const { clock, define, step, turns } = bench();
  const stage = define("route");
  for (let at = 0; at < 2 * count; at++) {
    stage.add("item");
    step();
    clock.nowMs += pollMs;
  }
  expect(turns.map(({ length }) => length)).toEqual([count, count]);
});

test("a stage that throws does not strand the later ones", () => {
  const { define, drain } = bench();
  define("route", () => {
    throw new Error("broken");
  }).add("a");
  define("read").add("b");
  expect(drain).toThrow("broken");
  expect(drain()).toEqual([["a"], ["b"]]);
});
