/**
 * What a peer can do, by the first protocol version that has it. A row goes when `VERSIONS.min` reaches its version.
 */
export const CAPABILITIES = {
  /** The reply to a claim names the nodes whose claims may be forgotten. */
  presumedClaimants: 16,
  /** A node makes the bucket of a first Redis write strong, and serves a strong bucket that is read-only. */
  strongDatabases: 16,
  /** `coordinate` has a field of flags (`writes-of-version-16.ts`). */
  writeFlags: 17,
} as const;

export type Capability = keyof typeof CAPABILITIES;

export function has(version: number, capability: Capability): boolean {
  return version >= CAPABILITIES[capability];
}
