/** Mistakes in counting the forwarder of a write as its second read or acknowledgement. */
import type { Edit, PlantedBug } from "./bugs.ts";

const bug = (name: string, what: string, ...edits: Edit[]): PlantedBug => ({
  name,
  what,
  edits,
  foundBy: "early responses",
});
const editOf =
  (file: string) =>
  (find: string, replace: string): Edit => ({ file: `cluster/keys/${file}.ts`, find, replace });
const early = editOf("request/early-responses");
const counting = editOf("replicated/forwarding-replica");
const replication = editOf("replicated/replication");

export const EARLY_RESPONSE_BUGS: readonly PlantedBug[] = [
  bug(
    "notice-before-sync",
    "The coordinator sends its notice before its own sync.",
    replication(
      "if (isImport) void this.#keepOwnHints();",
      "this.holder?.notify(); if (isImport) void this.#keepOwnHints();",
    ),
  ),
  bug(
    "response-before-stored",
    "The forwarder responds before its own sync.",
    early("!isStored || ", ""),
  ),
  bug(
    "early-without-entry",
    "The forwarder's merge lacks the idempotency entry.",
    replication("{ ...message, ticket }", "{ ...message, ticket, side: undefined }"),
  ),
  bug(
    "rival-taken-by-forwarder",
    "The forwarder stores the write of a rival coordinator.",
    replication("{ ...message, ticket }", "{ ...message, ticket, isConditional: false }"),
  ),
  bug(
    "vector-for-digest",
    "Replicas count as equal although one has missed a touch.",
    counting(
      "import { stateDigest }",
      'import { utf8 } from "../../../base/bytes.ts";\nimport { decodeRecord } from "../../../causality/record.ts";\nimport { stateDigest }',
    ),
    counting(
      "state.value ?? EMPTY_BYTES",
      "utf8(`${state.value && decodeRecord(state.value).map((one) => one.counterMax)}`)",
    ),
  ),
  bug(
    "syncing-forwarder-counts",
    "A syncing forwarder proves an absence.",
    counting(" && view.isServing(id)", ""),
  ),
  bug(
    "lost-key-counts",
    "A forwarder that has lost the key proves its absence.",
    counting(
      "if (state === undefined) return EMPTY_BYTES;",
      "if (state === undefined) return stateDigest(EMPTY_BYTES);",
    ),
  ),
  bug(
    "two-of-five-read",
    "Two of five replicas count as a read quorum.",
    counting("quorumOf(n) > 2", "quorumOf(n) > 3"),
  ),
  bug(
    "session-unread",
    "A write does not follow that of its session.",
    editOf("replicated/read-before-write")(" && !this.#lacksDots(write)", ""),
  ),
  bug(
    "early-in-layout-change",
    "An early response leaves out the new layout.",
    counting("!view.isChanging && view.isServing(id)", "view.isServing(id)"),
    counting("!view.isChanging && ", ""),
  ),
  bug(
    "early-beside-fallback",
    "An early response hides a fallback node.",
    editOf("replicated/coordinate-put")(" || hasHints", ""),
  ),
  bug(
    "refusal-counts-as-stored",
    "The forwarder responds although it has refused the merge.",
    early(
      "=> waiter.reject(thrown)",
      "=> (waiter.reject(thrown), this.#advance(number, from, { isStored: true }))",
    ),
  ),
  bug(
    "notice-on-quick-link",
    "A notice is sent where it saves no time.",
    early("distanceMs < DISTANCE_MS_MIN || ", ""),
  ),
  bug(
    "notice-of-any-size",
    "A long record crosses the link a third time.",
    early("> NOTICE_BYTES_MAX", "> Infinity"),
  ),
  bug("notice-when-saturated", "A saturated node asks for notices.", early(" || isBusy", "")),
  bug(
    "unsynced-state-counts",
    "The forwarder offers a state that a power loss would undo.",
    counting("state.durable === undefined ?", "true ?"),
  ),
  bug(
    "forwarded-read-looks-fresh",
    "A command is dated by its arrival, and not by the forwarder's read.",
    counting("if (forwarder === undefined || forwarder.digest.length === 0)", "if (true)"),
  ),
  bug(
    "lookup-after-read",
    "The lookup takes a round trip of its own.",
    editOf("replicated/write-phases")(
      "[recallElsewhere(node, write, set, claim), reading]",
      "[await reading, recallElsewhere(node, write, set, claim)]",
    ),
  ),
];
