/** The channels on which a node may have missed messages. */
import type { ChannelName } from "../../../redis/pubsub/channels.ts";

/** With this many, all channels count as lost. */
export const LOST_CHANNELS_MAX = 256;

export class LostChannels {
  readonly #names = new Map<string, ChannelName>();

  get isEmpty(): boolean {
    return this.#names.size === 0;
  }

  add(names: readonly ChannelName[]): void {
    for (const { bucket, channel } of names)
      if (this.#names.size < LOST_CHANNELS_MAX)
        this.#names.set(`${bucket}/${channel}`, { bucket, channel });
  }

  take(): readonly ChannelName[] {
    const names = [...this.#names.values()];
    this.#names.clear();
    return names;
  }
}
