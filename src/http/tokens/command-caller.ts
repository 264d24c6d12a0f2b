/** A token's permissions for Redis commands, which check each key that they touch. */
import type { CommandCaller } from "../../redis/bucket-commands.ts";
import type { Grant } from "./grant.ts";

export class TokenCaller implements CommandCaller {
  readonly #grantOf: () => Grant | undefined;
  readonly #bucket: string;

  /** @param grantOf returns `undefined` if access is unrestricted */
  constructor(grantOf: () => Grant | undefined, bucket: string) {
    this.#grantOf = grantOf;
    this.#bucket = bucket;
  }

  /** A key is the prefix of itself. */
  requirePrefix(prefix: Uint8Array, isWrite: boolean): void {
    this.grantFor(isWrite)?.requirePrefix(this.#bucket, prefix);
  }

  requireBucket(isWrite: boolean): void {
    this.grantFor(isWrite)?.requireBucket(this.#bucket);
  }

  protected grantFor(isWrite: boolean): Grant | undefined {
    const grant = this.#grantOf();
    grant?.requireRole(isWrite ? "write" : "read");
    return grant;
  }
}
