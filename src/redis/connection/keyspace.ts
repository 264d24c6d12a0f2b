/**
 * The section `Keyspace` of `INFO`, from the size estimates of the buckets. Most clients send `INFO` whenever they
 * connect, so it waits only briefly for a new estimate unless the client has named the section.
 */
import type { CommandWorld } from "../bucket-commands.ts";

const BRIEF_WAIT_MS = 50;

export class Keyspace {
  readonly #world: CommandWorld;
  readonly #buckets: readonly string[];
  /** The latest estimates, by database. */
  #keyCounts: readonly number[] = [];

  /** @param buckets databases 0, 1, 2 and so on */
  constructor(world: CommandWorld, buckets: readonly string[]) {
    this.#world = world;
    this.#buckets = buckets;
  }

  /** After a brief wait, the renewal goes on in the background. */
  async renew(isBrief: boolean): Promise<void> {
    const { promise: waited, resolve } = Promise.withResolvers<void>();
    const timer = isBrief ? this.#world.clock.after(BRIEF_WAIT_MS, resolve) : undefined;
    await Promise.race([this.#estimate(), waited]).finally(() => timer?.cancel());
  }

  async #estimate(): Promise<void> {
    const sizes = (await this.#world.store.buckets.sizes?.(this.#buckets)) ?? [];
    this.#keyCounts = sizes.map((size) => size?.keys ?? 0);
  }

  /** Keys with an expiry are not counted apart, but parsers need all three fields. */
  lines(mayList: (bucket: string) => boolean): string[] {
    return this.#keyCounts.flatMap((keys, database) =>
      keys > 0 && mayList(this.#buckets[database]!)
        ? [`db${database}:keys=${keys},expires=0,avg_ttl=0`]
        : [],
    );
  }
}
