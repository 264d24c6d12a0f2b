/** Makes this source the release after its own, which has one more cluster version and nothing that needs it. */
import { afterAll, beforeAll } from "bun:test";
import { RELEASES } from "../../src/cluster/local/node/cluster-version.ts";
import { NODE_PARAMETERS } from "../../src/cluster/local/node/node-parameters.ts";
import { VERSIONS } from "../../src/cluster/peers/peer-protocol.ts";
import { FORMAT_BY_VERSION } from "../../src/storage/data-directory.ts";

export const OWN = { version: VERSIONS.max, release: RELEASES[VERSIONS.max] };
export const NEXT = { version: OWN.version + 1, release: "99.0.0" };

/** For the tests of the calling file or group. A node whose `announcedVersion` is `OWN.version` is not upgraded. */
export function asNextRelease(): void {
  const announce = (max: number): void => {
    Object.assign(VERSIONS, { max });
    Object.assign(NODE_PARAMETERS, { announcedVersion: max });
  };
  beforeAll(() => {
    announce(NEXT.version);
    Object.assign(RELEASES, { [NEXT.version]: NEXT.release });
    Object.assign(FORMAT_BY_VERSION, { [NEXT.version]: FORMAT_BY_VERSION[OWN.version] + 1 });
  });
  afterAll(() => {
    announce(OWN.version);
    for (const table of [RELEASES, FORMAT_BY_VERSION]) Reflect.deleteProperty(table, NEXT.version);
  });
}
