/** The health of a cluster in one sentence: what works, and what it means where something does not. */
import { formatSpanMs } from "../../base/text/rounded.ts";
import type { LiveSample } from "../../http/api/live-api.ts";
import type { LinkSummary } from "../../administration/reports.ts";
import type { BucketFacts } from "../buckets/bucket-facts.ts";
import { type Outage, outageOf } from "./outage.ts";
import { counted, formatCount, listed } from "../parts/format.ts";

export interface Health {
  readonly level: "good" | "warn" | "bad";
  readonly title: string;
  readonly detail: string;
}

/** An entry of `GET /v1/cluster/findings`. */
export interface Finding {
  readonly code: string;
  readonly severity: "warning" | "problem";
  readonly nodes: readonly string[];
  readonly message: string;
  readonly remedy: string;
}

/** Names the trouble of both nodes and links. Findings decide only if neither has any. */
export function healthOf(
  sample: LiveSample,
  links: readonly LinkSummary[] = [],
  findings: readonly Finding[] = [],
  buckets?: readonly BucketFacts[],
): Health {
  const ofNodes = healthOfNodes(sample, outageOf(sample, buckets));
  const ofLinks = healthOfLinks(links);
  if (ofNodes.level === "good") return ofLinks ?? withFindings(ofNodes, findings);
  if (ofLinks === undefined) return ofNodes;
  return {
    level: ofNodes.level,
    title: `${ofNodes.title}. ${ofLinks.title}`,
    detail: `${ofNodes.detail} ${ofLinks.detail}`,
  };
}

/** The states in which a link does not replicate all writes, the worst first. */
const BROKEN_LINKS = ["down", "refused", "restored", "waiting", "incomplete"] as const;

function healthOfLinks(links: readonly LinkSummary[]): Health | undefined {
  const broken = BROKEN_LINKS.flatMap((state) => links.filter((link) => link.state === state));
  const worst = broken[0];
  if (worst === undefined) return undefined;
  const alike = broken.filter(({ state }) => state === worst.state);
  const clusters = [...new Set(alike.map(({ cluster }) => cluster))];
  const buckets = [...new Set(broken.map(({ bucket }) => bucket))];
  const state = worst.state === "restored" ? "paused after a restore" : worst.state;
  const subject =
    buckets.length === 1 ? `bucket ${worst.bucket}` : counted(buckets.length, "bucket");
  return {
    level: "warn",
    title:
      clusters.length === 1
        ? `The link to ${worst.cluster} is ${state}`
        : `The links to ${listed(clusters)} are ${state}`,
    detail: `Writes to ${subject} are not fully replicated between the clusters.`,
  };
}

function withFindings(good: Health, findings: readonly Finding[]): Health {
  const problems = findings.filter(({ severity }) => severity === "problem").length;
  if (findings.length === 0) return good;
  if (problems === 0)
    return { ...good, detail: `${good.detail} See ${counted(findings.length, "warning")} below.` };
  return {
    level: "warn",
    title: `All nodes are up, but the cluster has ${counted(problems, "problem")}`,
    detail: "The findings below name the remedies.",
  };
}

function healthOfNodes(sample: LiveSample, outage: Outage): Health {
  const { cluster, nodes, hints, atMs } = sample;
  const named = (...states: readonly string[]): readonly string[] =>
    nodes.filter(({ state }) => states.includes(state)).map(({ id }) => id);
  const down = named("down");
  const members = nodes.filter(({ state }) => state !== "left").length;
  const copies = Math.min(cluster.n, members);
  if (down.length > 0) return withoutNodes(down, outage, sample);
  const suspect = named("suspect");
  if (suspect.length > 0)
    return {
      level: "warn",
      title: `${listed(suspect)} ${suspect.length === 1 ? "is" : "are"} suspected`,
      detail: `Heartbeats are overdue. ${outage.words}`,
    };
  const syncing = named("syncing");
  if (syncing.length > 0)
    return {
      level: "warn",
      title: `${listed(syncing)} ${syncing.length === 1 ? "is" : "are"} catching up`,
      detail: `It fetches missed writes before it serves its partitions again. ${outage.words}`,
    };
  if (cluster.partitions.syncing > 0)
    return {
      level: "warn",
      title: `${counted(cluster.partitions.syncing, "partition lacks", "partitions lack")} a complete replica`,
      detail: "Until the replicas are rebuilt, stopping another node may cost them their quorum.",
    };
  const strained = underStrain(nodes);
  if (strained !== undefined) return strained;
  if (sample.change !== null) return rebalancingTo(sample.change.version);
  const held = hints.reduce((sum, { count }) => sum + count, 0);
  if (held > 0) {
    const oldest = Math.min(...hints.map(({ oldestMs }) => oldestMs));
    return {
      level: "warn",
      title: "All nodes are up; hinted handoff is in progress",
      detail: `${counted(held, "hint")} pending; the oldest has waited ${formatSpanMs(atMs - oldest)}.`,
    };
  }
  return {
    level: "good",
    title: members === 1 ? "The node is healthy" : `All ${members} nodes are healthy`,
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

function rebalancingTo(version: number): Health {
  return {
    level: "warn",
    title: "All nodes are up; rebalancing is in progress",
    detail: `The new replicas of layout version ${version} do not serve reads yet.`,
  };
}

function withoutNodes(down: readonly string[], outage: Outage, sample: LiveSample): Health {
  const held = sample.hints.reduce((sum, { count }) => sum + count, 0);
  const kept = held > 0 ? ` ${counted(held, "hint")} pending.` : "";
  return {
    level: outage.isFailing ? "bad" : "warn",
    title: `${listed(down)} ${down.length === 1 ? "is" : "are"} down`,
    detail: `${outage.words}${kept}`,
  };
}
