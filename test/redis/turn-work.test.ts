import { expect, test } from "bun:test";
import type { Clock } from "../../src/ports/clock.ts";
import type { MemoryPressure } from "../../src/ports/memory.ts";
import { MADE_BYTES_MAX, Meter, TURN_WORK_MAX } from "../../src/redis/limits/meter.ts";
import { TurnWork } from "../../src/redis/limits/turn-work.ts";

function started() {
  const sleeping: (() => void)[] = [];
  const sleep = () => new Promise<void>((resolve) => sleeping.push(resolve));
  const turn = TurnWork.of({ sleep } as unknown as Clock);
  const events: unknown[] = [];
  turn.memory = { hasRoomFor: (bytes) => events.push(bytes) > 0 } as MemoryPressure;
  const call = (name: string, work: number) => {
    const meter = new Meter();
    void turn.run(meter, () => (meter.pay(work), events.push(name)));
  };
  const nextTurn = async () => {
    sleeping.shift()!();
    await new Promise(setImmediate);
    return events.splice(0);
  };
  return { events, call, nextTurn };
}

test("TurnWork runs one heavy call in a turn, a newcomer first, and the memory guard between them", async () => {
  const { events, call, nextTurn } = started();
  for (const name of ["a", "b", "c"]) call(name, 2 * TURN_WORK_MAX);
  call("light", 1);
  expect(events.splice(0)).toEqual(["a"]);
  expect(await nextTurn()).toEqual([MADE_BYTES_MAX, "light", "c"]);
  expect(await nextTurn()).toEqual([MADE_BYTES_MAX, "b"]);
});

test("TurnWork serves the oldest call, too, while a heavy one arrives in every turn", async () => {
  const { call, nextTurn } = started();
  for (const name of ["a", "b", "c"]) call(name, 2 * TURN_WORK_MAX);
  const served: unknown[] = [];
  for (let turn = 0; turn < 4; turn++) {
    call(`new ${turn}`, 2 * TURN_WORK_MAX);
    served.push((await nextTurn()).at(-1));
  }
  expect(served).toEqual(["new 0", "b", "new 2", "c"]);
});

test("TurnWork does not ask the memory guard after light calls", async () => {
  const { events, call, nextTurn } = started();
  for (let count = 0; count < 101; count++) call("light", TURN_WORK_MAX / 100);
  expect(events.splice(0)).toHaveLength(101);
  expect(await nextTurn()).toEqual([]);
});
