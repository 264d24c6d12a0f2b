/** Reports how close the process is to its memory limit. */
export interface MemoryPressure {
  /** New bodies should be refused. */
  readonly isOver: boolean;
  /** The memory limit of the process; absent if it is unknown. */
  readonly limitBytes?: number;
  /** True if this many more bytes may be held now. The method is absent if memory is not monitored. */
  hasRoomFor?(bytes: number): boolean;
}
