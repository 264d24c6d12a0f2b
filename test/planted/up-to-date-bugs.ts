/** Mistakes that make a leader of strong keys trust a copy that lacks a committed version. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const RULES = "keys/strong/up-to-date";
const LEADER = "keys/strong/leader";
const INDEX = "repair/anti-entropy/merkle-index";

const bug = (
  name: string,
  what: string,
  scenario: string,
  [file, find, replace]: readonly [string, string, string],
): PlantedBug => ({
  ...bugsFoundBy("up-to-date leader", "cluster/")(name, what, file, find, replace),
  scenario,
});

const outlives = (name: string, cause: string, find: string): PlantedBug =>
  bug(
    `up-to-date-after-${name}`,
    `A leader stays up to date after ${cause}.`,
    `${cause} ends a comparison`,
    [RULES, find, ""],
  );

export const UP_TO_DATE_BUGS: readonly PlantedBug[] = [
  bug(
    "any-root-is-equal",
    "A replica finds every root equal to its own.",
    "a successor has missed a write",
    ["keys/strong/strong-copy", " && equalBytes(root, own)", ""],
  ),
  bug(
    "up-to-date-alone",
    "A leader needs no majority of equal roots.",
    "a successor has missed a write",
    [RULES, "isMajority(sets, (owner) => known.equal.has(owner))", "true"],
  ),
  bug(
    "root-without-promise",
    "The root of a replica counts although it has refused the promise.",
    "only a promise counts",
    [RULES, "if (isYes && isSame)", "if (isSame)"],
  ),
  bug(
    "root-in-layout-change",
    "Roots are compared while partitions may be dropped.",
    "nothing is compared during a layout change",
    [RULES, " || view.isChanging", ""],
  ),
  bug(
    "root-to-previous-release",
    "A leader sends its root to a node that cannot read the message.",
    "a member runs the previous release",
    [RULES, " || !clusterVersion.hasReached(19)", ""],
  ),
  outlives("rollback", "a full disk", "store.onRollback(forget);"),
  outlives("damage", "damage", "data.state.stopsVouching.on(forget);"),
  outlives("withdrawal", "a withdrawn value", "events.valueWithdrawn.on(forget);"),
  outlives("pause", "a pause", "events.paused.on(forget);"),
  bug(
    "up-to-date-while-cut-off",
    "A leader without a majority goes on storing new keys.",
    "a leader that is cut off leaves one outcome open",
    [LEADER, "else this.#upToDate.forget();", ""],
  ),
  outlives("layout", "a layout change", "events.layoutsChanged.on(forget);"),
  outlives("bucket", "a changed bucket", "events.bucketsChanged.on(forget);"),
  bug(
    "absent-key-unchecked",
    "A deposed leader responds that a key is absent, without a round.",
    "a deposed leader checks an absent key",
    ["keys/strong/leader-write", "step === undefined || isUnchecked", "step === undefined"],
  ),
  bug(
    "absent-key-led-unchecked",
    "The check of an absent key trusts the leader's copy too.",
    "a deposed leader checks an absent key",
    [LEADER, "if (basis?.held !== undefined)", "if (basis !== undefined)"],
  ),
  bug(
    "trusts-later-term",
    "A leader decides on a version of a later term.",
    "a repair delivers a later term",
    [LEADER, " || term > lead.term) return", ") return"],
  ),
  bug(
    "trusted-copy-inherits-nothing",
    "An up-to-date leader asks for no archived retry.",
    "a retry was archived without the leader",
    [LEADER, "if (copy.single !== undefined) inherit(lead, copy.single);", ""],
  ),
  bug(
    "root-beside-lost-range",
    "A replica offers the root of what its damage has left.",
    "a replica with lost records offers no root",
    [INDEX, "if (isLost || !this.isTrusted(partition))", "if (!this.isTrusted(partition))"],
  ),
  bug(
    "root-of-doubtful-tree",
    "A replica offers the root of a tree that is being rebuilt.",
    "a tree is rebuilt",
    [INDEX, "if (isLost || !this.isTrusted(partition))", "if (isLost)"],
  ),
  bug(
    "root-without-factors",
    "Roots for different replication factors can be equal.",
    "the replication factors differ",
    [INDEX, "[this.basis, ...", "[0, ..."],
  ),
  bug(
    "root-from-before-crash",
    "After a crash a replica offers the root of its last save.",
    "a replica crashes before its trees are saved",
    [INDEX, "this.journal.append(batch, changes);", ""],
  ),
];
