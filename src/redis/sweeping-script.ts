/**
 * Scripts that list keys and delete some of those, such as the reset of `@upstash/ratelimit`. A
 * script cannot wait for other nodes, so such a script runs on the client's node, by replay:
 *
 *   1. it runs with the replies to `SCAN` and `KEYS` that are known so far
 *   2. at a listing without a reply it is stopped; the reply is fetched, and the script runs again from its start
 *   3. when it has come to its end, the keys that it has deleted are deleted, each by itself
 *
 * Nothing changes before step 3, so a script that turns out to do anything else is refused whole.
 * It may not read values: a delete that depends on a value would have to be atomic with that read.
 */
import { Prng } from "../base/prng.ts";
import type { BucketCommands } from "./bucket-commands.ts";
import { runScript } from "./lua/script.ts";
import { Abandoned, Meter } from "./limits/meter.ts";
import { scanRefusal } from "./commands/refused-commands.ts";
import type { Reply } from "./reply.ts";
import { scriptKeysOf } from "./run-words.ts";
import { TurnWork } from "./limits/turn-work.ts";
import type { Words } from "./words.ts";

const LISTING_CALL = /call\s*\(\s*["'](?:scan|keys)["']/i;
/** With one more the script is refused. All runs of a script share one meter besides. */
const LISTINGS_MAX = 100;
const LISTED_KEY_WORK = 8;

/** Only selects the scripts that are worth a trial. Their real behaviour shows when they run. */
export function maySweep([name, source = ""]: readonly string[]): boolean {
  return name === "EVAL" && LISTING_CALL.test(source);
}

export interface Sweep {
  readonly reply: Reply;
  readonly deleted: readonly string[];
}

/** Stops a run at a command for which it has no reply. */
class Interruption extends Error {
  override readonly name = "Interruption";
  readonly words: readonly string[];

  constructor(words: readonly string[]) {
    super("the script needs a reply from other nodes");
    this.words = words;
  }
}

/**
 * `undefined` for a script that begins with another command than a listing, and so is an ordinary one.
 *
 * @param words of `EVAL`, without its name
 * @param list runs `SCAN` or `KEYS`
 */
export async function planSweep(
  { world }: BucketCommands,
  words: Words,
  list: (words: readonly string[]) => Promise<Reply>,
): Promise<Sweep | undefined> {
  const keys = scriptKeysOf(words);
  const meter = new Meter(undefined, TurnWork.of(world.clock));
  const [nowMs, seed] = [world.clock.wallMs(), world.random.u32()];
  const listings: Reply[] = [];
  for (;;) {
    const replay = new Replay(listings, meter);
    const call = (given: readonly string[]): Reply => replay.call(given);
    const host = { meter, nowMs, chance: new Prng(seed), call };
    try {
      const reply = await TurnWork.of(world.clock).run(meter, () =>
        runScript(words.text(0), keys, words.from(2 + keys.length), host),
      );
      return { reply, deleted: [...replay.deleted] };
    } catch (thrown) {
      if (!(thrown instanceof Interruption)) throw thrown;
      if (!isListing(thrown.words) && listings.length === 0) return undefined;
      if (!isListing(thrown.words)) throw new Abandoned(scanRefusal("SCAN or KEYS"));
      if (listings.length >= LISTINGS_MAX)
        throw new Abandoned(
          `ERR Cannot go on with the script: it lists keys more than ${LISTINGS_MAX} times; ` +
            "nothing is deleted; run SCAN and DEL from the client",
        );
      listings.push(await list(thrown.words));
    }
  }
}

function isListing([name]: readonly string[]): boolean {
  return name === "SCAN" || name === "KEYS";
}

/** One run. It takes the same course as the one before, because time, randomness and replies are the same. */
class Replay {
  readonly deleted = new Set<string>();
  readonly #listed = new Set<Reply>();
  readonly #listings: readonly Reply[];
  readonly #meter: Meter;
  #used = 0;

  constructor(listings: readonly Reply[], meter: Meter) {
    this.#listings = listings;
    this.#meter = meter;
  }

  call(words: readonly string[]): Reply {
    const [name, ...keys] = words;
    for (const key of keys) this.#meter.scan(64 + key.length);
    if (isListing(words) && this.#used < this.#listings.length) return this.#listing(name!);
    const isDeletion = (name === "DEL" || name === "UNLINK") && keys.length > 0;
    if (!isDeletion || !keys.every((key) => this.#listed.has(key))) throw new Interruption(words);
    const before = this.deleted.size;
    for (const key of keys) this.deleted.add(key);
    return this.deleted.size - before;
  }

  /** Without the keys that this run has deleted. */
  #listing(name: string): Reply {
    // `SCAN` returns a cursor and a list of keys, `KEYS` the list.
    const reply = this.#listings[this.#used++] as readonly Reply[];
    const found = (name === "SCAN" ? reply[1] : reply) as readonly string[];
    this.#meter.pay(LISTED_KEY_WORK * found.length);
    const left = found.filter((key) => !this.deleted.has(key));
    for (const key of left) this.#listed.add(key);
    return name === "SCAN" ? [reply[0]!, left] : left;
  }
}
