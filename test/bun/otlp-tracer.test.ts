// Needs real time.
import { expect, test } from "bun:test";
import { OtlpTracer } from "../../src/bun/tracer/otlp-tracer.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { ManualClock } from "../harness/fakes/manual-clock.ts";

const HOUR_MS = 3_600_000;
const HOUR_NS = BigInt(HOUR_MS) * 1_000_000n;

test("spans tell the time of the wall clock, however it came to be another, and their own length", async () => {
  const clock = new ManualClock();
  const spans: { startTimeUnixNano: string; endTimeUnixNano: string }[] = [];
  const collector = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: async (request) => {
      const { resourceSpans } = (await request.json()) as any;
      spans.push(...resourceSpans[0].scopeSpans[0].spans);
      return new Response("{}");
    },
  });
  const resource = { version: "1", nodeId: "n1", cluster: "c" };
  const url = `http://127.0.0.1:${collector.port}/`;
  const tracer = new OtlpTracer({ url, ratio: 1, resource, logger: silentLogger, clock });
  const startNs = BigInt(clock.wallMs()) * 1_000_000n;
  for (const leapMs of [0, HOUR_MS, -HOUR_MS]) {
    const span = tracer.request("GET", null, null)!;
    clock.advance(0.25);
    clock.stepWall(leapMs);
    span.end();
  }
  tracer.request("GET", null, null)!.end();
  await tracer.stop();
  await collector.stop(true);
  const times = spans.map(({ startTimeUnixNano, endTimeUnixNano }) => [
    BigInt(startTimeUnixNano) - startNs,
    BigInt(endTimeUnixNano) - BigInt(startTimeUnixNano),
  ]);
  expect(times).toEqual([
    [0n, 250_000n],
    [250_000n, 250_000n],
    [HOUR_NS + 500_000n, 250_000n],
    [750_000n, 0n],
  ]);
});
