/** A rolling upgrade from each release but that of `rolling-jit.test.ts`. */
import { basename } from "node:path";
import { sliced } from "../support/long-run.ts";
import { RELEASES } from "./releases.ts";
import { RELEASE_ON_THE_JIT, testRollingUpgrade } from "./rolling.ts";

/** 0.3.0 and 0.4.0 have the storage formats of their neighbours, so only the long run upgrades from them. */
const LEFT_OUT: readonly string[] = [RELEASE_ON_THE_JIT, ...sliced([], ["63d81f5", "7176083"])];

for (const release of RELEASES.map((path) => basename(path)))
  if (!LEFT_OUT.includes(release)) testRollingUpgrade(release);
