/** Mistakes in the way that replicas choose between rival conditional writes. */
import type { PlantedBug } from "./bugs.ts";
import { bugsFoundBy } from "./one-edit.ts";

const foundIn = (scenario: string) => bugsFoundBy(`conditions: ${scenario}`, "cluster/");
const REPLICATION = "keys/replicated/replication";
const CHOOSE = "keys/replicated/choose-coordinator";
const RIVALS = "local/replica/rival-writes";
const REPLICA = "local/replica/replica";
const RECOGNISED =
  "a winner is recognised after later writes of other coordinators, and after restarts";

export const CONDITION_BUGS: readonly PlantedBug[] = [
  foundIn("only one of two creations succeeds")(
    "replay-drops-condition",
    "The retry of the loser is replicated without its condition.",
    REPLICATION,
    "isConditional: this.#plan.isConditional",
    'isConditional: kind !== "replayed" && this.#plan.isConditional',
  ),
  foundIn("fallback nodes do not let both sides pass, at any level")(
    "fallback-nodes-pass-condition",
    "Hints count towards the majority of a conditional write.",
    CHOOSE,
    "const pw = Math.max(consistency.pw, quorum);",
    "const { pw } = consistency;",
  ),
  foundIn("only one of two conditional increments succeeds")(
    "replayed-patch-covers-rival",
    "The retry of a PATCH is judged by the current state, which includes its rival.",
    RIVALS,
    "first.record.length > 0",
    "false",
  ),
  foundIn("the coordinator of a retry does not count itself beside a rival")(
    "replay-trusts-own-replica",
    "The coordinator of a retry acknowledges it beside the winner.",
    REPLICATION,
    "isConditional ? { isConditional, side } : undefined",
    "void [isConditional, side]",
  ),
  foundIn(RECOGNISED)(
    "receipt-ignored",
    "A replica refuses the retry of a write that it has accepted.",
    REPLICA,
    "side === undefined || !wasAccepted(",
    "true || !wasAccepted(",
  ),
  foundIn(RECOGNISED)(
    "coordinator-keeps-no-receipt",
    "The coordinator forgets that it has accepted its own write.",
    REPLICA,
    "plan.isConditional === true",
    "false",
  ),
  foundIn("only one of two creations succeeds")(
    "entry-taken-for-receipt",
    "A replica accepts the loser, whose idempotency entry a lookup has brought.",
    RIVALS,
    "return stored !== undefined && equalBytes(stored.value, value);",
    "return store.get(side.key) !== undefined;",
  ),
  foundIn("a retry succeeds after later writes of its own coordinator")(
    "own-successor-is-rival",
    "A later write of the same coordinator makes a retry fail for ever.",
    RIVALS,
    "actor !== writer && ",
    "",
  ),
  foundIn("a write that arrives after its repair is refused beside a rival")(
    "repaired-write-passes",
    "A replica that holds both writes acknowledges both.",
    REPLICA,
    "if (!hasRival(",
    "if (side === undefined && knowsAll(decodeStored(stored.value), incoming)) return;\n    if (!hasRival(",
  ),
  foundIn("a fallback node decides no condition")(
    "fallback-node-decides-condition",
    "A fallback node refuses a condition that holds, because it lacks the key.",
    CHOOSE,
    "request.consistency.isSloppy && !dependsOnStored(request)",
    "request.consistency.isSloppy",
  ),
];
