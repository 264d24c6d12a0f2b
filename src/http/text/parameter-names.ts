/**
 * The names that a route knows in a query. A likely typo is refused with a suggestion, so that
 * `?tll=60` does not store a value that never expires. Others pass, because programs add some of
 * their own.
 */
import { HutchError } from "../../base/errors.ts";
import { editDistance } from "../../base/text/nearest.ts";
import type { Query } from "./query.ts";

/** Any name is allowed after this prefix. */
const FREE_PREFIX = "meta-";
/** A shorter word with two other letters is another word; so is one that begins with another. */
const TWO_WRONG_LENGTH_MIN = 5;

export class ParameterNames {
  /** Names, and of those that stand for a header also how that is written. */
  readonly #meanings: ReadonlyMap<string, string>;

  /** @param twins headers, each with the parameter that stands for it */
  constructor(names: Iterable<string>, twins: Iterable<readonly [header: string, name: string]>) {
    const meanings = new Map(twins);
    for (const name of [...meanings.values(), ...names]) meanings.set(name, name);
    this.#meanings = meanings;
  }

  get isEmpty(): boolean {
    return this.#meanings.size === 0;
  }

  /** @throws HutchError `bad-request` */
  check(query: Query): void {
    for (const name of query.names()) {
      const meant = this.#meantBy(name);
      if (meant === name) continue;
      throw new HutchError(
        "bad-request",
        `Cannot use the parameter "${name.slice(0, 64)}": want "${meant}"`,
      );
    }
  }

  /** Returns the intended name, or the name itself if it is known or resembles no known name. */
  #meantBy(name: string): string {
    if (this.#meanings.get(name) === name) return name;
    const typed = name.toLowerCase();
    if (typed.startsWith(FREE_PREFIX)) return FREE_PREFIX + name.slice(FREE_PREFIX.length);
    let best = name;
    let least = Infinity;
    for (const [spelling, meant] of this.#meanings) {
      const distance = distanceOf(typed, spelling.toLowerCase());
      if (distance < least) [best, least] = [meant, distance];
    }
    return best;
  }
}

/** Letters that are wrong; `Infinity` where it is another word. */
function distanceOf(typed: string, spelling: string): number {
  // Most names are told apart here, and a long one costs nothing.
  if (Math.abs(typed.length - spelling.length) > 2) return Infinity;
  const distance = editDistance(typed, spelling);
  const isMeant =
    distance < 2 ||
    (distance === 2 && typed.length >= TWO_WRONG_LENGTH_MIN && typed[0] === spelling[0]);
  return isMeant ? distance : Infinity;
}
