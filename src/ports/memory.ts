/** Reports how close the process is to its memory limit. */
export interface MemoryPressure {
  /** New bodies should be refused. */
  readonly isOver: boolean;
  /** The memory limit of the process; absent if it is unknown. */
  readonly limitBytes?: number;
  /** The memory of the process without mapped files, at the last check; absent if it is unknown. */
  readonly heldBytes?: number;
  /** Set while the memory has been too short for writes for several seconds. */
  readonly shortage?: MemoryShortage | undefined;
  /** Registers a cache for the life of the node. `release` drops its contents when the memory is short. */
  onShortage?(release: () => void): void;
  /**
   * Registers the owner of mapped files for the life of the node. From the first time that their page tables make the
   * memory short, `limit` is called every second with the bytes that may stay mapped.
   */
  onMapLimit?(limit: (mappedBytesMax: number) => void): void;
  /** Reports a large piece of garbage, which an idle node would not collect by itself. */
  noteFreed?(bytes: number): void;
  /** Reports bytes that have only passed through the node. They become garbage faster than a timer would notice. */
  noteCarried?(bytes: number): void;
  /** True if this many more bytes may be held now. The method is absent if memory is not monitored. */
  hasRoomFor?(bytes: number): boolean;
  /** Like `hasRoomFor`, but in a shortage the caches give way first, so the caller must not be using one. */
  makeRoomFor?(bytes: number): boolean;
}

export interface MemoryShortage {
  readonly heldBytes: number;
  readonly limitBytes: number;
}
