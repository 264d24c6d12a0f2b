/** A new node with `--replace` is meant for a cluster that exists. Without seeds it would found an empty one. */
import { HutchError } from "../../base/errors.ts";
import type { Config } from "../../config.ts";
import { formatAddress } from "../../config/setting-kinds.ts";
import { coresIn } from "./core-folders.ts";

/** Call this before the data directory is created. @throws HutchError `bad-config` */
export function refuseLoneReplacement(config: Config, dataDir: string): void {
  const { replace, seeds, advertise, peer } = config;
  const own = [advertise, formatAddress(peer)];
  const isAlone = seeds.every((seed) => own.includes(formatAddress(seed)));
  if (replace === "" || !isAlone || coresIn(dataDir).length > 0) return;
  throw new HutchError(
    "bad-config",
    `Cannot replace node "${replace}": no other node is among the seeds, so this one would found an empty ` +
      "cluster; pass --seeds with the peer address of a member, or start without --replace for a new cluster",
  );
}
