/** The baseline of one node's p99: a bare Hono handler with a synced log, under the same load. */
import { Load } from "../../src/load/load-generator.ts";
import { type Protocol, hutchProtocol } from "../../src/load/protocol.ts";
import { BUCKET, VALUE_BYTES, VALUE_WINDOWS, valueOf } from "../depth/records.ts";
import type { Rate } from "../soak/plan.ts";
import { referenceLoad } from "../soak/reference-load.ts";
import { startBareHono } from "../support/servers.ts";

/** The handler stores nothing, and returns the value of this key for every key. */
const ONLY_KEY = 0;

export interface LoadedServer {
  referenceLoad(rate: Rate): Load;
}

export async function startBareHandler(keyCount: number): Promise<LoadedServer & AsyncDisposable> {
  const server = await startBareHono({}, valueOf(ONLY_KEY).toString(), false);
  const targets = [{ hostname: "127.0.0.1", port: server.port }];
  const usual = hutchProtocol(BUCKET, VALUE_BYTES, [], VALUE_WINDOWS);
  const protocol: Protocol = { ...usual, isRight: (answer) => usual.isRight(answer, ONLY_KEY) };
  return {
    referenceLoad: (rate) => new Load({ ...referenceLoad(targets, keyCount, rate), protocol }),
    [Symbol.asyncDispose]: () => server.stop(),
  };
}
