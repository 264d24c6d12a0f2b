/** The buckets and keys that the options of a restore select. */

import { equalBytes, startsWith, utf8 } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import { checkBucket, splitAddress } from "../console/connect.ts";
import type { Options } from "../console/option-values.ts";
import { visible } from "../console/terminal.ts";

export class Selection {
  /** Empty for all buckets. */
  readonly buckets: readonly string[];
  /** The whole key for `--key`, and empty for all keys. */
  readonly prefix: string;
  /** The value of `--key`. */
  readonly address: string | undefined;
  readonly #prefixBytes: Uint8Array;

  constructor(options: Options) {
    this.address = options["key"] === undefined ? undefined : String(options["key"]);
    const one = this.address === undefined ? undefined : splitAddress(this.address);
    this.buckets = one === undefined ? bucketsIn(options) : [one.bucket];
    this.prefix = one?.key ?? String(options["prefix"] ?? "");
    this.#prefixBytes = utf8(this.prefix);
    const needy = ["prefix", "as", "overwrite"].find((name) => options[name] !== undefined);
    if (needy !== undefined && this.buckets.length === 0)
      throw new HutchError(
        "usage",
        `Cannot use --${needy} for all buckets; pass --bucket NAME too`,
      );
    if (options["as"] === undefined) return;
    if (this.buckets.length > 1)
      throw new HutchError("usage", "Cannot use --as for several buckets; pass one --bucket");
    checkBucket(String(options["as"]));
  }

  get hasAllKeys(): boolean {
    return this.prefix === "";
  }

  has(key: Uint8Array): boolean {
    if (this.address === undefined) return startsWith(key, this.#prefixBytes);
    return equalBytes(key, this.#prefixBytes);
  }

  /** `key "users/bob"`, or `a key that begins with "eu/"` */
  get text(): string {
    if (this.address !== undefined) return `key "${visible(this.address)}"`;
    return `a key that begins with "${visible(this.prefix)}"`;
  }
}

function bucketsIn({ bucket }: Options): readonly string[] {
  return Array.isArray(bucket) ? bucket.flatMap((names) => String(names).split(",")) : [];
}
