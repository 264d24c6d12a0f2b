/** Results that mislead an application, and waiting commands that keep its requests out. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest } from "./one-edit.ts";

const SESSIONS = "cluster/keys/replicated/session-vectors.test.ts";
const EXPIRED = [
  "redis/deleted-siblings.test.ts",
  "an expired value hides an older one beyond trimming",
] as const;

export const HIDDEN_RESULT_BUGS: readonly PlantedBug[] = [
  bugOfTest(
    "session-keeps-only-values",
    "A session forgets a deleted version that is newer than its actor's values.",
    [SESSIONS, "a session does not read from a replica that has missed a deleted version"],
    [
      "causality/session-token",
      "dots.push({ actor, counter: counterMax })",
      "dots.push({ actor, counter: values.at(-1)!.counter })",
    ],
  ),
  bugOfTest(
    "session-forgets-replaced-actor",
    "A session forgets an actor all of whose siblings are replaced.",
    [SESSIONS, "a session does not read from a replica that has missed a deleted version"],
    ["causality/session-token", "if (dots.length < SESSION_DOTS_MAX)", "if (false)"],
  ),
  bugOfTest(
    "session-trusts-single-dot",
    "A session keeps only the dot of a key with one value.",
    [SESSIONS, "the context of a session does not go back"],
    [
      "causality/session-token",
      "if (dots.length < SESSION_DOTS_MAX)",
      "if (state.flatMap(({ values }) => values).length > 1)",
    ],
  ),
  bugOfTest(
    "expiry-uncovers-older-value",
    "Redis reads an older sibling once the newest has expired.",
    EXPIRED,
    ["redis/values/stored-entry", " || live.length === 0", ""],
  ),
  bugOfTest(
    "watch-misses-expired-sibling",
    "A watched key stays unchanged when its newest sibling expires.",
    EXPIRED,
    ["redis/atomic-step", "isDeleted && expiresAtMs !== 0", "false"],
  ),
  bugOfTest(
    "rename-undoes-changes-of-target",
    "A rename writes its target again although another client has changed it.",
    ["redis/atomicity.test.ts", "and loses no member"],
    [
      "redis/rename",
      "this.#copy(entry, copyVersion, true)",
      "this.#copy(entry, ANY_VERSION, true)",
    ],
  ),
  bugOfTest(
    "waiting-rewrites-keep-slots",
    "Commands hold their slots while they wait for the budget of rewrites.",
    ["simulator/load/large-rewrites.test.ts", "waiting rewrites keep no other request out"],
    ["quorum/rewrite-budget", "slots?.giveBack();", ";"],
  ),
];
