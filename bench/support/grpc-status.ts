/**
 * Finds `grpc-status` in the header blocks of one HTTP/2 connection (HPACK, RFC 7541). Huffman strings are compared
 * without decoding them. Go's encoder uses them only where they are shorter, which the digits of a status never are.
 */

const STATIC_ENTRIES = 61;
/** The default table has 4,096 bytes, and an entry takes at least 32. */
const DYNAMIC_ENTRIES_MAX = 128;
const STATUS_NAMES = ["grpc-status", "\x9a\xca\xc8\xb2\x12\x34\xda\x8f"];

export class StatusReader {
  /** The dynamic table, newest first: the value of a `grpc-status`, and undefined for another header. */
  readonly #table: (string | undefined)[] = [];

  /** Every block of the connection must pass through here, in order, because each may change the table. */
  statusIn(block: Buffer): string | undefined {
    let at = 0;
    const integer = (prefixBits: number): number => {
      const prefixMax = (1 << prefixBits) - 1;
      let value = block.readUInt8(at++) & prefixMax;
      for (let shift = 0, hasMore = value === prefixMax; hasMore; shift += 7) {
        const byte = block.readUInt8(at++);
        value += (byte & 127) << shift;
        hasMore = byte > 127;
      }
      return value;
    };
    const text = (): string => {
      const length = integer(7);
      return block.toString("latin1", at, (at += length));
    };
    let status: string | undefined;
    while (at < block.length) {
      const first = block[at]!;
      if (first >= 0x80) status = this.#entry(integer(7)) ?? status;
      else if (first >> 5 === 1)
        integer(5); // A new size of the table.
      else {
        const isIndexed = first >= 0x40;
        const name = integer(isIndexed ? 6 : 4);
        const isStatus =
          name === 0 ? STATUS_NAMES.includes(text()) : this.#entry(name) !== undefined;
        const value = text();
        if (isStatus) status = value;
        if (isIndexed && this.#table.unshift(isStatus ? value : undefined) > DYNAMIC_ENTRIES_MAX)
          this.#table.pop();
      }
    }
    return status;
  }

  #entry(index: number): string | undefined {
    return index > STATIC_ENTRIES ? this.#table[index - STATIC_ENTRIES - 1] : undefined;
  }
}
