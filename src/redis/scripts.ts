/**
 * `EVAL`, `EVALSHA` and `SCRIPT`: the scripts that this node has seen, by the SHA-1 of their text.
 * Loaded scripts are sent to the other nodes (`cluster/whole-buckets/broadcast/shared-scripts.ts`). A node that
 * has just started may not know them; clients send the text when they get `NOSCRIPT`.
 */
import { MANY } from "./commands/command.ts";
import { expectWords } from "./commands/command-table.ts";
import { compiledScript } from "./lua/script.ts";
import { CommandError, OK, type Reply } from "./reply.ts";
import { sha1Hex } from "./sha1.ts";
import { SYNTAX_ERROR, type Words, expectFlushMode } from "./words.ts";
import { cacheShareBytes } from "../ports/memory-shares.ts";
import type { MemoryPressure } from "../ports/memory.ts";

/** With one more, or beyond their share of the memory, the oldest is evicted, as if the node had been started again. */
export const SCRIPTS_MAX = 1000;

export class Scripts {
  readonly #sources = new Map<string, string>();
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(memory?: MemoryPressure) {
    this.#bytesMax = cacheShareBytes(memory, "scripts", Infinity);
  }

  /** The command with the text of its script, which a later `SCRIPT FLUSH` does not take away. @throws CommandError */
  withSource(given: readonly string[]): readonly string[] {
    const name = given[0]!.toUpperCase();
    switch (name) {
      case "EVAL":
      case "EVAL_RO":
        if (given.length > 1) this.remember(given[1]!);
        return [name, ...given.slice(1)];
      case "EVALSHA":
      case "EVALSHA_RO":
        return [name.replace("SHA", ""), this.#sourceOf(given[1]), ...given.slice(2)];
      default:
        return given;
    }
  }

  /** Returns the script's SHA-1. @throws CommandError if the script is invalid */
  remember(source: string): string {
    compiledScript(source);
    const hash = sha1Hex(source);
    if (this.#sources.has(hash)) return hash;
    this.#bytes += source.length;
    for (const [oldest, { length }] of this.#sources) {
      if (this.#sources.size < SCRIPTS_MAX && this.#bytes <= this.#bytesMax) break;
      this.#sources.delete(oldest);
      this.#bytes -= length;
    }
    this.#sources.set(hash, source);
    return hash;
  }

  /** Loads a script for clients that will call it by its SHA-1, and returns that hash. */
  protected async load(source: string): Promise<string> {
    return this.remember(source);
  }

  #sourceOf(hash = ""): string {
    const source = this.#sources.get(hash.toLowerCase());
    if (source !== undefined) return source;
    throw new CommandError("NOSCRIPT No matching script. Please use EVAL.");
  }

  /** `SCRIPT LOAD text`, `SCRIPT EXISTS hash [hash ...]`, `SCRIPT FLUSH` */
  async manage(words: Words): Promise<Reply> {
    const hashes = words.from(1);
    switch (words.upper(0)) {
      case "LOAD":
        expectWords("script|load", hashes.length, [1, 1]);
        return this.load(words.text(1));
      case "EXISTS":
        expectWords("script|exists", hashes.length, [1, MANY]);
        return hashes.map((hash) => Number(this.#sources.has(hash.toLowerCase())));
      case "FLUSH":
        expectFlushMode(words.from(1));
        this.#sources.clear();
        this.#bytes = 0;
        return OK;
      default:
        throw new CommandError(SYNTAX_ERROR);
    }
  }
}
