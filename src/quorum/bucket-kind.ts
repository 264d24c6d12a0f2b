/**
 * The kinds of bucket, and their effect on a request. Code calls `kindOf` instead of testing `strong` and `cache`, and
 * the cluster has one `KeyProtocol` for each kind. Links and large values are additions to a kind.
 */
import type { BucketProperties } from "./operation.ts";

export type BucketKindName = "replicated" | "strong" | "cache";

export interface BucketKind {
  readonly name: BucketKindName;
  /** Two concurrent writes can both pass an advisory condition. */
  readonly conditions: "advisory" | "exact";
  /** Its keys can be listed, exported and watched. */
  readonly isListable: boolean;
  readonly hasSessions: boolean;
  /** Its values are on disk, with `n` replicas. */
  readonly isDurable: boolean;
  /** Concurrent versions of a key are merged. Otherwise a key has one version at a time. */
  readonly mergesVersions: boolean;
  /** The level that the kind imposes on requests that name none. */
  readonly defaultLevel: "STRONG" | "ONE" | undefined;
}

export const BUCKET_KINDS: Readonly<Record<BucketKindName, BucketKind>> = {
  replicated: {
    name: "replicated",
    conditions: "advisory",
    isListable: true,
    hasSessions: true,
    isDurable: true,
    mergesVersions: true,
    defaultLevel: undefined,
  },
  strong: {
    name: "strong",
    conditions: "exact",
    isListable: true,
    hasSessions: true,
    isDurable: true,
    mergesVersions: false,
    defaultLevel: "STRONG",
  },
  cache: {
    name: "cache",
    conditions: "exact",
    isListable: false,
    hasSessions: false,
    isDurable: false,
    mergesVersions: false,
    defaultLevel: "ONE",
  },
};

export function kindOf({ strong, cache }: Pick<BucketProperties, "strong" | "cache">): BucketKind {
  if (cache !== null) return BUCKET_KINDS.cache;
  return strong ? BUCKET_KINDS.strong : BUCKET_KINDS.replicated;
}
