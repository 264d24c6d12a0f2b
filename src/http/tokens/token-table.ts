/**
 * Looks up tokens by digest in constant time: every digest of the table is compared, found or not,
 * and no comparison ends early.
 */
import { assert } from "../../base/assert.ts";
import { joinBytes } from "../../base/bytes.ts";
import { parseInstant } from "../../base/text/dates.ts";
import { Grant } from "./grant.ts";
import type { TokenEntry } from "./token-file.ts";

const DIGEST_BYTES = 32;
const WORDS = DIGEST_BYTES / 4;

export class TokenTable {
  /** The digests of all tokens, concatenated. */
  readonly #digests: Uint32Array;
  readonly #grants: readonly Grant[];
  readonly #entries: readonly TokenEntry[];

  constructor(entries: readonly TokenEntry[]) {
    const digests = entries.map(({ sha256 }) => Uint8Array.fromHex(sha256));
    this.#digests = new Uint32Array(joinBytes(digests).buffer);
    this.#grants = entries.map((entry) => new Grant(entry));
    this.#entries = entries;
  }

  /** Two tables have the same text if they grant the same, in whatever order. It contains the tokens' digests. */
  canonicalText(): string {
    const lines = this.#entries.map(({ id, sha256, roles, scopes, expiresAt, requestsPerSecond }) =>
      JSON.stringify([
        id,
        sha256,
        [...new Set(roles)].sort(),
        scopes?.map(({ bucket, prefix = "" }) => `${bucket}/${prefix}`).sort(),
        expiresAt && parseInstant(expiresAt),
        requestsPerSecond,
      ]),
    );
    return lines.sort().join("\n");
  }

  get size(): number {
    return this.#grants.length;
  }

  find(digest: Uint8Array): Grant | undefined {
    assert(digest.length === DIGEST_BYTES, "a digest has 32 bytes");
    const wanted = new Uint32Array(new Uint8Array(digest).buffer);
    let found = -1;
    for (let index = 0; index < this.#grants.length; index++) {
      let difference = 0;
      for (let word = 0; word < WORDS; word++)
        difference |= this.#digests[index * WORDS + word]! ^ wanted[word]!;
      // All ones where nothing differs, else zero.
      const isEqual = ((difference | -difference) >> 31) ^ -1;
      found = (isEqual & index) | (~isEqual & found);
    }
    return found < 0 ? undefined : this.#grants[found];
  }
}
