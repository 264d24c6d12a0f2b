/** The health of a cluster in one sentence: what works, and what it means where something does not. */
import type { LiveSample } from "../../http/api/live-api.ts";
import { counted, formatAge, formatCount, listed } from "../parts/format.ts";

export interface Health {
  readonly level: "good" | "warn" | "bad";
  readonly title: string;
  readonly detail: string;
}

export function healthOf(sample: LiveSample): Health {
  const { cluster, nodes, hints, atMs } = sample;
  const named = (...states: readonly string[]): readonly string[] =>
    nodes.filter(({ state }) => states.includes(state)).map(({ id }) => id);
  const down = named("down");
  const members = nodes.filter(({ state }) => state !== "left").length;
  const copies = Math.min(cluster.n, members);
  if (down.length > 0) return withoutNodes(down, copies, sample);
  const suspect = named("suspect");
  if (suspect.length > 0)
    return {
      level: "warn",
      title: `${listed(suspect)} ${suspect.length === 1 ? "is" : "are"} suspected`,
      detail: "The others have not heard from it for longer than usual. Reads and writes go on.",
    };
  const syncing = named("syncing");
  if (syncing.length > 0)
    return {
      level: "warn",
      title: `${listed(syncing)} ${syncing.length === 1 ? "is" : "are"} catching up`,
      detail: `It fetches missed writes before it serves its partitions again. Reads and writes go on.`,
    };
  const strained = underStrain(nodes);
  if (strained !== undefined) return strained;
  const held = hints.reduce((sum, { count }) => sum + count, 0);
  if (held > 0) {
    const oldest = Math.min(...hints.map(({ oldestMs }) => oldestMs));
    return {
      level: "warn",
      title: "All nodes are up; some writes still have to be delivered",
      detail: `${counted(held, "hint")} on the way, the oldest has waited ${formatAge(atMs - oldest)}.`,
    };
  }
  return {
    level: "good",
    title: members === 1 ? "The node is well" : `All ${members} nodes are well`,
    detail:
      `${formatCount(cluster.q)} partitions with ${counted(copies, "replica")} each; ` +
      "every replica is up and has its data.",
  };
}

/** Slow nodes and refused requests; `undefined` where there are neither. */
function underStrain(nodes: LiveSample["nodes"]): Health | undefined {
  const slow = nodes.filter((node) => node.slow);
  const overloaded = nodes.filter((node) => node.refusedLastMinute);
  if (slow.length + overloaded.length === 0) return undefined;
  const names = (some: typeof nodes): string => listed(some.map(({ id }) => id));
  const refused = overloaded.reduce((sum, node) => sum + (node.refusedLastMinute ?? 0), 0);
  const delayMs = Math.max(0, ...slow.map((node) => node.delayMs ?? 0));
  const [verb, its] = slow.length === 1 ? ["is", "its"] : ["are", "their"];
  const titles = [
    slow.length > 0 && `${names(slow)} ${verb} slow`,
    refused > 0 && `${names(overloaded)} refused requests`,
  ];
  const details = [
    delayMs > 0 && `Work waits for up to ${formatCount(delayMs)} ms on ${names(slow)}.`,
    slow.length > 0 && `Other nodes take over ${its} writes, and all data stays replicated.`,
    refused > 0 &&
      `${counted(refused, "request")} got 503 in the last minute because of overload, and had no effect.`,
  ];
  return {
    level: "warn",
    title: titles.filter(Boolean).join("; "),
    detail: details.filter(Boolean).join(" "),
  };
}

/**
 * A quorum is among the replicas of one key. While no more nodes are down than it tolerates, every
 * key has one.
 */
function withoutNodes(down: readonly string[], copies: number, sample: LiveSample): Health {
  const missable = copies - (Math.floor(copies / 2) + 1);
  const held = sample.hints.reduce((sum, { count }) => sum + count, 0);
  const title = `${listed(down)} ${down.length === 1 ? "is" : "are"} down`;
  const kept = held > 0 ? ` ${counted(held, "hint")} kept for when it returns.` : "";
  if (down.length <= missable)
    return {
      level: "warn",
      title,
      detail: `Every key still has a quorum: reads and writes go on.${kept}`,
    };
  return {
    level: "bad",
    title,
    detail: `Keys that have ${missable + 1} of their ${copies} replicas there have no strict quorum.${kept}`,
  };
}
