/** Mistakes by which a second offer undoes a later write, or a key with one writer gets a sibling. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = (
  scenario: string,
  ...edit: Parameters<ReturnType<typeof bugsFoundBy>>
): PlantedBug => ({ ...bugsFoundBy("second offers")(...edit), scenario });
const OFFER = "cluster/local/replica/second-offer";
const READ_FIRST = "cluster/keys/replicated/read-before-write";

export const SECOND_OFFER_BUGS: readonly PlantedBug[] = [
  bug(
    "a blind put does not undo a put with its context that has followed it",
    "second-offer-unchecked",
    "A second coordinator does not look for the first version.",
    OFFER,
    "if (written.length === 0) return undefined;",
    "if (written.length >= 0) return undefined;",
  ),
  bug(
    "a write that is still current keeps its version",
    "own-version-unknown",
    "A second coordinator takes the write's own version for another.",
    OFFER,
    "counter > offeredHlc && payload.writeId === writeId",
    "counter > offeredHlc && payload.writeId === -writeId",
  ),
  bug(
    "a write that is found beside another does not replace that one",
    "found-context-covers-all",
    "The context of a version that was found covers its siblings.",
    OFFER,
    "valueCount(after) === 1",
    "valueCount(after) >= 1",
  ),
  bug(
    "a clock that is ahead undoes no follower",
    "offer-time-unheeded",
    "A coordinator's dot may lie below the time of the offer.",
    "cluster/interface/clients/write-entry",
    "if (message.offeredHlc !== 0) this.#observeOffer",
    "if (message.offeredHlc < 0) this.#observeOffer",
  ),
  bug(
    "a second version is older than a follower that it has not met",
    "second-version-undated",
    "A second version has the timestamp of its own dot.",
    "cluster/local/replica/replica",
    "hlc: offer.offeredHlc + 1",
    "hlc: counter",
  ),
  bug(
    "a second coordinator asks a quorum for the first version",
    "second-offer-unread",
    "A second coordinator looks only at its own replica.",
    READ_FIRST,
    "if (isSecondOffer(write)) return true;",
    "",
  ),
  bug(
    "a second touch does not extend a later write",
    "second-touch-unchecked",
    "A second touch extends whatever it finds.",
    "cluster/keys/replicated/touch-state",
    "expectUnchanged(write, before);",
    "",
  ),
  bug(
    "a blind put does not undo a blind put that has followed it in a cache",
    "cache-offer-unchecked",
    "A cache applies a second offer over a later write.",
    "cluster/keys/cache/cache-route",
    "if (changedHlc <= offeredHlc) return false;",
    "if (changedHlc >= 0) return false;",
  ),
  bug(
    "a put with a context goes to the first replica",
    "context-stays-here",
    "A replica coordinates a write with a context itself.",
    "cluster/keys/replicated/choose-coordinator",
    "  return minters.length === 0 && mayFallBack(request)",
    '  if (request.context !== "" && minters.includes(node.id)) return [node.id];\n  return minters.length === 0 && mayFallBack(request)',
  ),
  bug(
    "a blind put replaces the value that its coordinator has missed",
    "missed-value-unreported",
    "A replica does not report a value that a put has not seen.",
    "cluster/keys/replicated/replication",
    "reply.holdsUnseen === true",
    "false",
  ),
  bug(
    "an early response waits for the second round",
    "early-response-before-round",
    "A forwarder responds early although it has reported a value.",
    "cluster/keys/request/early-responses",
    " && answer.holdsUnseen !== true",
    "",
  ),
  bug(
    "the duplicates of a dropped value go with it",
    "dropped-list-forgotten",
    "A dropped value takes its list of duplicates with it.",
    "causality/duplicates",
    "if (dropped.length === 0) return payload;",
    "if (dropped.length >= 0) return payload;",
  ),
  bug(
    "two blind puts do not drop each other",
    "later-values-dropped",
    "A second round drops every other value.",
    "causality/earlier-values",
    "return piece === undefined && hlc < endHlc;",
    "return piece === undefined && hlc !== endHlc;",
  ),
  bug(
    "both versions of a resent first attempt go with a delete",
    "resent-attempt-unmarked",
    "A first attempt is no repeat, although a replica is silent.",
    "cluster/keys/replicated/write-identity",
    "(mayBeStored || (hasKey && hasSilentReplica(set)))",
    "(mayBeStored && request.isFirstAttempt !== true)",
  ),
  bug(
    "a touched write outlives its duplicate",
    "dead-duplicate-shown",
    "An expired duplicate is shown beside its touched twin.",
    "causality/distinct",
    "if (isOutlived(payload, values, nowMs)) continue;",
    "",
  ),
  bug(
    "a touched write outlives its duplicate",
    "touch-lost-with-duplicate",
    "Last write wins drops a touch with the version that it has extended.",
    "causality/lww",
    "return isDuplicate && isExtended",
    "return false && isDuplicate && isExtended",
  ),
  bug(
    "both versions go with a delete if a hung replica has the first",
    "silent-replica-cleared",
    "A retry takes a silent replica for one without an earlier attempt.",
    "cluster/keys/replicated/recall-attempt",
    "write.mayBeStored = true;",
    "write.mayBeStored ??= false;",
  ),
];
