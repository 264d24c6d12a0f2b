/** Quorum reads that step back, or fail for nothing, while a key moves. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("moving reads", "cluster/keys/replicated/");
const ONLY_REPLICA =
  "the only replica of a moving key writes back, and a new one that does not know the layout fails no read";

export const MOVING_READ_BUGS: readonly PlantedBug[] = [
  {
    ...bug(
      "write-back-under-one-layout",
      "A read writes back only to the replicas of the layout that it reads.",
      "client-reads",
      "const isForClient = true;",
      "const isForClient = false;",
    ),
    scenario: "a state that was read under the old layout is found under the new one",
  },
  {
    ...bug(
      "old-layout-forgotten-by-reads",
      "A read under the newest layout writes nothing back, although others still read an older one.",
      "coordinate-get",
      "now.ownerSets.length > 1 ||",
      "now.view.readLayout !== now.view.layout ||",
    ),
    scenario: "a read under the new layout promises nothing while other nodes read the old one",
  },
  {
    ...bug(
      "hint-completes-write-back",
      "A hint counts as a replica that holds the state which a read returns.",
      "coordinate-get",
      "[{ ...acting, nodes: owners },",
      "[acting,",
    ),
    scenario: "a hint does not complete the write-back of a read that counts only replicas",
  },
  {
    ...bug(
      "unaware-replica-fails-read",
      "A strict read fails because a new replica has not heard of the layout.",
      "write-back",
      "!owners.includes(replica.owner)",
      "false",
    ),
    scenario: ONLY_REPLICA,
  },
  {
    ...bug(
      "only-replica-responds-at-once",
      "The only replica of a moving key responds to a quorum read without a write-back.",
      "client-reads",
      "if (isQuorum && view.isChanging",
      "if (false && view.isChanging",
    ),
    scenario: ONLY_REPLICA,
  },
  {
    ...bug(
      "down-joiner-fails-reads",
      "A strict read needs a new replica that no node can read yet.",
      "write-back",
      '? "owed" : "failed"',
      '? "failed" : "failed"',
    ),
    scenario: "one node serves strict reads while the second, which it takes, is down",
  },
  {
    ...bug(
      "read-relies-on-reported-handover",
      "A read leaves its state to a handover that is over.",
      "write-back",
      " || !isAwaited",
      "",
    ),
    scenario: ONLY_REPLICA,
  },
  {
    ...bug(
      "read-relies-on-finished-push",
      "A read leaves its state to a push that is not repeated.",
      "write-back",
      'if (outcome === "owed") node',
      "if (false) node",
    ),
    scenario:
      "a state that a read could not write back is pushed before its node reports the handover",
  },
];
