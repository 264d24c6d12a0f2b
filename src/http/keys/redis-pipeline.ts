/**
 * Pipelines and transactions over HTTP.
 *
 * Only the bytes of its body limit a pipeline. It runs in windows, each of which ends before the next one begins, so
 * the commands on a key keep their order, and the work in flight is bounded. No further window begins after the client
 * has left, because it could undo the client's later writes.
 */
import { isReading } from "../../redis/commands/command-table.ts";
import { type CommandQueue, mistakeIn } from "../../redis/connection/command-queue.ts";
import { GatheredReplies } from "../../redis/connection/gathered-replies.ts";
import { queuedBytesOf, sizeRefusal } from "../../redis/connection/open-transaction.ts";
import { type Outcome, Transaction } from "../../redis/connection/transaction.ts";
import { CommandError, CrossSlot, type Reply, ReplyRoom, textBytesOf } from "../../redis/reply.ts";
import { asOperations } from "../exchange/admitted-request.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { type Settled, answerOf, mayWrite, replyLost, settled } from "./redis-answer.ts";

type Commands = readonly (readonly string[])[];

const WINDOW_COMMANDS_MAX = 1000;
/** The memory of an outcome that waits for the response, with the text of an error. */
const OUTCOME_BYTES = 256;

/** @throws HutchError `overloaded`, before anything has run */
export async function runPipeline(
  exchange: Exchange,
  queue: CommandQueue,
  commands: Commands,
): Promise<Response> {
  const { clock, room, turns } = exchange.services;
  const laterBytes = (commands.length - WINDOW_COMMANDS_MAX) * OUTCOME_BYTES;
  const takenBytes = room.takeBytes(laterBytes, "the replies of the pipeline", 1);
  const gathered = new GatheredReplies(clock, exchange);
  const replies = new ReplyRoom();
  const outcomes: Settled[] = [];
  const runWindow = (window: Commands): Promise<Settled[]> => {
    // A read cannot be repeated once a later command may have changed its key.
    const lastWriteAt = window.findLastIndex(([name]) => !isReading(name!.toUpperCase()));
    const running = window.map((words, at) =>
      settled(exchange, words, async () => {
        chargeCommand(exchange, outcomes.length + at);
        const run = (): Promise<Reply> => queue.run(words);
        const reply = await (at > lastWriteAt ? gathered.read(run, textBytesOf) : run());
        return kept(replies, words, reply);
      }),
    );
    return Promise.all(running);
  };
  try {
    while (outcomes.length < commands.length) {
      if (outcomes.length > 0) {
        // A window may have ended without any wait.
        await turns.next(exchange.bucket);
        exchange.requireCaller();
      }
      const window = windowAt(commands, outcomes.length);
      outcomes.push(...(await asOperations(exchange, window.length, () => runWindow(window))));
    }
    return await answerOf(exchange, outcomes);
  } finally {
    gathered.release();
    room.release(takenBytes);
  }
}

function kept(replies: ReplyRoom, [name]: readonly string[], reply: Reply): Reply {
  try {
    return replies.take(reply);
  } catch (thrown) {
    throw thrown instanceof CommandError && mayWrite(name!.toUpperCase())
      ? replyLost(thrown)
      : thrown;
  }
}

/**
 * Neighbours on one key stay in one window if they fit, because they are stored as one write. `EXPIRE key 60 NX` relies
 * on that in a bucket with a TTL.
 */
function windowAt(commands: Commands, start: number): Commands {
  const window = commands.slice(start, start + WINDOW_COMMANDS_MAX);
  const next = commands[start + WINDOW_COMMANDS_MAX];
  const count = next === undefined ? 0 : window.findLastIndex(([, key]) => key !== next[1]) + 1;
  return count === 0 ? window : window.slice(0, count);
}

/** @throws HutchError `forbidden`, `rate-limited`, before anything has run */
export async function runTransaction(
  exchange: Exchange,
  queue: CommandQueue,
  commands: Commands,
): Promise<Response> {
  const bytes = commands.reduce((sum, words) => sum + queuedBytesOf(words), 0);
  const mistake = sizeRefusal(commands.length, bytes) ?? mistakeIn(commands);
  if (mistake !== undefined) {
    const error = `EXECABORT Transaction discarded because of previous errors: ${mistake}`;
    return answerOf(exchange, { status: 400, error });
  }
  const gathered = new GatheredReplies(exchange.services.clock, exchange);
  const transaction = new Transaction(gathered);
  try {
    for (const [at, words] of commands.entries()) {
      chargeCommand(exchange, at);
      transaction.add(queue, words);
    }
    transaction.expectAtomic(false);
    const replies = transaction.run().then((outcomes) => outcomes!); // nothing is watched
    const running = commands.map((words, at) =>
      settled(exchange, words, async () => replyOf((await replies)[at]!)),
    );
    const inFlight = Math.min(commands.length, WINDOW_COMMANDS_MAX);
    return await answerOf(
      exchange,
      await asOperations(exchange, inFlight, () => Promise.all(running)),
    );
  } catch (thrown) {
    if (!(thrown instanceof CrossSlot)) throw thrown;
    exchange.services.commands.noteError(exchange, "EXEC", thrown);
    return answerOf(exchange, { status: 400, error: thrown.message });
  } finally {
    gathered.release();
  }
}

/** The request has paid for its first command. @throws HutchError `rate-limited` */
function chargeCommand({ grant, services }: Exchange, index: number): void {
  if (index > 0 && grant !== undefined) services.access?.charge(grant);
}

function replyOf(outcome: Outcome): Reply {
  if (outcome.status === "rejected") throw outcome.reason;
  return outcome.value;
}
