/**
 * `GET /v1/admin/jobs`. Under `hutch serve --cores` any node of the machine may get the request, so each lists the
 * jobs of all of them, unless the request names one node.
 */
import { EMPTY_BYTES, utf8Text } from "../../base/bytes.ts";
import { HutchError } from "../../base/errors.ts";
import type { Job } from "../../administration/reports.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { parseJsonText } from "../text/json-text.ts";

interface JobList {
  readonly jobs: readonly Job[];
  /** Nodes of the machine whose jobs are missing; left out where there are none. */
  readonly unanswered?: readonly string[];
}

export async function machineJobs(exchange: Exchange): Promise<JobList> {
  const { admin, neighbours } = exchange.services;
  const isNamed = exchange.option("x-node", "node") !== undefined;
  const names = isNamed ? [] : (neighbours?.() ?? []);
  const lists = await Promise.all(names.map((name) => jobsOf(exchange, name)));
  const jobs = [...admin.jobs.list(), ...lists.flatMap((list) => list ?? [])];
  const unanswered = names.filter((_, at) => lists[at] === undefined);
  return unanswered.length === 0 ? { jobs } : { jobs, unanswered };
}

/** `undefined` where the node does not respond, or may not be asked with this token. */
async function jobsOf(exchange: Exchange, name: string): Promise<readonly Job[] | undefined> {
  if (exchange.grant?.isScoped === true) return undefined;
  const target = `/v1/admin/jobs?node=${encodeURIComponent(name)}`;
  try {
    const request = { method: "GET", target, headers: [], body: EMPTY_BYTES };
    const answer = await exchange.services.others?.pass(name, request);
    if (answer?.status !== 200) return undefined;
    // A node of this cluster has written it, with this very function.
    return (parseJsonText(utf8Text(answer.body) ?? "") as JobList).jobs;
  } catch (thrown) {
    if (thrown instanceof HutchError && thrown.code === "unavailable") return undefined;
    throw thrown;
  }
}
