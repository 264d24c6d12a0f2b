/** `hutch snapshot save`, `verify` and `restore`. */
import { Option } from "commander";
import type { HutchCommand } from "../console/hutch-command.ts";
import type { Options } from "../console/option-values.ts";
import { USUALLY, YES, clientCommand, jsonOption, oneMore } from "./command-parts.ts";

const PLACE = "PLACE is a directory, or s3://BUCKET/PATH with the usual AWS_* variables.";

export function addBackups(snapshot: HutchCommand): void {
  clientCommand(snapshot, "save <PLACE>", "back up all buckets")
    .description(
      `Saves the keys and properties of all buckets, or fails. ${PLACE} An interrupted backup ` +
        "continues when the command is run again.",
    )
    .option("--keep <NUMBER>", "write to a dated folder, then keep only this many backups")
    .option("--bucket <NAME>", "only this bucket; may be repeated", oneMore)
    .option("--incremental", "add a recovery point: only the keys that have changed")
    .option("--every <TIME>", "add a recovery point this often, until stopped")
    .option("--full-every <TIME>", "begin a new full backup at this age (with --every: 24h)")
    .examples(
      "hutch snapshot save backup-monday",
      "hutch snapshot save s3://backups/hutch --keep 14",
      "hutch snapshot save s3://backups/hutch --every 1m --keep 14",
    )
    .streams()
    .does(async () => save);
  snapshot
    .command("verify <PLACE>")
    .summary("check a backup against its checksums")
    .description(
      "Reads a whole backup, the newest of a series, or uploaded node snapshots, and compares " +
        `lengths and SHA-256 sums with the manifest. It needs no cluster. ${PLACE}`,
    )
    .examples("hutch snapshot verify backup-monday", "hutch snapshot verify s3://backups/hutch")
    .streams()
    .does(async () => verify);
  const brief = { without: `${USUALLY.without} as json list changed-since` };
  clientCommand(snapshot, "restore <PLACE>", "restore keys from a backup", { brief })
    .description(
      "Verifies a backup, or the newest of a series, and restores the keys that are missing or " +
        "older. Newer values, tombstones and changed properties stay, unless an option says otherwise.",
    )
    .option("--bucket <NAME>", "only this bucket; may be repeated", oneMore)
    .option("--at <TIME>", "as of this time, such as 2026-12-29T14:05Z, or 90m ago")
    .option("--prefix <TEXT>", "only keys with this prefix; may be repeated", oneMore)
    .addOption(
      new Option("--key <BUCKET/KEY>", "only this key; may be repeated")
        .argParser(oneMore)
        .conflicts(["bucket", "prefix"]),
    )
    .option("--changed-since <TIME>", "only keys written or deleted since")
    .option("--as <NAME>", "restore into this bucket instead")
    .option("--undelete", "also restore keys that were deleted since")
    .addOption(new Option("--overwrite", "also replace newer values").conflicts("undelete"))
    .addOption(
      new Option("--exact", "overwrite, and delete keys that the backup lacks").conflicts([
        "undelete",
        "overwrite",
      ]),
    )
    .option("--dry-run", "count the keys, show the first, and write nothing")
    .addOption(new Option("--list", "a dry run that prints all changes").conflicts("json"))
    .addOption(jsonOption())
    .option(...YES)
    .examples(
      "hutch snapshot restore backup-monday",
      "hutch snapshot restore backup-monday --key users/bob --undelete",
      "hutch snapshot restore backup-monday --bucket users --prefix eu/ --overwrite",
    )
    .streams()
    .does(async () => (await import("../backup/restore.ts")).restoreSnapshot);
}

async function save(target: string, options: Options): Promise<void> {
  if (["incremental", "every", "fullEvery"].some((name) => options[name] !== undefined))
    return (await import("../backup/save-points.ts")).savePoints(target, options);
  return (await import("../backup/save.ts")).saveSnapshot(target, options);
}

/** A place may hold backups, node snapshots or both. */
async function verify(text: string): Promise<void> {
  const place = (await import("../../backup/places/open-place.ts")).openPlace(text);
  const { noBackup, readCatalogue } = await import("../../backup/catalogue/catalogue.ts");
  const { findFullBackup } = await import("../../backup/catalogue/find-backup.ts");
  const backup = await findFullBackup(place, await readCatalogue(place));
  const { hasUploadedSnapshots, verifyUploadedSnapshots } = await import("../snapshots/verify.ts");
  const hasSnapshots = await hasUploadedSnapshots(place);
  if (backup === undefined && !hasSnapshots) throw noBackup("verify", place);
  if (backup !== undefined) await (await import("../backup/verify.ts")).verifyBackup(backup);
  if (hasSnapshots) await verifyUploadedSnapshots(place);
}
