/** `PUBLISH` and `PUBSUB`. A token's rights apply to the name of a channel as they do to a key. */
import type { Clock } from "../../ports/clock.ts";
import { bytesOfText } from "../byte-text.ts";
import { type Channels, NAMES_MAX } from "./channels.ts";
import { expectWords } from "../commands/command-table.ts";
import { fixedPrefixOf, matcherOf } from "../glob.ts";
import { CommandError, type Reply } from "../reply.ts";
import type { Words } from "../words.ts";

export const CHANNEL_BYTES_MAX = 1024;
export const MESSAGE_BYTES_MAX = 1024 * 1024;
/**
 * The work limit of `PUBSUB CHANNELS`: the bytes of the names times those of the pattern from its
 * first wildcard on.
 */
const MATCH_WORK_MAX = 8 * 1024 * 1024;

/** The channels of one bucket, as one client may use them. */
export interface ChannelScope {
  readonly bucket: string;
  readonly world: { readonly channels: Channels; readonly clock: Clock };
  readonly caller: { requirePrefix(prefix: Uint8Array, isWrite: boolean): void };
}

/** @throws CommandError, HutchError `forbidden` */
export function expectChannel(
  { caller }: ChannelScope,
  name: string,
  prefix: string,
  isWrite: boolean,
): void {
  if (name.length > CHANNEL_BYTES_MAX)
    throw new CommandError(
      `ERR Cannot use a channel name of ${name.length} bytes: want at most ${CHANNEL_BYTES_MAX}`,
    );
  caller.requirePrefix(bytesOfText(prefix), isWrite);
}

export async function publish(scope: ChannelScope, words: Words): Promise<Reply> {
  const [channel, text] = [words.text(0), words.text(1)];
  expectChannel(scope, channel, channel, true);
  if (text.length > MESSAGE_BYTES_MAX)
    throw new CommandError(
      `ERR Cannot publish ${text.length} bytes: want at most ${MESSAGE_BYTES_MAX}`,
    );
  return scope.world.channels.publish({ bucket: scope.bucket, channel, text });
}

/** `PUBSUB NUMSUB [channel ...]`, `PUBSUB CHANNELS [pattern]`, `PUBSUB NUMPAT` */
export async function aboutChannels(scope: ChannelScope, words: Words): Promise<Reply> {
  const { bucket, world } = scope;
  switch (words.upper(0)) {
    case "NUMSUB": {
      const names = words.from(1);
      if (names.length > NAMES_MAX) throw tooMany();
      for (const name of names) expectChannel(scope, name, name, false);
      const counts = await world.channels.count(bucket, names);
      return names.flatMap((name, at) => [name, counts[at] ?? 0]);
    }
    case "CHANNELS":
      expectWords("pubsub|channels", words.length - 1, [0, 1]);
      return activeChannels(scope, words.length > 1 ? words.text(1) : "*");
    case "NUMPAT":
      expectWords("pubsub|numpat", words.length - 1, [0, 0]);
      expectChannel(scope, "", "", false);
      return (await world.channels.names("pattern", bucket, "")).length;
    default:
      throw new CommandError("ERR Cannot run this form of PUBSUB; use NUMSUB, CHANNELS or NUMPAT");
  }
}

async function activeChannels(scope: ChannelScope, pattern: string): Promise<Reply> {
  const prefix = fixedPrefixOf(pattern);
  expectChannel(scope, pattern, prefix, false);
  const names = await scope.world.channels.names("channel", scope.bucket, prefix);
  const work = names.reduce((sum, name) => sum + name.length, 0) * (pattern.length - prefix.length);
  if (names.length > NAMES_MAX || work > MATCH_WORK_MAX) throw tooMany();
  return names.filter(matcherOf(pattern));
}

function tooMany(): CommandError {
  return new CommandError(
    "ERR Cannot list so many channels at once; request fewer, or use a longer prefix",
  );
}
