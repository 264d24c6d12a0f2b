/** The command for a data directory that does not open. */

import { resolve } from "node:path";
import { HutchError } from "../../base/errors.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import { RepairableError } from "../../storage/repairable.ts";

/** Returns any other error as it is. The path is absolute, because a service has another working directory. */
export function withRepairAdvice(thrown: unknown, dataDir: string): unknown {
  if (!(thrown instanceof RepairableError)) return thrown;
  const command = `hutch repair --data-dir ${shellWord(resolve(dataDir))}`;
  const advice = thrown.losesWrites
    ? `\`${command} --accept-loss\` keeps what can be read`
    : `\`${command}\` rebuilds the manifest from the tables`;
  return new HutchError(thrown.code, `${thrown.message}; ${advice}`, { data: thrown.data });
}
