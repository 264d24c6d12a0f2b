/**
 * `/redis/{bucket}/subscribe/{channel}` and `/psubscribe/{pattern}`, as the client of Upstash reads them:
 *
 *   data: subscribe,news,1
 *   data: message,news,hello
 *   data: pmessage,n*,news,hello
 *
 * An event is one line. A message with a line break is sent as JSON, which that client parses again.
 */
import { attempt } from "../../base/errors.ts";
import { bytesOfText } from "../../redis/byte-text.ts";
import type { ChannelScope } from "../../redis/pubsub/channel-commands.ts";
import type { SubscriptionKind } from "../../redis/pubsub/channels.ts";
import { type Frame, type MessageSink, Subscriber } from "../../redis/pubsub/subscriber.ts";
import { eventHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { streamOf } from "../exchange/streams.ts";

/** An empty line keeps a silent connection alive, and shows a client that has gone. */
const SILENT_MS = 2000;
const PIECE_BYTES = 64 * 1024;
const LINE_BREAK = /[\r\n]/;

class EventSink implements MessageSink {
  readonly waiting: { readonly frame: Frame; readonly bytes: number }[] = [];
  /** The server has not asked for the next piece. */
  isFull = false;
  isEnded = false;
  wake: () => void = () => undefined;

  push(frame: Frame, bytes: number): void {
    this.waiting.push({ frame, bytes });
    this.wake();
  }

  cutOff(): void {
    this.isEnded = true;
    this.waiting.length = 0;
    this.wake();
  }
}

/** Takes one of the node's slots for subscribers. @throws CommandError, HutchError */
export function subscribeAnswer(
  exchange: Exchange,
  scope: ChannelScope,
  kind: SubscriptionKind,
  names: readonly string[],
): Response {
  const headers = eventHeaders(exchange, "text/event-stream");
  if (exchange.request.method === "HEAD") return new Response(null, { headers });
  const sink = new EventSink();
  const subscriber = new Subscriber(scope, sink);
  const release = exchange.services.subscribers.take(exchange.grant?.id);
  try {
    for (const frame of subscriber.subscribe(kind, names)) sink.push(frame, 0);
  } catch (thrown) {
    release();
    throw thrown;
  }
  const body = streamOf(exchange, [], piecesOf(exchange, subscriber, sink), () => {
    release();
    subscriber.cutOff();
  });
  exchange.allowSilence(0);
  return new Response(body, { headers });
}

async function* piecesOf(
  exchange: Exchange,
  subscriber: Subscriber,
  sink: EventSink,
): AsyncGenerator<Uint8Array, void, undefined> {
  for (;;) {
    sink.isFull = false;
    if (sink.waiting.length === 0 && !sink.isEnded) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = exchange.services.clock.after(SILENT_MS, (sink.wake = resolve));
      await promise;
      timer.cancel();
    }
    if (sink.isEnded || !exchange.mayGoOn()) return;
    let text = "";
    let count = 0;
    for (; count < sink.waiting.length && text.length < PIECE_BYTES; count++) {
      const { frame, bytes } = sink.waiting[count]!;
      text += `data: ${frame.map((word) => oneLine(String(word))).join(",")}\n\n`;
      subscriber.sent(bytes);
    }
    sink.waiting.splice(0, count);
    sink.isFull = true;
    yield bytesOfText(text || "\n");
  }
}

/** In JSON a line break is only white space. */
function oneLine(text: string): string {
  if (!LINE_BREAK.test(text)) return text;
  const isJson = attempt(SyntaxError, (): unknown => JSON.parse(text)) !== undefined;
  return isJson ? text.replaceAll(/[\r\n]/g, " ") : JSON.stringify(text);
}
