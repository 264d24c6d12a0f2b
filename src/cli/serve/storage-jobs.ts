/**
 * The jobs of the store as this program runs them: workers import this module by its URL, the main thread by its name.
 */

import { zstdCompression } from "../../bun/compression.ts";
import { tidyCompression } from "../../bun/workers/tidy-compression.ts";
import { createNodeJobs } from "../../node/node-jobs.ts";
import "../../bun/native-kernels.ts";

const compression = Bun.isMainThread ? zstdCompression : tidyCompression(zstdCompression);

export const storageJobs = createNodeJobs(compression);
