/** What follows from the settings of the nodes. A node that does not report a setting is left out of its comparison. */
import type { Finding, Note } from "../../administration/findings.ts";
import { groupsOf, groupsText, outliersOf } from "./difference-findings.ts";
import { type CheckedNode, about, listed, namesOf } from "./rule-parts.ts";
import { SHARED_SETTINGS, type SharedSetting } from "./shared-settings.ts";

const EFFECTS: Partial<Record<SharedSetting, string>> = {
  "redis-buckets": "Redis clients may see other data on each of them.",
  "cache-bytes": "A node with 0 holds no cache entries.",
  fsync: "A node with os cannot vote on strong keys, and a power loss can take its last writes.",
  "tls-cert": "A node without it takes tokens and values from clients unencrypted.",
};
/** The values of these are hashes. */
const HASHED: readonly SharedSetting[] = ["redis-buckets", "allowed-origins"];

export function settingNotes(nodes: readonly CheckedNode[]): Note[] {
  return SHARED_SETTINGS.flatMap((setting) => {
    const reporting = nodes.filter(({ settings }) => settings?.[setting] !== undefined);
    const groups = groupsOf(reporting, ({ settings }) => settings?.[setting] ?? "");
    if (groups.length <= 1) return [];
    const values = groupsText(groups, (value) => (HASHED.includes(setting) ? "" : value));
    return {
      code: "setting-differs",
      nodes: namesOf(outliersOf(groups)),
      message: `The nodes differ in ${setting}: ${values}. ${EFFECTS[setting] ?? ""}`.trim(),
      remedy: remedyFor(setting, nodes),
    };
  });
}

function remedyFor(setting: SharedSetting, nodes: readonly CheckedNode[]): string {
  if (setting === "fsync") return `Unless that is intended, ${syncAdvice(neverVoting(nodes))}.`;
  if (setting === "tls-cert")
    return (
      "Unless that is intended, give each node its own `tls-cert` and `tls-key`, restart the changed ones one at a " +
      "time, and let their clients use `https`."
    );
  return (
    `Unless that is intended, give all nodes the same \`${setting}\`, and restart the changed ones one at a time.` +
    (setting === "redis-buckets" ? " Keys stay in the buckets to which they were written." : "")
  );
}

/** @param partitionsShort the number of partitions whose strong keys have no majority without these nodes */
export function voteFindings(
  nodes: readonly CheckedNode[],
  partitionsShort: (neverVoting: readonly string[]) => number,
): Finding[] {
  const unsynced = neverVoting(nodes);
  const count = unsynced.length === 0 ? 0 : partitionsShort(namesOf(unsynced));
  return about(
    count === 0 ? [] : unsynced,
    {
      code: "strong-votes-missing",
      severity: "problem",
      remedy: `Start each node that is down, and ${syncAdvice(unsynced)}.`,
    },
    (names) =>
      `The strong keys of ${count} partitions lack a majority of votes, because ${names} cannot vote with fsync=os.`,
  );
}

function neverVoting(nodes: readonly CheckedNode[]): CheckedNode[] {
  return nodes.filter(({ settings }) => settings?.["fsync"] === "os");
}

function syncAdvice(nodes: readonly CheckedNode[]): string {
  const pace = nodes.length > 1 ? ", one at a time" : "";
  return `restart ${listed(namesOf(nodes))} with \`--fsync group\`${pace}`;
}
