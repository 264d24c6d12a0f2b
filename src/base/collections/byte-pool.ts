/**
 * Short-lived byte arrays as parts of a larger buffer. An array of its own costs an allocation outside the heap and a
 * finalizer as soon as a view of it is taken. No part is handed out twice, and a buffer is freed with its last part.
 */
const POOL_BYTES = 64 * 1024;
const PART_BYTES_MAX = POOL_BYTES / 4;

let pool = new ArrayBuffer(0);
let usedBytes = 0;

export function pooledBytes(length: number): Uint8Array {
  if (length > PART_BYTES_MAX) return new Uint8Array(length);
  if (usedBytes + length > pool.byteLength) {
    pool = new ArrayBuffer(POOL_BYTES);
    usedBytes = 0;
  }
  usedBytes += length;
  return new Uint8Array(pool, usedBytes - length, length);
}

export function pooledCopy(bytes: Uint8Array): Uint8Array {
  const copy = pooledBytes(bytes.length);
  copy.set(bytes);
  return copy;
}
