/** Mistakes in the stages of the request path. */
import type { PlantedBug } from "./bugs.ts";

export const STAGES: readonly PlantedBug[] = [
  {
    name: "taint-in-a-microtask",
    what: "A rollback inside `apply` taints the actor only when the write's promise rejects.",
    foundBy: "shared turns",
    scenario: "rollbackInsideApply",
    edits: [
      {
        file: "cluster/local/replica/record-writer.ts",
        find: "!== rollbackCount) this.onOwnDotLost();",
        replace: "!== rollbackCount) durable.catch(() => this.onOwnDotLost());",
      },
    ],
  },
  {
    name: "shared-batch-taints-nothing",
    what: "A shared batch forgets that it has a dot of this replica.",
    foundBy: "shared turns",
    scenario: "rollbackAtCommit",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "this.#hasOwnDot ||= hasOwnDot;",
        replace: "this.#hasOwnDot &&= hasOwnDot;",
      },
    ],
  },
  {
    name: "sent-before-applied",
    what: "The writes of a turn are sent before their last batch is applied.",
    foundBy: "shared turns",
    scenario: "applyThrows",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "  batches.apply();\n  for (const decision of decisions) decision.send?.();",
        replace: "  for (const decision of decisions) decision.send?.();\n  batches.apply();",
      },
    ],
  },
  {
    name: "refused-batch-is-sent",
    what: "A coordinator replicates a write whose shared batch the store has refused.",
    foundBy: "shared turns",
    scenario: "applyThrows",
    edits: [
      {
        file: "cluster/keys/replicated/coordinate-put.ts",
        find: "    if (refusal !== undefined) return this.#waiter.reject(refusal);\n",
        replace: "",
      },
    ],
  },
  {
    name: "refused-batch-taints",
    what: "A batch of which nothing was written or sent costs the replica its actor.",
    foundBy: "shared turns",
    scenario: "applyThrows",
    edits: [
      {
        file: "cluster/local/replica/record-writer.ts",
        find: "      throw thrown;",
        replace: "      if (hasOwnDot) this.onOwnDotLost();\n      throw thrown;",
      },
    ],
  },
  {
    name: "open-batch-outlives-rollback",
    what: "An open batch is applied although the states on which it rests were rolled back.",
    foundBy: "shared turns",
    scenario: "rollbackUnderOpenBatch",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "rollbackCount !== this.#rollbacksBefore",
        replace: "rollbackCount < this.#rollbacksBefore",
      },
    ],
  },
  {
    name: "refused-merge-stays-in-batch",
    what: "A record joins the shared batch before its side entry can refuse the merge.",
    foundBy: "shared turns",
    scenario: "refusalAmongOthers",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "    if (side !== undefined) this.#batch.put(side.key, side.value);\n    this.#writer.put(this.#batch, place, before, after);",
        replace:
          "    this.#writer.put(this.#batch, place, before, after);\n    if (side !== undefined) this.#batch.put(side.key, side.value);",
      },
    ],
  },
  {
    name: "fsync-always-shares-a-batch",
    what: "The writes of a turn share a batch, and so a sync, under `fsync=always`.",
    foundBy: "shared turns",
    scenario: "syncsOfOneTurn",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: " && !writer.store.syncsEachBatch",
        replace: "",
      },
    ],
  },
  {
    name: "shared-batch-unbounded",
    what: "A shared batch takes any number of records.",
    foundBy: "shared turns",
    scenario: "syncsOfOneTurn",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "this.#places.length < SHARED_RECORDS_MAX && ",
        replace: "",
      },
    ],
  },
  {
    name: "turn-ignores-pause",
    what: "A turn begins without asking the pause guard.",
    foundBy: "shared turns",
    scenario: "pauseAfterListing",
    edits: [
      {
        file: "base/concurrency/stages.ts",
        find: "      this.checkPause();\n",
        replace: "",
      },
    ],
  },
  {
    name: "closed-link-is-served",
    what: "A link that this node closes still serves the messages that it has listed.",
    foundBy: "shared turns",
    scenario: "pauseAfterFrame",
    edits: [
      {
        file: "cluster/peers/peer-server-link.ts",
        find: "    this.inbox = [];\n    this.link.close();",
        replace: "    this.link.close();",
      },
    ],
  },
  {
    name: "fence-checked-at-listing",
    what: "The fence is checked when a write is listed instead of when it enters the gate.",
    foundBy: "shared turns",
    scenario: "fenceAfterListing",
    edits: [
      {
        file: "cluster/keys/request/request-gate.ts",
        find: "  ): PendingWrite {\n    const node = this.#node;\n    node.buckets.fences.expectWritable(bucketName);",
        replace: "  ): PendingWrite {\n    const node = this.#node;",
      },
      {
        file: "cluster/interface/clients/write-entry.ts",
        find: "    const { buckets } = shared.node;",
        replace:
          "    const { buckets } = shared.node;\n    buckets.fences.expectWritable(bucketName);",
      },
    ],
  },
  {
    name: "refused-write-stays-in-gate",
    what: "A write that fails never leaves the gate.",
    foundBy: "shared turns",
    scenario: "fenceAfterListing",
    edits: [
      {
        file: "cluster/interface/clients/write-entry.ts",
        find: "return this.#end().reject(thrown);",
        replace: "return this.#waiter.reject(thrown);",
      },
    ],
  },
  {
    name: "stop-refuses-listed-writes",
    what: "A node that stops closes its gate on the writes that it has already received.",
    foundBy: "shared turns",
    scenario: "stopAfterListing",
    edits: [
      {
        file: "base/concurrency/stages.ts",
        find: "  runListed(): void {\n",
        replace: "  runListed(): void {\n    return;\n",
      },
    ],
  },
  {
    name: "ownership-checked-at-listing",
    what: "A merge checks that this node is a replica when it is listed instead of when it is decided.",
    foundBy: "shared turns",
    scenario: "ownershipLostBeforeMerge",
    edits: [
      {
        file: "cluster/local/node/take-state.ts",
        find: "    if (!node.cluster.isOwner(place)) throw notOwner(node.view, place);\n",
        replace: "",
      },
      {
        file: "cluster/local/node/take-state.ts",
        find: "  node.work.deciding.add(",
        replace:
          "  const place = node.buckets.locate(message.internalKey);\n  if (!node.cluster.isOwner(place)) throw notOwner(node.view, place);\n  node.work.deciding.add(",
      },
    ],
  },
  {
    name: "replica-sets-outlive-view",
    what: "The kept replica sets are renewed only with the read layout.",
    foundBy: "shared turns",
    scenario: "replicaSetsFollowView",
    edits: [
      {
        file: "cluster/local/view/replica-sets.ts",
        find: "view !== this.#view",
        replace: "view.readLayout !== this.#view?.readLayout",
      },
    ],
  },
  {
    name: "shortcut-skips-provenance",
    what: "A state whose bytes supersede the stored ones passes no provenance gate.",
    foundBy: "shared turns",
    scenario: "shortcutKeepsProvenance",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: " || this.gate?.isSuspect(place.partition, NO_STATE, incoming) === true",
        replace: "",
      },
    ],
  },
  {
    name: "shortcut-drops-side-entry",
    what: "A merge that stores the incoming bytes over a record leaves out its side entry.",
    foundBy: "shared turns",
    scenario: "shortcutKeepsSideEntries",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: "after, side, false)",
        replace: "after, stored && after === options.encoded ? undefined : side, false)",
      },
    ],
  },
  {
    name: "short-reply-stays-empty",
    what: "The forwarding node does not put the omitted value back.",
    foundBy: "shared turns",
    scenario: "shortReplyGivesSameResponse",
    edits: [
      {
        file: "cluster/keys/request/forwarded-reply.ts",
        find: "    minted = withValue(minted, request.value);\n",
        replace: "",
      },
    ],
  },
  {
    name: "short-reply-with-siblings",
    what: "The reply omits the values of a record with siblings.",
    foundBy: "shared turns",
    scenario: "shortReplyGivesSameResponse",
    edits: [
      {
        file: "cluster/keys/request/forwarded-reply.ts",
        find: "  if (valueCount(record) !== 1) return reply;\n",
        replace: "",
      },
    ],
  },
  {
    name: "short-reply-reaches-link",
    what: "A linked cluster is sent the record of a short reply, without its value.",
    foundBy: "shared turns",
    scenario: "shortReplyInLinkedBucket",
    edits: [
      {
        file: "cluster/keys/request/forwarded-reply.ts",
        find: "? encodeState(minted) :",
        replace: "? record :",
      },
    ],
  },
  {
    name: "key-twice-in-shared-batch",
    what: "A key is read again while its last change is still in the open batch.",
    foundBy: "shared turns",
    scenario: "refusalAmongOthers",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "    for (const place of this.#places) if (place.fingerprint === fingerprint) return false;\n",
        replace: "",
      },
    ],
  },
  {
    name: "long-value-overtakes-batch",
    what: "A write with a batch of its own does not wait for the open batch to be applied.",
    foundBy: "shared turns",
    scenario: "refusalAmongOthers",
    edits: [
      {
        file: "cluster/local/replica/shared-batch.ts",
        find: "if (isAlone || this.#open",
        replace: "if (!isAlone && this.#open",
      },
    ],
  },
  {
    name: "shared-batch-keeps-scratch",
    what: "A record in a shared batch is a view of the buffer in which the next one is encoded.",
    foundBy: "shared turns",
    scenario: "refusalAmongOthers",
    edits: [
      {
        file: "cluster/local/replica/replica.ts",
        find: "this.scratch.length > SCRATCH_BYTES_MAX ? this.scratch.view() : this.scratch.finish()",
        replace: "this.scratch.view()",
      },
    ],
  },
  {
    name: "ceiling-outlives-rollback",
    what: "The clock's ceiling counts as stored until the promise of its batch rejects.",
    foundBy: "shared turns",
    scenario: "ceilingAfterRollback",
    edits: [
      {
        file: "cluster/local/replica/record-writer.ts",
        find: "this.ceiling.takenBack(0);",
        replace: "",
      },
    ],
  },
  {
    name: "term-ends-in-a-microtask",
    what: "A leader decides once more in its term after a rollback.",
    foundBy: "shared turns",
    scenario: "strongRollbackInsideApply",
    edits: [
      {
        file: "cluster/keys/strong/leader.ts",
        find: "() => this.leads.clear()",
        replace: "() => void Promise.resolve().then(() => this.leads.clear())",
      },
    ],
  },
  {
    name: "listed-merge-survives-pause",
    what: "A merge that was listed before a pause is applied after it.",
    foundBy: "shared turns",
    scenario: "pauseBeforeMerge",
    edits: [
      {
        file: "cluster/local/node/take-state.ts",
        find: "node.time.pauseCount !== this.#pausesBefore",
        replace: "node.time.pauseCount < this.#pausesBefore",
      },
    ],
  },
  {
    name: "strong-write-keeps-deadline",
    what: "A strong write that has ended stays among the deadlines until its time is over.",
    foundBy: "shared turns",
    scenario: "strongWritesShareBatches",
    edits: [
      {
        file: "cluster/keys/strong/strong-route.ts",
        find: "    this.node.work.deadlines.remove(this);\n",
        replace: "",
      },
    ],
  },
  {
    name: "leader-reads-behind-batch",
    what: "A leader decides on a key whose last version is still in the open batch.",
    foundBy: "shared turns",
    scenario: "strongWritesOfOneKey",
    edits: [
      {
        file: "cluster/keys/strong/leader-write.ts",
        find: "      const copy = copies.read(place);\n",
        replace: "",
      },
      {
        file: "cluster/keys/strong/leader-write.ts",
        find: "      const shared = batches.before(",
        replace: "      const copy = copies.read(place);\n      const shared = batches.before(",
      },
    ],
  },
  {
    name: "refused-version-is-sent",
    what: "A leader sends a version whose shared batch the store has refused.",
    foundBy: "shared turns",
    scenario: "leaderRefusesBatch",
    edits: [
      {
        file: "cluster/keys/strong/leader.ts",
        find: "    if (shared?.refusal !== undefined) throw shared.refusal;\n",
        replace: "",
      },
    ],
  },
  {
    name: "refused-version-is-accepted",
    what: "A replica says yes to a version whose shared batch the store has refused.",
    foundBy: "shared turns",
    scenario: "replicaRefusesBatch",
    edits: [
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: "return shared.add(place, held.stored?.value, record, undefined, true);",
        replace:
          "return shared.add(place, held.stored?.value, record, undefined, true).catch(() => {});",
      },
    ],
  },
  {
    name: "replica-reads-behind-batch",
    what: "A replica compares a version with a copy that the open batch has replaced.",
    foundBy: "shared turns",
    scenario: "versionsOutOfOrder",
    edits: [
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: "    const held = this.read(place);\n    const isStale",
        replace: "    const isStale",
      },
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: "    const shared = batches.before(",
        replace: "    const held = this.read(place);\n    const shared = batches.before(",
      },
    ],
  },
  {
    name: "shared-version-drops-promise",
    what: "A version of a later term joins the shared batch, without the promise that it implies.",
    foundBy: "shared turns",
    scenario: "laterTermAmongVersions",
    edits: [
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: "isLater ? Infinity : record.length",
        replace: "record.length",
      },
      {
        file: "cluster/keys/strong/strong-copy.ts",
        find: "shared === undefined || raised === undefined",
        replace: "true",
      },
    ],
  },
];
