/**
 * What a peer can do, by the first protocol version that has it. A row goes when `VERSIONS.min` reaches its version.
 */
export const CAPABILITIES = {
  /** `coordinate` has a field of flags (`writes-of-version-16.ts`). */
  writeFlags: 17,
  /** A node reads a lease, the response to a join and a question for sizes without their padding. */
  unpaddedMessages: 17,
  /** A node applies the PATCH `replace`, and counts the initial parts of a counter once. */
  wholeCrdts: 17,
  /** A node knows the topic `imports`, and marks its own imports (`node/import-marks.ts`). */
  importMarks: 17,
  /** A node reads records with write ids (`node/finished-upgrade.ts`). */
  writeIds: 17,
  /** A node knows the question `positionAfter` of a recovery point. */
  checkedPositions: 17,
  /** A node answers the question for hints in a datagram (`membership/hint-questions.ts`). */
  hintsByDatagram: 17,
} as const;

export type Capability = keyof typeof CAPABILITIES;

export function has(version: number, capability: Capability): boolean {
  return version >= CAPABILITIES[capability];
}
