/** A rolling upgrade to the default build. */
import { RELEASE_ON_THE_JIT, testRollingUpgrade } from "./rolling.ts";

testRollingUpgrade(RELEASE_ON_THE_JIT);
