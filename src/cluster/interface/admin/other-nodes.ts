/**
 * Proxies administrative requests to another node. One address may stand for many nodes, behind a load balancer or with
 * `--cores`, and clients may be unable to reach any other. So a request that names its node is forwarded to it, and the
 * response is relayed back. The forwarding node has already authorised the client.
 *
 *   request    u8 1 | method, a string | path and query, a string | headers | body
 *   response   u8 1 | status u16 | headers | body
 *   headers    count, then name and value of each, strings
 */
import { HutchError } from "../../../base/errors.ts";
import { TEXT_BYTES_MAX } from "../../../base/encoding/message-fields.ts";
import {
  between,
  bytes,
  list,
  message,
  struct,
  text,
  u16,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import type { PassedAnswer, PassedHeader, PassedRequest } from "../../../administration/reports.ts";
import type {
  NetworkFacts,
  SurveyedNode,
  UncallableNode,
} from "../../../administration/findings.ts";
import type { KnockFacts } from "../../../administration/knocks.ts";
import type { NodeMembership } from "../../membership/node-membership.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { PeerError } from "../../peers/peer-messages.ts";
import { type Topics, ask } from "../../peers/topics.ts";
import { otherNodesOf } from "./cluster-report.ts";
import { surveyNodes } from "./node-survey.ts";
import { PacedSurvey, SURVEYED_PER_SECOND_MAX } from "./paced-survey.ts";
import { networkFacts } from "./network-report.ts";

type NodeParts = NodeWith<"id" | "config" | "clock" | "peers" | "cluster" | "view">;

/** Some requests survey all other nodes, or measure for a second. */
const ANSWER_TIMEOUT_MS = 10_000;
const HEADERS_MAX = 32;

const FORMAT = 1;
const word = text(TEXT_BYTES_MAX);
const headers = list(struct<PassedHeader>({ name: word, value: word }), HEADERS_MAX);
export const PASSED_REQUEST = message(
  struct<PassedRequest>({ method: word, target: word, headers, body: bytes }),
  FORMAT,
);
export const PASSED_ANSWER = message(
  struct<PassedAnswer>({ status: between(u16, 200, 599, "status"), headers, body: bytes }),
  FORMAT,
);

type Answerer = (request: PassedRequest) => Promise<PassedAnswer>;

export class OtherNodes {
  readonly topics: Topics = {
    pass: async (body) => PASSED_ANSWER.encode(await this.#answer(PASSED_REQUEST.decode(body))),
  };
  readonly #node: NodeParts;
  readonly #membership: NodeMembership;
  /** The running surveys by target, which concurrent callers share. */
  readonly #surveys = new Map<string, Promise<readonly SurveyedNode[]>>();
  /** By target. The targets are constants of the program. */
  readonly #paced = new Map<string, PacedSurvey<readonly SurveyedNode[]>>();
  #answer: Answerer = async () => {
    throw new HutchError("unavailable", "Cannot respond yet: the node is starting");
  };

  constructor(node: NodeParts, membership: NodeMembership) {
    this.#node = node;
    this.#membership = membership;
  }

  /** The nodes that this one hears by gossip, and cannot call. */
  uncallable(): UncallableNode[] {
    const records = this.#membership.gossip.membership.uncallable();
    return records.map(({ name, peerAddress }) => ({ name, address: peerAddress }));
  }

  /** The survey of a large cluster has no time for its nodes to wait, so they report their previous knocks. */
  knock(isSurveyed: boolean): Promise<void> {
    const isLarge = this.#node.view.members.size > SURVEYED_PER_SECOND_MAX;
    const { addresses } = this.#membership;
    return isSurveyed && isLarge ? addresses.refresh(0) : addresses.refresh();
  }

  knockFacts(): KnockFacts {
    const { seeds, self } = this.#node.config;
    const knocks = this.#membership.addresses.results();
    const own = knocks.filter(({ member, outcome }) => !member && outcome === "this-node");
    const others = new Set(seeds).difference(
      new Set([self.peerAddress, ...own.map(({ address }) => address)]),
    );
    const { expectedBy } = this.#membership.lostDirectory;
    return { knocks, seedCount: others.size, ...(expectedBy && { expectedBy }) };
  }

  network(): NetworkFacts {
    return networkFacts(this.#node);
  }

  /** Sets the handler for requests that other nodes forward here. */
  onPassed(answer: Answerer): void {
    this.#answer = answer;
  }

  /** Returns `undefined` if no node has that name. Rejects with `unavailable` if the node does not respond. */
  async pass(name: string, request: PassedRequest): Promise<PassedAnswer | undefined> {
    const { view } = this.#node;
    const other = view.others.find((each) => view.nameOf(each) === name);
    if (other === undefined) return undefined;
    try {
      return await this.#send(other, request, ANSWER_TIMEOUT_MS);
    } catch (cause) {
      if (!(cause instanceof PeerError)) throw cause;
      const isSafe = request.method === "GET" || cause.outcome === "not-sent";
      throw new HutchError("unavailable", `Cannot ask node "${name}": it does not respond`, {
        retry: isSafe ? "safe" : "safe-with-idempotency-key",
        cause,
      });
    }
  }

  /** Sends `GET target` to all other nodes. */
  survey(target: string): Promise<readonly SurveyedNode[]> {
    const { view, clock } = this.#node;
    const paced = this.#paced.getOrInsertComputed(target, () => new PacedSurvey(clock));
    const start = () => surveyNodes(otherNodesOf(view), target, this.#send.bind(this), clock);
    const running =
      this.#surveys.get(target) ??
      paced.run(view.members.size, start).finally(() => this.#surveys.delete(target));
    this.#surveys.set(target, running);
    return running;
  }

  /** Sends the request to the other nodes with these names, or to all. Unlike `survey`, it reuses no result. */
  sendToEach(
    request: PassedRequest,
    names?: ReadonlySet<string>,
  ): Promise<readonly SurveyedNode[]> {
    const { view, clock } = this.#node;
    const nodes = otherNodesOf(view).filter(({ name }) => names?.has(name) ?? true);
    return surveyNodes(nodes, request, this.#send.bind(this), clock);
  }

  async #send(node: NodeId, request: PassedRequest, timeoutMs: number): Promise<PassedAnswer> {
    const question = { topic: "pass", body: PASSED_REQUEST.encode(request) } as const;
    return PASSED_ANSWER.decode(
      await ask(this.#node.cluster.relay, node, question, timeoutMs, "client"),
    );
  }

  /** The other nodes in this node's data centre, rack and host. */
  namesOnThisHost(): string[] {
    const { view, id } = this.#node;
    const placeOf = (node: typeof id): string => {
      const zone = view.members.get(node)?.record.zone;
      return JSON.stringify([zone?.dc, zone?.rack, zone?.host]);
    };
    return view.others
      .filter((each) => placeOf(each) === placeOf(id))
      .map((each) => view.nameOf(each));
  }
}
