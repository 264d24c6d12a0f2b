/** Mistakes that show only when a key has been written many times. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const IMPORTS = "cluster/whole-buckets/imports/";

export const AGE_BUGS: readonly PlantedBug[] = [
  bugsFoundBy("age: ordinary")(
    "slow-replace-takes-actor",
    "Each replacement whose read was slow adds an actor to its key.",
    "causality/replace-parts",
    "first <= counter || holder === actor",
    "first === counter",
  ),
  bugOfTest(
    "replace-behind-fast-clock-takes-actor",
    "Each replacement adds an actor to its key while the winner's clock is far ahead.",
    ["causality/replace-parts.test.ts", "adds no actor each time"],
    ["causality/replace-parts", " || holder === actor", ""],
  ),
  bugsFoundBy("age: lww", IMPORTS)(
    "import-takes-actor",
    "Each import of an export adds an actor to its key.",
    "rewriters",
    "if (this.#shared?.own !== own) ",
    "",
  ),
  bugOfTest(
    "concurrent-imports-share-actor",
    "An import supersedes a concurrent one that it has not read.",
    [`${IMPORTS}key-restore.test.ts`, "concurrent imports of a key"],
    [`${IMPORTS}rewriters`, "this.#busy.add(place);", ""],
  ),
  bugOfTest(
    "failed-import-keeps-actor",
    "An import uses the actor of a failed one, which it may not have read.",
    [`${IMPORTS}key-restore.test.ts`, "until one of them fails"],
    [`${IMPORTS}key-restore`, "this.#rewriters.renew();", ""],
  ),
  bugsFoundBy("conditions: only one of two writes to a key with a thousand actors succeeds")(
    "coordinator-prunes-vector",
    "A coordinator prunes a long version vector, and the replicas take the pruned entries for rivals.",
    "cluster/local/replica/change-decision",
    "    after,\n",
    "    after: after.filter(({ values }, at) => at < 128 || values.length > 0),\n",
  ),
  bugsFoundBy("conditions: only one of two writes to a key with a thousand actors succeeds")(
    "long-vector-has-no-rivals",
    "The replica of a long version vector ignores the actors that a write does not know.",
    "cluster/local/replica/rival-writes",
    "(entryOf(seen, actor)?.counterMax ?? 0)",
    "(entryOf(seen, actor)?.counterMax ?? (held.length > 128 ? Infinity : 0))",
  ),
  bugsFoundBy("old keys")(
    "context-names-all-actors",
    "The context of a key with a long version vector fits no header.",
    "causality/bound-context",
    "if (surplus <= 0) return context;",
    "return context;",
  ),
  bugsFoundBy("old keys")(
    "restore-refuses-long-vector",
    "A restore refuses a key that the backup has saved whole.",
    "causality/record-json",
    '"entries", Infinity)',
    '"entries", 256)',
  ),
];
