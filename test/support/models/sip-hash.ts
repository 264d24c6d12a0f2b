/** SipHash-2-4 in 64-bit whole numbers, as its paper writes it: slow, and easy to compare with the paper. */
import { concatBytes } from "../../../src/base/bytes.ts";

const rotate = (word: bigint, count: bigint): bigint =>
  BigInt.asUintN(64, (word << count) | (word >> (64n - count)));

/** See `sipHash24` of `src/kernels/kernels-wasm.ts`. */
export function sipHash24InBigInt(
  key: Uint8Array,
  bytes: Uint8Array,
  start: number,
  end: number,
  target: Uint32Array,
): void {
  const keyWords = wordsOf(key);
  const initial = [
    ...[0x736f6d6570736575n, 0x646f72616e646f6dn],
    ...[0x6c7967656e657261n, 0x7465646279746573n],
  ];
  let [v0, v1, v2, v3] = initial.map((word, at) => word ^ keyWords[at % 2]!) as [
    ...[bigint, bigint, bigint, bigint],
  ];
  const round = (): void => {
    v0 = BigInt.asUintN(64, v0 + v1);
    v1 = rotate(v1, 13n) ^ v0;
    v0 = rotate(v0, 32n);
    v2 = BigInt.asUintN(64, v2 + v3);
    v3 = rotate(v3, 16n) ^ v2;
    v0 = BigInt.asUintN(64, v0 + v3);
    v3 = rotate(v3, 21n) ^ v0;
    v2 = BigInt.asUintN(64, v2 + v1);
    v1 = rotate(v1, 17n) ^ v2;
    v2 = rotate(v2, 32n);
  };
  const length = end - start;
  const padding = new Uint8Array(8 - (length % 8));
  padding[padding.length - 1] = length;
  for (const word of wordsOf(concatBytes(bytes.subarray(start, end), padding))) {
    v3 ^= word;
    round();
    round();
    v0 ^= word;
  }
  v2 ^= 0xffn;
  for (let count = 0; count < 4; count++) round();
  const mac = v0 ^ v1 ^ v2 ^ v3;
  target[0] = Number(mac & 0xffffffffn);
  target[1] = Number(mac >> 32n);
}

function wordsOf(bytes: Uint8Array): bigint[] {
  const view = new DataView(bytes.slice().buffer);
  return Array.from({ length: bytes.length / 8 }, (_, at) => view.getBigUint64(at * 8, true));
}
