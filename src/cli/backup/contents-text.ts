/** The contents of a backup in one line. */
import type { BucketContents } from "../../backup/format/manifest.ts";
import { formatBytes } from "../../base/text/rounded.ts";
import { counted } from "../console/table.ts";

/** `20,000 keys, 12 tombstones, 3 large values, 24 MiB` */
export function contentsText(contents: readonly BucketContents[]): string {
  const sum = (of: (one: BucketContents) => number): number =>
    contents.reduce((all, one) => all + of(one), 0);
  const [tombstones, large] = [sum((one) => one.tombstones), sum((one) => one.largeValues)];
  return [
    counted(
      sum(({ keys }) => keys),
      "key",
    ),
    ...(tombstones > 0 ? [counted(tombstones, "tombstone")] : []),
    ...(large > 0 ? [counted(large, "large value")] : []),
    formatBytes(sum(({ file, largeBytes }) => file.bytes + largeBytes)),
  ].join(", ");
}
