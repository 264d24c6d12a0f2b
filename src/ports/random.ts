/** Randomness: the operating system's generator in the real world, and a seeded stream in the simulated one. */
export interface Random {
  /** Uniform in 0..2^32-1. */
  u32(): number;
  /** `length` random bytes, good enough for secrets in the real world. */
  bytes(length: number): Uint8Array;
}
