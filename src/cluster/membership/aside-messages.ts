/** The request to stand aside, and the lease in its response (`slow-nodes.ts`). */
import {
  type ValueOf,
  choice,
  flag,
  message,
  optional,
  struct,
  varint,
  whole,
} from "../../base/encoding/message-table.ts";
import { ASIDE_CAUSES } from "../peers/health/aside-verdict.ts";
import { DELAY } from "../peers/health/link-delay.ts";

const FORMAT = 1;
const ANSWER_FORMAT = 2;

const question = struct({
  /** The caller's `Condition`. It omits its network without a recent late write or lost ping. */
  ownMs: whole,
  network: optional(DELAY),
  lossPercent: optional(whole),
  /** What the caller has proven of its link to the receiver. */
  link: optional(DELAY),
});
const lease = {
  /** 0 for a node that does not stand aside. */
  leaseMs: varint,
};
const grounds = {
  cause: choice(ASIDE_CAUSES, "cause"),
  delayMs: whole,
  /** It has found packet loss, and needs that of the caller for the comparison. */
  losesPackets: flag,
};
const answer = struct({ ...lease, ...grounds });
export type LeaseQuestion = ValueOf<typeof question>;
export type LeaseAnswer = ValueOf<typeof answer>;

/** These travel in datagrams, and at a broken link also through a relay. */
export const LEASE_QUESTION = message(question, FORMAT);
export const LEASE_ANSWER = message(answer, ANSWER_FORMAT);
