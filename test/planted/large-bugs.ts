/** Mistakes with values that lie in chunks, as `bugs.ts` has others. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const VALUES = "cluster/keys/large/large-values.ts";
const TICKET = "cluster/keys/large/upload-ticket.ts";
const SWEEP = "cluster/keys/large/chunk-sweep.ts";

export const LARGE: readonly PlantedBug[] = [
  {
    name: "key-before-chunks",
    what: "The key of a large value is written while its last chunks are on their way.",
    foundBy: "large",
    edits: [
      {
        file: VALUES,
        find: "    await Promise.all(this.sending);\n",
        replace: "",
      },
    ],
  },
  {
    name: "chunk-buffer-reused-early",
    what: "The buffer of a chunk is filled again while the chunk is still being written.",
    foundBy: "large",
    edits: [
      {
        file: VALUES,
        find: "    this.sending.add(sending);\n",
        replace: "    this.sending.add(sending);\n    this.keepSpare(bytes);\n",
      },
    ],
  },
  {
    name: "sweep-asks-one",
    what: "Whether a value is needed any more one of its owners says alone.",
    foundBy: "large",
    edits: [
      {
        file: SWEEP,
        find: 'this.stateOf(place, "ALL")',
        replace: 'this.stateOf(place, "ONE" as never)',
      },
    ],
  },
  {
    name: "sweep-at-once",
    what: "Chunks go as soon as no key names them, also those of an upload that is going on.",
    foundBy: "large",
    edits: [{ file: SWEEP, find: ">= gcDelayMs && isDelivered", replace: ">= 0" }],
  },
  {
    name: "mark-above-all",
    what: "The sweep's version of a ticket is later than one that its upload writes meanwhile.",
    foundBy: "large",
    edits: [
      {
        file: SWEEP,
        find: "writes.replaceTicket(held, marked, counter)",
        replace: "writes.putTicket(held, marked)",
      },
    ],
  },
  {
    name: "own-ticket",
    what: "The sweep goes by its own copy of the ticket, which may be an earlier one.",
    foundBy: "large",
    edits: [
      {
        file: SWEEP,
        find: "await this.ticketOf(held);",
        replace: "{ ticket: held, counter: held.hlc };",
      },
    ],
  },
  {
    name: "ticket-once",
    what: "The ticket of an upload is written at its beginning only.",
    foundBy: "large",
    edits: [
      {
        file: VALUES,
        find: "if (this.count === this.countMax)",
        replace: "if (this.count === 0)",
      },
      {
        file: VALUES,
        find: "    await this.ticket.write(this.count);\n",
        replace: "",
      },
    ],
  },
  {
    name: "silent-upload-is-swept",
    what: "A ticket is renewed only when chunks arrive, and an upload goes on however old it is.",
    foundBy: "long uploads",
    edits: [
      { file: TICKET, find: "if (this.#isStopped) return;", replace: "return;" },
      { file: TICKET, find: "if (this.#written === undefined) return;", replace: "return;" },
    ],
  },
  {
    name: "suspended-upload-goes-on",
    what: "An upload is acknowledged although its ticket was not renewed for gc-delay.",
    foundBy: "long uploads",
    edits: [{ file: TICKET, find: "if (this.#written === undefined) return;", replace: "return;" }],
  },
  {
    name: "ticket-renewed-forever",
    what: "A finished upload goes on renewing its ticket, so that its chunks are never collected.",
    foundBy: "long uploads",
    edits: [{ file: VALUES, find: "void this.ticket.stop();", replace: "" }],
  },
  {
    name: "earlier-sibling-unchecked",
    what: "A restore writes its key although the ticket of an earlier sibling was not renewed for gc-delay.",
    foundBy: "long uploads",
    edits: [
      {
        file: "cluster/whole-buckets/imports/key-restore.ts",
        find: "for (const upload of uploads) upload.expectKept();",
        replace: "",
      },
    ],
  },
  bugOfTest(
    "sweep-reads-one-page",
    "Each sweep reads only the first tickets of a partition, which live values keep.",
    ["large/chunk-sweep.test.ts", "behind a page of live ones"],
    ["cluster/keys/large/chunk-sweep", "from = page.next;", ""],
  ),
  bugOfTest(
    "sweep-warns-for-each-value",
    "While a replica is down, the sweep logs a warning for each large value.",
    ["large/chunk-sweep.test.ts", "once a minute"],
    ["cluster/keys/large/chunk-sweep", "node.warnings.warn(", "node.logger.warn("],
  ),
  bugOfTest(
    "store-warns-at-each-retry",
    "A store without file descriptors logs a warning at each attempt.",
    ["storage/descriptors.test.ts", "once a minute"],
    ["storage/table-set", "new RepeatedWarnings(ports)", "ports.logger as never"],
  ),
  bugOfTest(
    "plans-keep-upkeep-bounds",
    "No plan shrinks the pages of the sweep or of repair, so that no run reaches a second page.",
    ["simulator/runs/features.test.ts", "the seeds draw every workload"],
    ["simulator/draw-plan", '...drawUpkeepBounds(prng.fork("upkeep")),', ""],
  ),
];
