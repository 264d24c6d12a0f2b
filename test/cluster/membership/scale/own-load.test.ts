import { expect, test } from "bun:test";
import { Metrics } from "../../../../src/base/telemetry/metrics.ts";
import {
  LOAD_ANSWER,
  LOAD_QUESTION,
} from "../../../../src/cluster/membership/scale/load-message.ts";
import { OwnLoad } from "../../../../src/cluster/membership/scale/own-load.ts";
import type { LoadMeter } from "../../../../src/ports/load-meter.ts";
import { makeLocalNode } from "../../../harness/parts/local-node.ts";
import { ManualClock } from "../../../harness/fakes/manual-clock.ts";

const MIB = 2 ** 20;
const disk = { space: () => ({ freeBytes: 30 * MIB, totalBytes: 1000 * MIB }) };
const memory = { isOver: false, limitBytes: 64 * MIB };
const QUESTION = LOAD_QUESTION.encode({ spanSeconds: 2, spanCount: 3 });

function ownLoad(load?: LoadMeter) {
  const clock = new ManualClock();
  const node = makeLocalNode({ clock });
  Object.assign(node.store, { stats: () => ({ usedBytes: 10 * MIB }) });
  const metrics = new Metrics();
  const own = new OwnLoad(node, { disk, memory, ...(load && { load }) }, metrics);
  const ask = async () => LOAD_ANSWER.decode(await own.topics.load!(QUESTION, "", 1000));
  return { clock, metrics, own, ask };
}

test("OwnLoad measures every second, and tells of whole spans", async () => {
  let busy = 0;
  const meter = { measure: () => ({ busy, memory: 0.25 }), idleCores: () => 1.5 };
  const { clock, metrics, own, ask } = ownLoad(meter);
  const times = metrics.histogram("hutch_http_kv", "x", "operation").of("read");
  metrics.histogram("hutch_other", "x").of().record(1);
  own.start();
  for (busy of [0.1, 0.2, 0.3, 0.5, 0.7]) {
    for (let request = 0; request < busy * 100; request++) times.record(1);
    clock.advance(1000);
  }
  expect(await ask()).toEqual({
    spans: [
      { busy: 0.6, requests: 60, memory: 0.25 },
      { busy: 0.25, requests: 25, memory: 0.25 },
    ],
    bytes: 10 * MIB,
    // 30 are free; what others have does not count.
    diskBytes: 40 * MIB,
    memoryBytes: 64 * MIB,
    hints: 0,
    settledSeconds: 5,
    idleCores: 1.5,
  });
  own.stop();
  clock.advance(10_000);
  expect((await ask()).spans).toHaveLength(2);
});

test("OwnLoad says that it does not know where nobody measures", async () => {
  const { clock, own, ask } = ownLoad();
  own.start();
  clock.advance(5000);
  await expect(ask()).rejects.toMatchObject({ code: "not-implemented" });
});

test("OwnLoad refuses questions for no time, for more than it keeps, and for more than it may answer", async () => {
  const { own } = ownLoad({ measure: () => ({ busy: 0, memory: 0 }), idleCores: () => 1 });
  for (const [spanSeconds, spanCount] of [
    [0, 1],
    [1, 0],
    [3601, 1],
    [1, 31],
  ] as const) {
    const question = LOAD_QUESTION.encode({ spanSeconds, spanCount });
    await expect(own.topics.load!(question, "", 1000)).rejects.toThrow(/is not in 1\.\./);
  }
});
