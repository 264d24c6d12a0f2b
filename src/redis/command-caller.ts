/** The client of a Redis command, as the commands see it: its permissions, and its share of the node. */

export interface CommandCaller {
  /** For all keys that start with `prefix`; a key is the prefix of itself. @throws HutchError `forbidden` */
  requirePrefix(prefix: Uint8Array, isWrite: boolean): void;
  /** For a command without keys: the role, and some key of the bucket. @throws HutchError `forbidden` */
  requireBucket(isWrite: boolean): void;
  /** Is told the estimated cost of each operation, for admission control. */
  addCost?(costMs: number): void;
  /** See `WriteRequest`. The port leaves it out, because its databases always exist. */
  readonly needsBucket?: boolean;
  /** See `ReadRequest`. */
  readonly onShortage?: (() => void) | undefined;
  /** Runs `work`, and records it in the audit log under the name `act`. */
  audited<Result>(act: string, work: () => Promise<Result>): Promise<Result>;
}
