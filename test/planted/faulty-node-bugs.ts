/** Mistakes by which one faulty node takes the healthy ones out of service. */
import type { PlantedBug } from "./bugs.ts";

const SYNCING = "cluster/membership/syncing.ts";

export const FAULTY_NODES: readonly PlantedBug[] = [
  {
    name: "one-accuser-believed",
    what: "A node stops serving when a single member has declared it down.",
    foundBy: "one fault",
    scenario: "no datagrams in",
    edits: [
      {
        file: "gossip/accusers.ts",
        find: "isSecond || !this.#hasWitnessBeside(by)",
        replace: "true",
      },
    ],
  },
  {
    name: "waits-for-faulty-holder",
    what: "A syncing node waits for ever for a node that is up and cannot be called.",
    foundBy: "one fault",
    scenario: "a restart beside a node without calls",
    edits: [{ file: SYNCING, find: " || this.givesUpOn(needed, session)", replace: "" }],
  },
  {
    name: "gives-up-without-repair",
    what: "A syncing node gives up on the holder of its hints, and does not fetch those writes elsewhere.",
    foundBy: "one fault",
    scenario: "a restart beside a node without calls",
    edits: [
      {
        file: SYNCING,
        find: "session.wereHintsLost ||= session.accuser === undefined;",
        replace: "",
      },
    ],
  },
  {
    name: "only-pairs-spare-half",
    what: "A catch-up waits for a faulty host that has two of four replicas.",
    foundBy: "half of the replicas",
    edits: [
      {
        file: "cluster/repair/anti-entropy/anti-entropy.ts",
        find: "2 * skippedCount <= n",
        replace: "n === 2",
      },
    ],
  },
  {
    name: "idle-links-unchecked",
    what: "An idle node behind a firewall keeps serving, and a healthy node waits for its hints.",
    foundBy: "idle firewall",
    edits: [
      {
        file: "cluster/membership/gossip-service.ts",
        find: "this.#links.isInDoubt(heard.atMs)",
        replace: "false",
      },
    ],
  },
  {
    name: "replacement-drops-hints",
    what: "A new replica takes the hints for a removed one, and then drops them as leftovers.",
    foundBy: "rare situations",
    edits: [
      {
        file: "cluster/local/node/known-cluster.ts",
        find: "this.#wouldLose(place)",
        replace: "false",
      },
    ],
  },
  {
    name: "ready-before-callable",
    what: "A restarted node reports ready although no other node can call it.",
    foundBy: "one fault",
    scenario: "late DNS",
    edits: [
      {
        file: "cluster/membership/node-membership.ts",
        find: "return peers.callBack(member, CALL_BACK_MS);",
        replace: "return true;",
      },
    ],
  },
  {
    name: "serves-without-links",
    what: "A node whose links are broken stays a coordinator and a leader, because its gossip works.",
    foundBy: "one fault",
    scenario: "no calls in",
    edits: [
      { file: SYNCING, find: 'if (!this.isSyncing) this.enter("links_broken");', replace: "" },
    ],
  },
];
