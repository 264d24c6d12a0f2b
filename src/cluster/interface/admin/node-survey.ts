/**
 * Sends one request to every other node, with a bound on concurrency and on time.
 *
 * Invariant: the result has one entry for each other node that has not left, whether or not it was reached.
 */
import { EMPTY_BYTES } from "../../../base/bytes.ts";
import { Semaphore } from "../../../base/concurrency/semaphore.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { PassedAnswer, PassedRequest } from "../../../administration/reports.ts";
import type { SurveyedNode } from "../../../administration/findings.ts";
import type { Clock } from "../../../ports/clock.ts";
import { isExpected } from "../../peers/topics.ts";

/** Further nodes wait for their turn. */
export const SURVEY_REQUESTS_MAX = 128;
/** A node whose turn has not come by then counts as silent. This is below the timeout of `hutch status`. */
export const SURVEY_MS_MAX = 2000;
const NODE_TIMEOUT_MS = 1000;

export interface SurveyTarget {
  readonly id: NodeId;
  readonly name: string;
  readonly isDown: boolean;
}

type Send = (node: NodeId, request: PassedRequest, timeoutMs: number) => Promise<PassedAnswer>;

/** @param asked a request, or the target of a GET */
export function surveyNodes(
  nodes: readonly SurveyTarget[],
  asked: PassedRequest | string,
  send: Send,
  clock: Pick<Clock, "monoMs">,
): Promise<SurveyedNode[]> {
  const request =
    typeof asked === "string"
      ? { method: "GET", target: asked, headers: [], body: EMPTY_BYTES }
      : asked;
  const deadlineMs = clock.monoMs() + SURVEY_MS_MAX;
  const turns = new Semaphore(SURVEY_REQUESTS_MAX);
  const askOne = async ({ id, name, isDown }: SurveyTarget): Promise<SurveyedNode> => {
    if (isDown) return { id, name, outcome: "down" };
    const timeoutMs = Math.min(NODE_TIMEOUT_MS, Math.floor(deadlineMs - clock.monoMs()));
    if (timeoutMs <= 0) return { id, name, outcome: "silent" };
    try {
      const { status, body } = await send(id, request, timeoutMs);
      if (status === 200) return { id, name, outcome: "responded", body };
    } catch (thrown) {
      if (!isExpected(thrown)) throw thrown;
    }
    return { id, name, outcome: "silent" };
  };
  return Promise.all(nodes.map((node) => turns.run(() => askOne(node))));
}
