/** Commands on keys in memory, through the bytes that it would take to its minter and to the disk. */
import { decodeCall, encodeCall } from "../../src/redis/call-message.ts";
import { decodeOutcome, runCall } from "../../src/redis/minted-call.ts";
import { keysOf, parseCommand } from "../../src/redis/commands/command-table.ts";
import { scriptKeysOf } from "../../src/redis/run-words.ts";
import { Words } from "../../src/redis/words.ts";
import { CommandError, Failure } from "../../src/redis/reply.ts";

export class TestKeys {
  entries = new Map();
  nowMs = 1_800_000_000_000;
  count = 0;

  /** The reply; mistakes are replies, too. */
  run(words) {
    try {
      const keys = this.#keysOf(words);
      let target = keys[0] ?? "";
      for (let tries = 0; tries <= keys.length; tries++) {
        const outcome = this.#runAt(target, [words], keys);
        if ("replies" in outcome) return outcome.replies[0];
        target = outcome.elsewhere;
      }
      return new Failure("CROSSSLOT it writes several keys");
    } catch (thrown) {
      if (thrown instanceof CommandError) return new Failure(thrown.message);
      throw thrown;
    }
  }

  /** The replies to commands that have this key only. */
  runTogether(key, commands) {
    const replies = [];
    while (replies.length < commands.length)
      replies.push(...this.#runAt(key, commands.slice(replies.length), []).replies);
    return replies;
  }

  #keysOf(words) {
    if (words[0] === "EVAL") return scriptKeysOf(new Words(words.slice(1)));
    const parsed = parseCommand(words);
    return parsed === undefined ? [] : keysOf(parsed);
  }

  #runAt(key, commands, keys) {
    const otherKeys = [...new Set(keys)].filter((k) => k !== key);
    const others = otherKeys.map((k) => ({ key: k, entry: this.#stored(k) }));
    const call = decodeCall(encodeCall({ key, commands, others }));
    const { change, result } = runCall(call, this.#stored(key), {
      nowMs: this.nowMs,
      seed: `${this.count++}`,
      bytesMax: 1024 * 1024,
      ttlMs: 0,
    });
    if (change === "deleted") this.entries.delete(key);
    else if (change !== "none") this.entries.set(key, change);
    return decodeOutcome(result);
  }

  #stored(key) {
    const entry = this.entries.get(key);
    const isOver =
      entry !== undefined && entry.expiresAtMs !== 0 && entry.expiresAtMs <= this.nowMs;
    return isOver ? undefined : entry;
  }
}
