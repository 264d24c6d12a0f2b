/**
 * Asks Linux whether bytes of a file are in the page cache, and starts reading those that are not.
 *
 * `preadv2` with `RWF_NOWAIT` copies cached bytes and fails with `EAGAIN` at the first page that is missing. Unlike
 * `mincore`, it passes systemd's filter `@system-service`. Any other outcome counts as cached, for example on a file
 * system without the flag: the caller then reads, and meets the error if there is one.
 */
import { FFIType, type Library, ptr, toArrayBuffer } from "bun:ffi";
import { cFunctions } from "../c-library.ts";

const RWF_NOWAIT = 8;
const EAGAIN = 11;
const POSIX_FADV_RANDOM = 1;
const POSIX_FADV_WILLNEED = 3;
/**
 * The size of one call. The kernel cuts `WILLNEED` down to the device's read-ahead, which is 128
 * KiB by default.
 */
const PIECE_BYTES = 128 * 1024;

const { i32, i64, i64_fast: count, ptr: pointer } = FFIType;
const SYMBOLS = {
  preadv2: { args: [i32, pointer, i32, i64, i32], returns: count },
  posix_fadvise: { args: [i32, i64, i64, i32], returns: i32 },
  __errno_location: { args: [], returns: pointer },
} as const;

type Calls = Library<typeof SYMBOLS>["symbols"];

export class PageCache {
  readonly #calls: Calls;
  /** The errno of this thread. */
  readonly #errno: Int32Array;
  readonly #scratch = new Uint8Array(PIECE_BYTES);
  /** A `struct iovec` of the scratch bytes, in words: the address, then the length. */
  readonly #vector = new Uint32Array(new ArrayBuffer(16));

  private constructor(calls: Calls) {
    this.#calls = calls;
    this.#errno = new Int32Array(toArrayBuffer(calls["__errno_location"]()!, 0, 4)); // never null
    new BigUint64Array(this.#vector.buffer)[0] = BigInt(ptr(this.#scratch));
  }

  /** `undefined` where the C library lacks the calls, as on macOS. */
  static load(): PageCache | undefined {
    const calls = cFunctions(SYMBOLS);
    return calls && new PageCache(calls);
  }

  /** Turns read-ahead off for this descriptor. Maps and other descriptors of the file keep it. */
  expectRandomReads(descriptor: number): void {
    this.#calls.posix_fadvise(descriptor, 0, 0, POSIX_FADV_RANDOM);
  }

  has(descriptor: number, offset: number, length: number): boolean {
    for (let done = 0; done < length;) {
      this.#vector[2] = Math.min(length - done, PIECE_BYTES);
      const copied = this.#calls.preadv2(descriptor, this.#vector, 1, offset + done, RWF_NOWAIT);
      if (copied <= 0) return copied === 0 || this.#errno[0] !== EAGAIN;
      done += Number(copied);
    }
    return true;
  }

  prefetch(descriptor: number, offset: number, length: number): void {
    for (let done = 0; done < length; done += PIECE_BYTES) {
      const bytes = Math.min(length - done, PIECE_BYTES);
      this.#calls.posix_fadvise(descriptor, offset + done, bytes, POSIX_FADV_WILLNEED);
    }
  }
}
