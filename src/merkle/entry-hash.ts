/**
 * The Merkle tree hash of one entry (key and record), and the leaf of its key. Both are frozen, because all nodes of a
 * cluster must agree on them.
 *
 *   entry hash = SipHash-2-4 under the cluster's secret of
 *
 *     +--------------+--------------+---+--------------------------+
 *     | key length 4 | internal key | 0 | record                   |    records up to 512 bytes
 *     +--------------+--------------+---+--------------------------+
 *     | key length 4 | internal key | 1 | state digest of it 16    |    others
 *     +--------------+--------------+---+--------------------------+
 *
 *   leaf       = MurmurHash3 of the internal key, the low bits of its word 2, which SSTables keep as the key's tag
 *
 * The key is prefixed with its length, so no two entries have the same input. Equal states have equal bytes
 * (`causality/record.ts`), so replicas that agree have equal hashes, regardless of when they evaluate expiry. The
 * secret makes XOR safe: a client that knew the hashes could choose keys whose hashes cancel out. A malicious client
 * can still write two large values with the same digest to one key (xxHash128 has no secret), and a tree cannot tell
 * which one a replica has. That affects only the client's own key, and read repair relies on the same digest.
 *
 * Small records are hashed directly, because that is cheaper than their digest (about 170 ns against 400 ns for 150
 * bytes) and allocates nothing.
 */
import { assert } from "../base/assert.ts";
import { hashKey, sipHash24, stateDigest, kernelWriter } from "../kernels/kernels.ts";

const SECRET_BYTES = 16;
const DIRECT_BYTES_MAX = 512;
const DIRECT = 0;
const DIGESTED = 1;

const keyWords = new Uint32Array(4);

/** @param leafCount a power of two */
export function leafOf(internalKey: Uint8Array, leafCount: number): number {
  hashKey(internalKey, 0, internalKey.length, keyWords);
  return keyWords[2]! & (leafCount - 1);
}

export class EntryHasher {
  private readonly secret: Uint8Array;
  private readonly leafMask: number;
  private readonly scratch = kernelWriter();
  private readonly words = new Uint32Array(4);
  /** The result of `hash`. */
  low = 0;
  high = 0;

  /** @param leafCount a power of two */
  constructor(secret: Uint8Array, leafCount: number) {
    assert(secret.length === SECRET_BYTES, "a secret has 16 bytes");
    this.secret = secret;
    this.leafMask = leafCount - 1;
  }

  /** Sets `low` and `high`. @param record encoded */
  hash(internalKey: Uint8Array, record: Uint8Array): void {
    const { scratch, words } = this;
    scratch.reset();
    scratch.u32(internalKey.length);
    scratch.raw(internalKey);
    if (record.length <= DIRECT_BYTES_MAX) {
      scratch.u8(DIRECT);
      scratch.raw(record);
    } else {
      scratch.u8(DIGESTED);
      scratch.raw(stateDigest(record));
    }
    sipHash24(this.secret, scratch.buffer, 0, scratch.length, words);
    this.low = words[0]!;
    this.high = words[1]!;
  }

  leafOf(internalKey: Uint8Array): number {
    return leafOf(internalKey, this.leafMask + 1);
  }

  /** 32 bits that identify the secret and the leaf count. Hashers with equal fingerprints produce comparable hashes. */
  get fingerprint(): number {
    const { scratch, words } = this;
    scratch.reset();
    scratch.u32(this.leafMask);
    sipHash24(this.secret, scratch.buffer, 0, scratch.length, words);
    return words[0]!;
  }
}
