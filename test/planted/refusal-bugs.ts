/** Mistakes that report a stored write as refused. */
import type { PlantedBug } from "./bugs.ts";
import { bugOfTest, bugsFoundBy } from "./one-edit.ts";

const bug = bugsFoundBy("certain refusals", "cluster/");
const SERVER_TEST = "cluster/peers/peer-server.test.ts";
const ROUTE_TEST = "cluster/keys/request/write-route.test.ts";
const SERVER_LINK = "cluster/peers/peer-server-link";

export const REFUSAL_BUGS: readonly PlantedBug[] = [
  {
    ...bug(
      "committed-write-fenced",
      "A leader refuses a write that it has committed, because its sender was passed over meanwhile.",
      "membership/layout/ring-change",
      '  "claim",\n',
      '  "claim",\n  "coordinate",\n',
    ),
    scenario: "a forwarder is passed over",
  },
  {
    ...bug(
      "stored-touch-refused",
      "A touch that is stored fails with the error of the read that follows it.",
      "interface/clients/touches",
      "return afterWrite(readNow);",
      "return readNow();",
    ),
    scenario: "the read after a touch fails",
  },
  bugOfTest(
    "doubt-forgotten",
    "A write that a silent coordinator has stored gets the refusal of the next one.",
    [ROUTE_TEST, "a refusal is no answer to a write that a silent node may have stored"],
    ["cluster/keys/request/write-route", "this.#doubt ??= this.#silenceOf(candidate, thrown);", ""],
  ),
  bugOfTest(
    "stored-write-overloaded",
    "A full queue of replies turns the result of a write into `overloaded`.",
    [SERVER_TEST, "a write whose reply finds the queue full is indeterminate"],
    [SERVER_LINK, "isWrite ? WRITE_UNANSWERED : OVERLOADED", "OVERLOADED"],
  ),
  bugOfTest(
    "stored-write-too-large",
    "A write whose reply is too long is refused as too large.",
    [SERVER_TEST, "a write whose reply is too long is indeterminate"],
    [SERVER_LINK, "isWrite ? resultLost(error) : error", "error"],
  ),
];
