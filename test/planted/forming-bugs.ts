/** Mistakes by which nodes form two clusters or none, or use a version that one of them cannot read. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const CLAIM = "cluster/membership/founding-claim";
const FORMATION = "cluster/membership/formation";
const GUARD = "cluster/membership/lost-directory-guard";
const VERSION_TESTS = "simulator/layout/cluster-version.test.ts";

export const FORMING: readonly PlantedBug[] = [
  bugOfTest(
    "second-founder",
    "A first seed founds a cluster although it sees the claim of another.",
    ["forming", "eachNodeFirst"],
    [CLAIM, "hasMetAll && others.length === 0", "hasMetAll"],
  ),
  bugOfTest(
    "founder-without-claim",
    "A first seed founds a cluster after a round in which it has made no claim.",
    ["forming", "eachNodeFirst"],
    [CLAIM, "hasClaimed && asked.has(id)", "asked.has(id)"],
  ),
  bugOfTest(
    "rivals-not-named",
    "Two first seeds that only share a seed do not learn of each other.",
    ["forming", "oneCommonSeed"],
    [FORMATION, "if (isClaiming !== undefined) this.claim.noteRival(member);", ""],
  ),
  bugOfTest(
    "starting-member-is-fresh",
    "A member that opens its store counts as a node without a cluster.",
    ["forming", "emptyFirstSeedAmongStartingMembers"],
    [FORMATION, " startingMemberIn(heard) ??", ""],
  ),
  bugOfTest(
    "empty-directory-serves",
    "A node without seeds and without its data directory stays a cluster of its own.",
    ["forming", "emptyDirectoryWithoutSeeds"],
    [GUARD, "void this.#check(from)", "void from"],
  ),
  bugOfTest(
    "namesake-elsewhere-stops",
    "A lone node stops for a member of another cluster that has its name, but another address.",
    ["forming", "strangerAtFormerAddress"],
    [GUARD, "=== numeric(member.peerAddress)", '!== ""'],
  ),
  bugOfTest(
    "unheard-namesake-is-up",
    "A member that was not heard since the start counts as running elsewhere.",
    ["forming", "emptyMovedMemberAsksRestartedOne"],
    ["cluster/membership/layout/layout-join", "view.incarnationOf(namesake) > 0", "true"],
  ),
  bugOfTest(
    "newcomer-keeps-old-address",
    "A node that is in no layout never gets the new record of a member.",
    ["forming", "correctedAddress"],
    ["gossip/membership", "    if (wantsRecord) effects.owesRecord = true;\n", ""],
  ),
  bugOfTest(
    "founder-calls-nobody",
    "The first layout has every node that has asked, whether or not it can be called.",
    ["forming", "uncallableAmongFounders"],
    [FORMATION, "= known.filter(({ id }) => responding.has(id));", "= known;"],
  ),
  bugOfTest(
    "newcomer-admits-itself",
    "A new node applies its own staged join, and so is never called.",
    ["forming", "uncallableAfterFounding"],
    [
      "cluster/membership/layout/layout-join",
      "view.isMember ? this.admission.candidates() : []",
      "this.admission.candidates()",
    ],
  ),
  bugOfTest(
    "unknown-version-upgraded",
    "A member whose version is not known counts as upgraded.",
    [VERSION_TESTS, "has stayed down since a whole stop"],
    [
      "cluster/local/node/cluster-version",
      "announcedIn(record)) ?? 0",
      "announcedIn(record)) ?? Infinity",
    ],
  ),
  bugOfTest(
    "older-founder-ignored",
    "A new cluster begins at its founder's version although a founding member is older.",
    [VERSION_TESTS, "an older founding member is waited for"],
    ["cluster/membership/formation", "Math.min(...responding", "Math.max(...responding"],
  ),
  bugOfTest(
    "unnamed-version-supported",
    "A linked cluster that names no version is taken for the oldest supported one.",
    [VERSION_TESTS, "refuses a cluster that names no version"],
    ["cluster/links/far-cluster", "encode(UNNAMED_VERSION)", "encode(VERSIONS.min)"],
  ),
  bugOfTest(
    "removed-older-member-refused",
    "The last member of the previous release never learns of its removal.",
    [VERSION_TESTS, "which exits when it returns"],
    ["cluster/peers/peer-server", "{ ...ours, versions: VERSIONS } : ours", "ours : ours"],
  ),
  bugOfTest(
    "third-cluster-ignored",
    "A linked cluster reports its own version, although an older one lies beyond it.",
    [VERSION_TESTS, "has the lowest version of its clusters"],
    ["cluster/links/link-versions", "beyond.map((far) => versionOf(far, current, further))", "[]"],
  ),
];
