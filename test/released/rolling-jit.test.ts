/** A rolling upgrade to the default build, with TLS between the nodes. */
import { RELEASE_ON_THE_JIT, testRollingUpgrade } from "./rolling.ts";

testRollingUpgrade(RELEASE_ON_THE_JIT, { hasTls: true });
