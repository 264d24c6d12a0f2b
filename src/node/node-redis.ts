/** The part of a node that Redis connections use (`redis/connection/resp-connection.ts`). */
import type { Config } from "../config.ts";
import type { HttpServices } from "../http/exchange/services.ts";
import { CommandGate } from "../http/gate/command-gate.ts";
import { redisBucketsOf } from "./node-config.ts";
import type { RespNode } from "../redis/connection/resp-connection.ts";
import { Keyspace } from "../redis/connection/keyspace.ts";
import { OpenRuns } from "../redis/connection/open-runs.ts";
import { TurnWork } from "../redis/limits/turn-work.ts";
import { TurnEnd } from "../redis/connection/turn-end.ts";
import { wholeBytesMax } from "../quorum/whole-value.ts";
import type { ScanCursors } from "../redis/scan-cursors.ts";

/** The allowance for a command's name and other arguments, in addition to the largest value. */
const WORDS_BYTES_MAX = 1024 * 1024;

export function respNodeOf(config: Config, services: HttpServices, cursors: ScanCursors): RespNode {
  const store = services.kv.redis;
  const { clock, random, scripts, channels, access, readGuard: guard } = services;
  const { requestTimeoutMs: timeoutMs, redisKeyBytesMax: keyBytesMax, valueBytesMax } = config;
  const turnWork = TurnWork.of(clock);
  turnWork.memory = services.memory;
  turnWork.workMax = config.redisWorkMax;
  const limits = { timeoutMs, keyBytesMax, multiKey: config.redisMultiKey };
  const world = { store, clock, random, cursors, scripts, channels, guard, ...limits };
  const buckets = redisBucketsOf(config);
  return {
    world,
    openRuns: new OpenRuns(),
    turnEnd: new TurnEnd(clock),
    buckets,
    memory: services.memory,
    keyspace: new Keyspace(world, buckets),
    commandBytesMax: wholeBytesMax({ valueBytesMax }) + WORDS_BYTES_MAX,
    wantsToken: access !== undefined,
    gateOf: (clientAddress) => new CommandGate(services, clientAddress),
  };
}
