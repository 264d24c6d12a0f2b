/** A hedged read of a long value, in virtual time: one body crosses the line, and its failure fails no call. */
import { describe, expect, test } from "bun:test";
import { HutchClient, type HutchClientOptions, type Send } from "../../src/client/index.ts";
import { sleep } from "../../src/client/platform/platform.ts";
import { FakeWorld, never, reply } from "./fake-world.ts";

const PIECES = 10;
const PIECE_BYTES = 10_000;
const BODY = Buffer.from('{"siblings":[]}'.padStart(PIECES * PIECE_BYTES));

interface Plan {
  readonly headMs: number;
  readonly status?: number;
  readonly fault?: "breaks" | "stalls";
}

/** The requests follow `plans` in turn, and further ones succeed. A piece of a body takes 100 ms. */
async function read(plans: readonly Plan[], options: Partial<HutchClientOptions>) {
  const world = new FakeWorld(never);
  const pieces: number[] = [];
  const send: Send = async (url, { signal }) => {
    if (url.includes("/readyz")) return reply(200, null);
    const at = pieces.push(0) - 1;
    const { headMs, status = 200, fault } = plans[at] ?? { headMs: 1 };
    await sleep(world.platform, headMs, signal);
    const pull = async (controller: ReadableStreamDefaultController): Promise<void> => {
      await sleep(world.platform, 100, signal);
      if (pieces[at] === 2 && fault === "breaks") throw new Error("connection reset");
      if (pieces[at] === 2 && fault === "stalls") await never();
      controller.enqueue(BODY.subarray(pieces[at] * PIECE_BYTES, ++pieces[at] * PIECE_BYTES));
      if (pieces[at] === PIECES) controller.close();
    };
    return new Response(new ReadableStream({ pull }), { status, headers: { "X-Node": url[7] } });
  };
  const platform = { ...world.platform, send };
  const client = new HutchClient({ urls: [], routing: "any", platform, ...options });
  await world.run(client.bucket("demo").getEntry("k"));
  return { pieces, ms: world.nowMs };
}

describe.each([1, 3])("with %d addresses", (count) => {
  const urls = ["http://a", "http://b", "http://c"].slice(0, count);

  test.each([200, 300])("the first head with %d cancels the other requests", async (status) => {
    const piecesOf = async (...heads: number[]): Promise<number[]> => {
      const plans = heads.map((headMs) => ({ headMs, status }));
      return (await read(plans, { urls })).pieces;
    };
    expect(await piecesOf(10)).toEqual([PIECES]);
    expect(await piecesOf(300, 300)).toEqual([PIECES, 0]);
    expect(await piecesOf(400, 10)).toEqual([0, PIECES]);
    expect(await piecesOf(600, 600, 600)).toEqual([PIECES, 0, 0]);
  });

  test.each(["breaks", "stalls"] as const)("a leading body that %s is retried", async (fault) => {
    for (const timeoutMs of [undefined, 6000, 60_000])
      for (const plans of [
        [{ headMs: 300, fault }, { headMs: 300 }],
        [{ headMs: 400 }, { headMs: 10, fault }],
      ]) {
        const { pieces, ms } = await read(plans, { urls, timeoutMs, retries: 1 });
        expect(pieces).toEqual([...plans.map((plan) => (plan.fault ? 2 : 0)), PIECES]);
        expect(ms).toBeLessThan(3000);
      }
  });
});
