/** `--key K --undelete` without a time: finds the backup or point that has the last values of deleted keys. */

import { HutchError } from "../../base/errors.ts";
import { shellWord } from "../../base/text/shell-word.ts";
import type { Catalogue } from "../../backup/catalogue/catalogue.ts";
import { backupAt } from "../../backup/catalogue/chain.ts";
import { ambiguous } from "../../backup/catalogue/choice.ts";
import { type KeyVersion, findKeys, historyOf } from "../../backup/catalogue/key-history.ts";
import { undeleteCommand } from "./list-backups.ts";
import type { Backup } from "../../backup/format/manifest.ts";

/** Returns `newest` unless an earlier state of its cluster has a value that it lacks. */
export async function withLastValues(
  catalogue: Catalogue,
  newest: Backup,
  addresses: readonly string[],
): Promise<Backup> {
  const own = catalogue.filter(
    ({ backup }) => backup === undefined || backup.manifest.clusterId === newest.manifest.clusterId,
  );
  if (own.length === 1 && newest.layers === undefined) return newest;
  if ((await findKeys(newest, addresses)).every(({ state }) => state === "value")) return newest;
  const last = new Map<string, KeyVersion>();
  for (const address of addresses) {
    const version = await lastValue(own, address);
    if (version !== undefined) last.set(address, version);
  }
  const versions = [...last.values()];
  const hasAll = async (backup: Backup): Promise<boolean> =>
    (await findKeys(backup, [...last.keys()])).every(
      ({ state, written }, index) => state === "value" && written === versions[index]!.key?.written,
    );
  if (await hasAll(newest)) return newest;
  for (const { entry, untilMs } of new Map(versions.map((one) => [one.untilMs, one])).values()) {
    const backup = await backupAt(entry.backup!, untilMs, entry.chain);
    if (await hasAll(backup)) return backup;
  }
  const commands = [...last].map(
    ([address, version]) => `\`${undeleteCommand(version, address)}\``,
  );
  throw ambiguous(`none has the last values of all these keys; run ${commands.join(" and ")}`);
}

/** An older value must not pass for the last one, so the search ends at an expired value, and fails at damage. */
async function lastValue(catalogue: Catalogue, address: string): Promise<KeyVersion | undefined> {
  for await (const version of historyOf(catalogue, address)) {
    const { state } = version.key ?? version.entry;
    if (state === "value") return version;
    if (state === "expired") break;
    if (state === "damaged" || state === "unreadable")
      throw new HutchError(
        "data-corrupt",
        `Cannot find the last value of ${shellWord(address)}: "${version.entry.place.shown}" is ${state}; ` +
          "`hutch snapshot ls --from PLACE --key BUCKET/KEY` lists the other versions, and --at selects one",
      );
  }
  return undefined;
}
