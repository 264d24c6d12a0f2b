/** Measures a node's utilization of its machine. The simulated world has no such meter. */
export interface LoadMeter {
  /** The usage since the previous call. */
  measure(): Usage;
  /** The number of idle cores of the machine, averaged over the last minute. */
  idleCores(): number;
}

export interface Usage {
  /** The utilization of the thread that serves requests; 1 if it is saturated. */
  readonly busy: number;
  /** The used fraction of the process's memory limit, without pages of mapped files. */
  readonly memory: number;
}
