/** The type checker runs this test: a gate for a version that every supported peer has is an error. */
import type { ClusterVersion } from "../../../../src/cluster/local/node/cluster-version.ts";
import { VERSIONS } from "../../../../src/cluster/peers/peer-protocol.ts";

export function needlessGates(version: ClusterVersion): readonly boolean[] {
  return [
    // @ts-expect-error Every supported peer has this version.
    version.hasReached(VERSIONS.min),
    // @ts-expect-error The same holds for an earlier one.
    version.hasReached(17),
    // @ts-expect-error A number that is no literal could be either.
    version.hasReached(version.target),
  ];
}
