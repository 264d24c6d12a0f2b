/** The disk reserve of the nodes of `hutch/dev`, `hutch cluster`, `hutch tour`, and `hutch` without a command. */

import type { Config } from "../../config.ts";
import type { LoadedConfig } from "../../config/load-config.ts";
import { workingSpaceBytes } from "../../storage/space-guard.ts";

/**
 * A laptop's disk is large and mostly full of other files, so the usual share of it would refuse the first write. A
 * `disk-reserve` that the user has set stays.
 */
export function withDevelopmentReserve({ config, origins }: LoadedConfig): Config {
  if (origins.diskReserveBytes !== "default") return config;
  return { ...config, diskReserveBytes: workingSpaceBytes(config) };
}
