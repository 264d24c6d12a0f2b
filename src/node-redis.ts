/** What clients of Redis on a socket are given of a node (`redis/resp-connection.ts`). */
import { messageOf } from "./base/errors.ts";
import type { Config } from "./config.ts";
import { TokenCaller } from "./http/tokens/command-caller.ts";
import type { NodePorts } from "./node-ports.ts";
import type { CommandStore, CommandWorld } from "./redis/bucket-commands.ts";
import type { RespNode } from "./redis/resp-connection.ts";
import { OpenRuns } from "./redis/open-runs.ts";
import { TurnWork } from "./redis/turn-work.ts";
import { TurnEnd } from "./redis/turn-end.ts";
import { wholeBytesMax } from "./quorum/whole-value.ts";
import { Channels } from "./redis/channels.ts";
import { NumberedCursors } from "./redis/scan-cursors.ts";
import { Scripts } from "./redis/scripts.ts";

/** The name of the command and its other words, beside the largest value. */
const WORDS_BYTES_MAX = 1024 * 1024;

type Shared = Pick<CommandWorld, "cursors" | "scripts" | "channels">;

/** What the nodes of a cluster share, for a node that has no others. */
export function sharedAlone(): Shared {
  return { cursors: new NumberedCursors(), scripts: new Scripts(), channels: new Channels() };
}

export function respNodeOf(
  config: Config,
  { clock, random, logger, access, memory }: NodePorts,
  store: CommandStore,
  { cursors, scripts, channels }: Shared,
): RespNode {
  const { requestTimeoutMs: timeoutMs, keyBytesMax, valueBytesMax, redisBuckets } = config;
  TurnWork.of(clock).memory = memory;
  return {
    world: { store, clock, random, cursors, scripts, channels, timeoutMs, keyBytesMax },
    openRuns: new OpenRuns(),
    turnEnd: new TurnEnd(clock),
    buckets: redisBuckets.split(","),
    commandBytesMax: wholeBytesMax({ valueBytesMax }) + WORDS_BYTES_MAX,
    wantsToken: access !== undefined,
    callerOf: (token, bucket) => new TokenCaller(access?.grantOf(token), bucket),
    failed: (error) => logger.error("command_failed", { reason: messageOf(error) }),
  };
}
