/** A rolling upgrade from each release but that of `rolling-jit.test.ts`. */
import { basename } from "node:path";
import { RELEASES } from "./releases.ts";
import { RELEASE_ON_THE_JIT, testRollingUpgrade } from "./rolling.ts";

for (const release of RELEASES.map((path) => basename(path)))
  if (release !== RELEASE_ON_THE_JIT) testRollingUpgrade(release);
