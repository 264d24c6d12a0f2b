/** Mistakes with the records that cross a link compressed. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const TESTS = "cluster/peers/compressed-records.test.ts";
const LINK = "cluster/peers/peer-link";

export const COMPRESSED_RECORD_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "compressed-without-bound",
    "A link counts only the compressed size of its records.",
    [TESTS, "sends records beyond its bound plain"],
    [LINK, "this.plainBytes += call.plainBytes;", ""],
  ),
  {
    name: "content-of-another-record",
    what: "A blob takes the content that arrived last for every value.",
    edits: [
      {
        file: "storage/blobs/compressed-values.ts",
        find: "RECEIVED.set(value,",
        replace: "RECEIVED.set(STORED,",
      },
      {
        file: "storage/blobs/compressed-values.ts",
        find: "RECEIVED.get(value)",
        replace: "RECEIVED.get(STORED)",
      },
    ],
  },
];
