/** Mistakes in listings and exports. */
import type { Edit, PlantedBug } from "./bugs.ts";

const edit = (file: string, find: string, replace: string): Edit => ({
  file: `cluster/whole-buckets/listing/${file}.ts`,
  find,
  replace,
});

const KEEPS_SOURCES = edit(
  "cluster-scan",
  "view.readLayout.version !== this.layoutVersion",
  "false",
);
const ANSWERS_FOR_ALL = edit("filled-partitions", "!filled.hasAll(partitions)", "false");

const ofScenes = (name: string, what: string, ...edits: Edit[]): PlantedBug => ({
  name,
  what,
  edits,
  foundBy: "scans",
});

export const SCAN_BUGS: readonly PlantedBug[] = [
  {
    name: "scan-outlives-its-layout",
    what: "A scan takes the silence of former replicas for absence.",
    firstSeed: 513,
    edits: [KEEPS_SOURCES, ANSWERS_FOR_ALL],
  },
  ofScenes("scan-keeps-former-replicas", "A scan fails when the layout changes.", KEEPS_SOURCES),
  ofScenes("scan-of-foreign-partition", "A node lists a partition that it lacks.", ANSWERS_FOR_ALL),
  ofScenes(
    "scan-of-syncing-replica",
    "A replica that is being rebuilt lists its keys.",
    edit("filled-partitions", "!view.isServing(view.self)", "false"),
  ),
];
