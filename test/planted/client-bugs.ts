/** Mistakes that the model tests and the scenes of the client find. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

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

const raceBug = (
  name: string,
  what: string,
  file: string,
  find: string,
  replace: string,
): PlantedBug => ({ name, what, foundBy: "several clients", edits: [{ file, find, replace }] });

const sceneBug: typeof bug = (...parts) => ({ ...bug(...parts), foundBy: "client scenes" });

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
  raceBug(
    "condition-at-any-replica",
    "Each replica decides the conditional writes of its own clients.",
    "cluster/keys/replicated/choose-coordinator.ts",
    "  return minters.length === 0 && mayFallBack(request)",
    "  if (dependsOnStored(request) && minters.includes(node.id)) return [node.id];\n  return minters.length === 0 && mayFallBack(request)",
  ),
  raceBug(
    "get-or-set-overwrites",
    "A computed value is stored without a condition.",
    "client/operations/get-or-set.ts",
    '{ ifNoneMatch: "*" }',
    "{}",
  ),
  raceBug(
    "get-or-set-undoes-own-delete",
    "A computed value is stored after a delete of its own client.",
    "client/operations/get-or-set.ts",
    "if (!this.#isUnwritten) return false;",
    "",
  ),
  raceBug(
    "initialisers-disagree",
    "A call whose value was not stored returns it all the same.",
    "client/operations/get-or-set.ts",
    "if (winner) return winner.value;",
    "",
  ),
  raceBug(
    "touch-reads-once",
    "A touch does not look for an update that has overtaken it.",
    "cluster/keys/replicated/touch-state.ts",
    "write }, encodeState(record));",
    "write }, encodeState(record)); return record;",
  ),
  raceBug(
    "expiry-is-a-writer",
    "The tombstone of an expiry refuses the context of its value.",
    "cluster/keys/strong/leader.ts",
    "end, () => ({ edition,",
    "end, (counter) => ({ edition: counter,",
  ),
  bugOfTest(
    "miss-without-context",
    "A read of a new key has no context, so the second of two puts after it replaces the first.",
    ["client/shared-handle.test.ts", "keep the first put"],
    ["cluster/local/replica/key-state", "tokens.encode(fingerprint, EMPTY_CONTEXT, 0)", '""'],
  ),
  bugOfTest(
    "fill-with-empty-context",
    "Without a quorum, `getOrSet` stores with the context of its miss, and makes siblings.",
    ["client/get-or-set.test.ts", "two fills of a new key leave no siblings"],
    ["client/operations/get-or-set", "hasVersion(raw) ?", "true ?"],
  ),
  bugOfTest(
    "miss-overrides-condition",
    "The context of a miss keeps a tombstone beside a write whose condition holds.",
    ["client/shared-handle.test.ts", "an update of a new key replaces a tombstone"],
    ["cluster/local/replica/write-decision", "yieldsToCondition(given, request)", "false"],
  ),
  bugOfTest(
    "increment-repeated-in-cache",
    "The client repeats an increment whose response was lost, and a cache counts it twice.",
    ["client/repeated-calls.test.ts", "is not repeated in a cache"],
    ["client/transport/transport", "if (!holds) throw", "if (holds === undefined) throw"],
  ),
  bugOfTest(
    "question-without-token",
    "The sidecar asks about a bucket without its caller's token, and so repeats no increment.",
    ["sidecar/failover.test.ts", "a token that may only write"],
    ["client/transport/recognition", "Authorization: authorization,", ""],
  ),
  bugOfTest(
    "condition-resent-by-runtime",
    "Bun resends a conditional write when its connection breaks, and a cache takes it for a new one.",
    ["client/repeated-by-the-runtime.test.ts", "which a cache would not recognise"],
    ["client/transport/attempts", " || !this.#recognition.isRepeatable(request)", ""],
  ),
  bugOfTest(
    "sidecar-write-resent",
    "Bun resends a write of the sidecar unseen, and the refusal of the second request hides the first.",
    ["sidecar/failover.test.ts", "whose connection broke"],
    ["sidecar/forwarding", "isNeverResent: true,", ""],
  ),
  bugOfTest(
    "batch-hides-caller-that-left",
    "A sidecar keeps a batch open after the caller of a write has left, so a stalled node begins that write later.",
    ["sidecar/batches.test.ts", "has left its batch"],
    ["client/transport/outbox", "if (tenant && isWrite) abandon(pending);", ""],
  ),
  bugOfTest(
    "sidecar-repeats-any-write",
    "The sidecar repeats a request that no node recognises, such as an increment of Upstash.",
    ["sidecar/failover.test.ts", "is not repeated, not even by the runtime"],
    ["sidecar/forwarding", 'if (this.#effect === "other") throw error;', ""],
  ),
  raceBug(
    "collection-is-a-writer",
    "A handle cannot write a strong key whose tombstone was collected.",
    "client/operations/key-writes.ts",
    "isCache || chain.wasAbsent",
    "isCache",
  ),
  raceBug(
    "context-overrides-condition",
    "A remembered context refuses a write whose condition holds.",
    "cluster/keys/request/exact-write.ts",
    "namesState(condition))",
    "false)",
  ),
  sceneBug(
    "any-array-is-bytes",
    "An array of words is sent as a key of zero bytes.",
    "values/arguments.ts",
    "/^\\d+$/.test(part) && Number(part) <= 0xff",
    "true",
  ),
  sceneBug(
    "id-object-refused",
    "A key that the first release took is refused.",
    "values/arguments.ts",
    'key?.toString?.() ?? ""',
    '""',
  ),
  sceneBug(
    "bare-ttl-unreported",
    "A TTL in place of the options is dropped silently.",
    "values/known-options.ts",
    "/string|number/",
    "/number/",
  ),
  sceneBug(
    "handle-ttl-unreported",
    "The TTL of a handle is dropped silently.",
    "hutch-client.ts",
    'checkOptions(options, "bucket", this.#calls.platform);',
    "",
  ),
  sceneBug(
    "undefined-is-stored",
    "A loader that finds nothing has its result stored.",
    "operations/get-or-set.ts",
    "if (value === undefined) return {};",
    "",
  ),
  sceneBug(
    "abort-fails-the-round",
    "The abort of the call that computes fails those that wait.",
    "operations/get-or-set.ts",
    '?.name !== "AbortError"',
    '?.name !== ""',
  ),
  sceneBug(
    "get-or-set-awaits-hung-node",
    "Each call waits for a node that is known to hang.",
    "operations/get-or-set.ts",
    "this.#areAllHung()",
    "false",
  ),
];
