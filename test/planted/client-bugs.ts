/** Mistakes in the client, which its model test finds. */
import type { PlantedBug } from "./bugs.ts";

const bug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({
  name,
  what,
  foundBy: "client",
  edits: [{ file: `client/${file}`, find, replace }],
});

export const CLIENT: readonly PlantedBug[] = [
  bug(
    "client-writes-overtake",
    "A write is sent before the earlier writes of its key have ended.",
    "transport/write-order.ts",
    "if (this.#behindCount === 0) return;",
    "return;",
  ),
  bug(
    "client-batch-takes-no-turn",
    "A batch overtakes the writes of its keys.",
    "bucket.ts",
    "order.run(places,",
    "order.run([],",
  ),
  bug(
    "client-keeps-the-buffer",
    "A write reads the caller's buffer when it is sent.",
    "values/arguments.ts",
    "value.byteLength).slice();",
    "value.byteLength);",
  ),
  bug(
    "client-context-of-the-call",
    "A write ignores the context of the write that it has waited for.",
    "operations/key-writes.ts",
    "contexts.continued(key, remembered, since, chain)",
    "remembered",
  ),
  bug(
    "client-context-of-another-read",
    "The second of two read-modify-writes on one handle continues from the first.",
    "operations/context-memory.ts",
    "last?.[2] === chain",
    "last !== undefined",
  ),
  {
    ...bug(
      "batch-runs-writes-together",
      "A node runs the writes of one key in a batch at once.",
      "",
      "",
      "",
    ),
    edits: [
      { file: "http/keys/request-batch.ts", find: "head.after && previous", replace: "undefined" },
    ],
  },
  bug(
    "follower-without-its-context",
    "A write that travels with the one before it keeps the context of the read.",
    "operations/write-chain.ts",
    'isContinuing ? "context" : "success"',
    '"success"',
  ),
  bug(
    "late-lease-counts-as-held",
    "A lease whose response came late is reported as held by another.",
    "operations/lease.ts",
    "      await lease.release();\n",
    "      return undefined;\n",
  ),
];
