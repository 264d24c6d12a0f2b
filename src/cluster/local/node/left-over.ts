/**
 * Tracks the leftover data of partitions that this node used to replicate, while it is being dropped. Nothing may be
 * stored there meanwhile, so that old data never mixes with data that returns.
 */
export class LeftOver {
  /** The names of partitions, and of buckets within partitions. */
  private readonly names = new Set<string>();

  begin(partition: number, bucket?: string): void {
    this.names.add(nameOf(partition, bucket));
  }

  end(partition: number, bucket?: string): void {
    this.names.delete(nameOf(partition, bucket));
  }

  endAll(): void {
    this.names.clear();
  }

  /** True if states of this partition may be stored here. With `bucket`, it also checks that bucket. */
  mayStore(partition: number, bucket?: string): boolean {
    if (this.names.size === 0) return true;
    return !this.names.has(nameOf(partition)) && !this.names.has(nameOf(partition, bucket));
  }
}

function nameOf(partition: number, bucket?: string): string {
  return bucket === undefined ? `${partition}` : `${partition}/${bucket}`;
}
