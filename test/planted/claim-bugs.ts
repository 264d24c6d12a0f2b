/** Mistakes in the claims, by which the attempts of one write find each other. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const foundIn = (scenario: string) => bugsFoundBy(`claims: ${scenario}`, "cluster/");
const foundInStorage = (scenario: string) => bugsFoundBy(`claims: ${scenario}`, "storage/");
const MISSED = "local/replica/missed-claims";
const CLAIMS = "local/replica/claims";
const LOOKUP = "keys/replicated/attempt-lookup";
const RECALL = "keys/replicated/recall-attempt";

const KNOWN = "local/node/known-cluster";
const FIRST_ATTEMPTS =
  "a restart beside a dead node holds up no first attempt, and the others for ten minutes";

export const CLAIM_BUGS: readonly PlantedBug[] = [
  foundIn("an increment counts once although the other replicas restart")(
    "restart-forgets-claims",
    "A restarted node takes its empty table for proof that no attempt has begun.",
    KNOWN,
    "ports.directory.previousGeneration > 0",
    "false",
  ),
  foundIn("an increment counts once although the only replica with its claim restarts")(
    "restart-not-reported",
    "Only the coordinator's own restart holds up a retry.",
    "peer-handler",
    "presumed.length > 0 ?",
    "false ?",
  ),
  foundIn("after a clean restart, the next stop holds up no increment")(
    "clean-stop-saves-no-claims",
    "A node presumes all claims after a clean stop too.",
    KNOWN,
    "ports.directory.savedClaims()",
    "undefined",
  ),
  foundIn("an increment counts once although the only replica with its claim stops cleanly, twice")(
    "saved-claims-dropped",
    "A start ends the presumption, but takes none of the saved claims.",
    CLAIMS,
    "of saved.rows)",
    "of saved.rows.slice(0, 0))",
  ),
  foundIn("a clean stop keeps the presumption of a crash")(
    "clean-stop-ends-presumption",
    "A clean restart makes up for the crash before it.",
    MISSED,
    "leftOf(this.#everyNodeUntilMs)",
    "0",
  ),
  foundIn("a clean stop keeps the presumption of an eviction")(
    "clean-stop-forgets-eviction",
    "A clean restart drops the trace of an evicted claim.",
    MISSED,
    "of evicted)",
    "of evicted.slice(0, 0))",
  ),
  foundInStorage(
    "saved claims are void after a generation that crashes, or stops without saving as 0.12.0 does",
  )(
    "saved-claims-of-any-generation",
    "A start takes the claims that an earlier generation than the last has saved.",
    "claims-file",
    "writer !== String(generation)",
    "generation < 0 || !writer",
  ),
  foundInStorage("saved claims are void in a copy")(
    "saved-claims-in-a-copy",
    "A copy of a directory takes its saved claims.",
    "data-directory",
    "return this.wasClean ? readClaimsFile",
    "return true ? readClaimsFile",
  ),
  foundIn("saved claims are void after a rollback in place")(
    "saved-claims-after-rollback",
    "A node relies on its saved claims, although others report a later generation.",
    "membership/syncing",
    "this.node.cluster.claims.missed.noteAll();",
    "void 0;",
  ),
  foundIn("saved claims count only when the other nodes have ruled out a rollback")(
    "saved-claims-unconfirmed",
    "A node relies on its saved claims before another has responded.",
    MISSED,
    "this.#unconfirmedUntilMs = nowMs + IDEMPOTENCY_WINDOW_MS;",
    "",
  ),
  foundIn("saved claims do not cover the only node that has met a lost generation")(
    "saved-claims-cover-silent-nodes",
    "A node takes the silence of a member for a confirmation of its saved claims.",
    MISSED,
    "of silent)",
    "of silent.slice(0, 0))",
  ),
  foundIn("a node hears no claim that it cannot save")(
    "claim-heard-after-saving",
    "A stopping node confirms a claim that the next start lacks.",
    CLAIMS,
    "this.#isClosed = true;",
    "",
  ),
  foundIn("an increment counts once although its claims are evicted")(
    "eviction-forgets-claims",
    "An evicted claim leaves no trace.",
    CLAIMS,
    "this.missed.noteEvicted(node, untilMs);",
    "void [node, untilMs];",
  ),
  foundIn("an increment counts once although its coordinator's disk takes it back")(
    "rollback-forgets-attempt",
    "A coordinator denies an attempt that it has sent, and its disk has taken back.",
    "local/node/local-data",
    "cluster.claims.missed.noteAll();",
    "void cluster;",
  ),
  foundIn("a retry waits for a coordinator that a layout change has passed over")(
    "passed-over-claimant-ignored",
    "New replicas go on without the silent node that their layout has passed over.",
    LOOKUP,
    "missed.wasPassedOverLately(id) &&",
    "false &&",
  ),
  foundIn(FIRST_ATTEMPTS)(
    "restart-stops-counters",
    "After a restart beside a dead node, first attempts fail too.",
    LOOKUP,
    "if (this.#write.request.isFirstAttempt === true) return;",
    "",
  ),
  foundIn(FIRST_ATTEMPTS)(
    "refusal-drops-first-mark",
    "An increment that one coordinator has refused counts as a retry at the next.",
    "keys/request/pending-write",
    "request: mayBeMintedTwice(request) ?",
    "request: true ?",
  ),
  foundIn("an increment counts once after a pause")(
    "silent-claimant-ignored",
    "A retry goes on without the node that has begun the first attempt.",
    RECALL,
    "if (silentClaimant !== undefined) throw",
    "if (false) throw",
  ),
  foundIn("one replica that has the claim is enough")(
    "own-claimants-ignored",
    "A coordinator heeds only the claims that other replicas report.",
    LOOKUP,
    "this.#askClaimants(this.#claim.rivals);",
    "",
  ),
  foundIn("one replica that has the claim is enough")(
    "reported-claimants-ignored",
    "A coordinator heeds only the claims that it has heard itself.",
    LOOKUP,
    "this.#askClaimants(reply.claimants)",
    "void reply",
  ),
  foundIn("a conditional write is stored once after a kill")(
    "down-claimant-ignored",
    "A refused connection is taken for proof that nothing was applied.",
    LOOKUP,
    "!view.planned.has(node)",
    "this.#set.isDown(node)",
  ),
  foundIn("a retry asks a claimant that stands aside")(
    "aside-claimant-ignored",
    "A retry skips the first coordinator because it stands aside.",
    LOOKUP,
    "node === id ||",
    "node === id || this.spared.includes(node) ||",
  ),
  foundIn("a retry asks a claimant that stands aside")(
    "claim-awaits-far-node",
    "Every PATCH waits for a node that stands aside.",
    LOOKUP,
    "if (this.#node.cluster.aside.has(node))",
    "if (false)",
  ),
  foundIn("a member that was removed holds up no retry")(
    "removed-claimant-awaited",
    "A retry waits for a member that was removed.",
    LOOKUP,
    " || !view.planned.has(node)",
    "",
  ),
  foundIn("an attempt that its retry has overtaken gets no version")(
    "claim-cancels-nothing",
    "An attempt goes on after its node has told the retry that it has none.",
    CLAIMS,
    "row.epoch++;\n    const others",
    "const others",
  ),
  foundIn("a second attempt at the same node does not revive the first")(
    "second-attempt-revives-first",
    "A node's new attempt undoes the cancellation of its earlier one.",
    CLAIMS,
    "return new Claim(",
    "row.epoch = 0;\n    return new Claim(",
  ),
  foundIn("a dead coordinator holds up one key for ten minutes")(
    "retries-keep-dead-claimant",
    "Each retry extends the claims of all nodes.",
    CLAIMS,
    "const others = claimantsOf(row, nowMs, from);",
    "for (const one of row.claimants) one.untilMs = row.untilMs;\n    const others = claimantsOf(row, nowMs, from);",
  ),
  foundIn("a request that has waited in a node for ten minutes is refused")(
    "long-pause-forgotten",
    "A request that has waited for ten minutes counts again.",
    "interface/clients/write-entry",
    "late.expectAwake();",
    "",
  ),
  foundIn("a claim needs a majority in each active layout")(
    "claim-in-read-layout-only",
    "The replicas that take a key over know no claim of it.",
    LOOKUP,
    "claim === undefined ? [set.owners] : set.ownerSets",
    "[set.owners]",
  ),
  foundIn("a stored write leaves no claim, and a refused one does")(
    "claims-outlive-write",
    "Stored writes fill the table, and evict the claims that matter.",
    "local/node/take-state",
    "this.#node.cluster.claims.settle(side.key, durable);",
    "void side;",
  ),
];
