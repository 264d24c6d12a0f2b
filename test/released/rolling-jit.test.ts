/** A rolling upgrade to the default build (`scripts/test-run/builds.ts`), with TLS and a cluster key. */
// Needs real time.
import { PREVIOUS_RELEASE } from "./releases.ts";
import { testRollingUpgrade } from "./rolling.ts";

testRollingUpgrade(PREVIOUS_RELEASE, { hasTls: true });
