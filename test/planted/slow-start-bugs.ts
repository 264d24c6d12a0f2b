/** Mistakes by which slow nodes blame each other, or keep each other slow. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const foundIn = (scenario: string) => bugsFoundBy(`slow start: ${scenario}`);
const SYNCING = "cluster/membership/syncing";
const QUESTIONS = "cluster/membership/hint-questions";

export const SLOW_STARTS: readonly PlantedBug[] = [
  foundIn("slowNodesGiveNoVerdict")(
    "stalls-not-counted",
    "A node that stalls all the time gives the others no more time than a healthy one.",
    "gossip/local-health",
    "return 1 + Math.floor(this.#stallPoints);",
    "return 1;",
  ),
  foundIn("aSlowFounderWaitsForArrivingNodes")(
    "founder-does-not-gather",
    "A slow first seed founds at once, and all further nodes have to join a few.",
    "cluster/membership/formation",
    "const SILENCE_MS_MAX = 5000;",
    "const SILENCE_MS_MAX = 0;",
  ),
  foundIn("slowNodesFindADeath")(
    "patience-without-bound",
    "A node that stays slow never declares a dead one down.",
    "gossip/local-health",
    "Math.min(HEALTH_SCORE_MAX, points)",
    "points",
  ),
  bugOfTest(
    "verdict-on-hearsay",
    "A node that has missed a refutation declares the suspect down without asking it.",
    [
      "gossip/membership.test.ts",
      "a node asks a suspect itself before it gives a verdict on hearsay",
    ],
    ["gossip/membership", "    this.#callSuspects(effects);\n", ""],
  ),
  foundIn("aPauseOfAllOpensNoLink")(
    "pause-closes-links",
    "Each pause makes a node connect to every member again.",
    "cluster/membership/node-membership",
    "else this.peers.abandonCalls();",
    "else this.peers.dropAllLinks();",
  ),
  foundIn("aRequestFromDuringAPauseIsDropped")(
    "queued-request-survives-pause",
    "A link that stays open during a pause serves the requests that have waited in it.",
    "cluster/peers/peer-server-link",
    "sentMs < this.staleBeforeMs &&",
    "sentMs < 0 &&",
  ),
  foundIn("everyMemberIsAskedAfterTheLastPause")(
    "answers-survive-pause",
    "A response from before a pause counts, although its sender may hold hints by now.",
    SYNCING,
    'new SyncSession(this.newQuestions(reason === "links_broken"))',
    "Object.assign(new SyncSession(this.newQuestions(false)), { done: new Set(this.session?.done) })",
  ),
  foundIn("eachNodeDialsAFewMembersOfItsOwnFirst")(
    "syncing-in-one-order",
    "All nodes ask the same member first.",
    SYNCING,
    "view.following",
    "view.others",
  ),
  foundIn("eachNodeDialsAFewMembersOfItsOwnFirst")(
    "all-dials-in-one-turn",
    "A syncing node opens all its links in one turn of the event loop.",
    SYNCING,
    "(node) => !questions.opensLink(node)",
    "() => true",
  ),
  foundIn("aLargeClusterIsAskedByDatagram")(
    "every-member-dialled",
    "A syncing node of a large cluster connects to every member.",
    QUESTIONS,
    "view.planned.size <= LINKS_KEPT ||",
    "true ||",
  ),
  foundIn("aLargeClusterIsAskedByDatagram")(
    "forged-answers-count",
    "A datagram that anybody can forge ends the syncing of a cluster with certificates.",
    QUESTIONS,
    " || !config.trustsDatagrams",
    "",
  ),
  foundIn("aDatagramHidesNoHint")(
    "silent-datagram-not-followed-up",
    "A member whose datagrams are lost is never asked by link.",
    QUESTIONS,
    "answer !== undefined || view.incarnationOf(member) > 0",
    "answer !== undefined",
  ),
  foundIn("aDatagramHidesNoHint")(
    "datagram-hides-dropped-hints",
    "A member that has dropped hints responds by datagram that it holds none.",
    "cluster/peer-handler",
    "if (data.hints.needsRepair.has(from)) return undefined;",
    "",
  ),
];
