/** A set of partitions as a bitmap, least significant bit first: the form in which messages carry it. */
export class PartitionSet {
  readonly bytes: Uint8Array;

  /** @param bytes adopted, not copied; partitions beyond its end are not in the set */
  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  static none(partitionCount: number): PartitionSet {
    return new PartitionSet(new Uint8Array(Math.ceil(partitionCount / 8)));
  }

  static only(partition: number): PartitionSet {
    const only = PartitionSet.none(partition + 1);
    only.add(partition);
    return only;
  }

  static all(partitionCount: number): PartitionSet {
    const all = PartitionSet.none(partitionCount);
    for (let partition = 0; partition < partitionCount; partition++) all.add(partition);
    return all;
  }

  /** `partition` is within the count that the set was made for. */
  add(partition: number): void {
    this.bytes[partition >> 3]! |= 1 << (partition & 7);
  }

  has(partition: number): boolean {
    const byte = partition >> 3;
    return byte < this.bytes.length && ((this.bytes[byte]! >> (partition & 7)) & 1) === 1;
  }

  hasAll(other: PartitionSet): boolean {
    return other.bytes.every((bits, at) => (bits & ~(this.bytes[at] ?? 0)) === 0);
  }

  /** In ascending order. */
  members(): number[] {
    const members: number[] = [];
    for (let partition = this.lowerBound; partition < this.upperBound; partition++)
      if (this.has(partition)) members.push(partition);
    return members;
  }

  /** No member lies below it. */
  get lowerBound(): number {
    let at = 0;
    while (at < this.bytes.length && this.bytes[at] === 0) at++;
    return 8 * at;
  }

  /** All members lie below it. */
  get upperBound(): number {
    return 8 * this.bytes.length;
  }

  get size(): number {
    const { bytes } = this;
    let size = 0;
    for (let at = 0; at < bytes.length; at++)
      for (let bits = bytes[at]!; bits !== 0; bits &= bits - 1) size++;
    return size;
  }

  get isEmpty(): boolean {
    return this.bytes.every((byte) => byte === 0);
  }
}
