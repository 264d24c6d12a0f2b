/** `SUBSCRIBE` and its relatives on the port. */
import type { SubscriptionKind } from "./channels.ts";
import { expectWords } from "../commands/command-table.ts";
import { MANY } from "../commands/command.ts";
import { CommandError } from "../reply.ts";
import type { RespVersion } from "../connection/resp.ts";
import { Pushes, type RespReply } from "../connection/resp-shapes.ts";
import type { Subscriber } from "./subscriber.ts";

const COMMANDS = new Map<string, readonly ["subscribe" | "unsubscribe", SubscriptionKind]>([
  ["SUBSCRIBE", ["subscribe", "channel"]],
  ["PSUBSCRIBE", ["subscribe", "pattern"]],
  ["UNSUBSCRIBE", ["unsubscribe", "channel"]],
  ["PUNSUBSCRIBE", ["unsubscribe", "pattern"]],
]);

/** The reply where the command is about subscriptions, or is changed by them; else `undefined`. @throws CommandError */
export function subscriberReply(
  subscriber: Subscriber,
  version: RespVersion,
  name: string,
  words: readonly string[],
): RespReply | undefined {
  const command = COMMANDS.get(name);
  if (command !== undefined) {
    const [act, kind] = command;
    if (act === "subscribe") expectWords(name, words.length - 1, [1, MANY]);
    return new Pushes(subscriber[act](kind, words.slice(1)));
  }
  // In RESP2 a client could not tell another reply from a message.
  if (version === 3 || subscriber.count === 0 || name === "QUIT" || name === "RESET")
    return undefined;
  if (name === "PING") {
    expectWords(name, words.length - 1, [0, 1]);
    return ["pong", words[1] ?? ""];
  }
  throw new CommandError(
    `ERR Can't execute '${name.toLowerCase().slice(0, 64)}': ` +
      "only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context",
  );
}
