/**
 * Pub/sub across the cluster: a message goes to every node that is up, and `PUBLISH` replies with the sum of their
 * subscribers.
 *
 * Invariants:
 *   - At most once: a batch is never sent again.
 *   - In order: one batch at a time is in flight to a node, and a node drops a batch that a later one has overtaken.
 *   - No silent loss while the sender runs: a node acknowledges a message, or is told its channel as soon as it can be
 *     reached. It then disconnects that channel's subscribers, at most once in `DISCONNECT_EVERY_MS`.
 *   - A silent node delays a publisher by at most `WAIT_MS`, and not at all once it has been silent for that long.
 *     Behind a backlog, that time is `BACKLOG_WAIT_MS`, which slows a burst down before it overflows the queue.
 *   - A far or lossy node is sent each message too, but the reply need not wait for its count.
 *
 * A node knows only its own subscribers, so a subscription works as soon as it is acknowledged, and a starting node has
 * no state to catch up on. Gossiping subscriptions would lose the first messages, one node for each channel could not
 * serve patterns, and watches report states instead of messages.
 *
 * Resending would spare some disconnections, but a node that has restarted would deliver a batch twice.
 *
 * Channels belong to a bucket, so that the rights of tokens apply. The Redis port uses those of database 0, because in
 * Redis all databases share their channels.
 */
import {
  type Field,
  type ValueOf,
  choice,
  list,
  message,
  struct,
  text,
  variants,
  varint,
} from "../../../base/encoding/message-table.ts";
import type { NodeId } from "../../../gossip/member.ts";
import { byteTextField } from "../../../redis/call-message.ts";
import {
  type ChannelName,
  Channels,
  NAMES_MAX,
  type Publication,
  type SubscriptionKind,
} from "../../../redis/pubsub/channels.ts";
import type { NodeWith } from "../../local/node/local-node.ts";
import { type Topics, hear, survey } from "../../peers/topics.ts";
import { unattended } from "../../../ports/logger.ts";
import { canReach } from "../../local/node/peer-choice.ts";
import { LOST_CHANNELS_MAX, LostChannels } from "./lost-channels.ts";

type NodeParts = NodeWith<
  "id" | "clock" | "logger" | "peers" | "cluster" | "view" | "tick" | "parameters"
>;

const WAIT_MS = 100;
const BACKLOG_BYTES = 4 * 1024 * 1024;
const BACKLOG_WAIT_MS = 1000;
const REPORT_EVERY_MS = 250;
export const DISCONNECT_EVERY_MS = 5000;
const BATCH_TIMEOUT_MS = 2000;
const QUESTION_TIMEOUT_MS = 500;
/** The limits of one batch, which always has at least one message. */
const BATCH_MESSAGES_MAX = 1024;
const BATCH_BYTES_MAX = 256 * 1024;
/** The limit of one node's queue. Further messages for that node are dropped and counted. */
export const QUEUE_BYTES_MAX = 16 * 1024 * 1024;
const MESSAGE_BYTES = 128;
const BUCKET_BYTES_MAX = 63;
const FORMAT = 1;

const bucket = text(BUCKET_BYTES_MAX);
const publication: Field<Publication> = struct({
  bucket,
  channel: byteTextField,
  text: byteTextField,
});
const QUESTION = variants(
  {
    publish: [1, struct({ sequence: varint, publications: list(publication, BATCH_MESSAGES_MAX) })],
    count: [2, struct({ bucket, channels: list(byteTextField, NAMES_MAX) })],
    names: [
      3,
      struct({
        of: choice<SubscriptionKind>(["channel", "pattern"], "kind"),
        bucket,
        prefix: byteTextField,
      }),
    ],
    lost: [
      4,
      struct({ channels: list(struct({ bucket, channel: byteTextField }), LOST_CHANNELS_MAX) }),
    ],
  },
  "question about channels",
);
const ANSWER = struct({
  counts: list(varint, NAMES_MAX),
  names: list(byteTextField, NAMES_MAX + 1),
});
export const CHANNEL_QUESTION = message(QUESTION, FORMAT);
export const CHANNEL_ANSWER = message(ANSWER, FORMAT);
type Question = ValueOf<typeof QUESTION>;
type Answer = ValueOf<typeof ANSWER>;

/** The messages for one node. It exists while a batch is in flight. */
interface Outbox {
  readonly waiting: { readonly publication: Publication; readonly told: (count: number) => void }[];
  bytes: number;
  /** When the oldest unacknowledged batch was sent. */
  silentSinceMs: number;
}

export class SharedChannels extends Channels {
  readonly topics: Topics = {
    channels: async (body, from) =>
      CHANNEL_ANSWER.encode(await this.#answer(CHANNEL_QUESTION.decode(body), from)),
  };
  readonly #node: NodeParts;
  readonly #outboxes = new Map<NodeId, Outbox>();
  /** The sequence number of the latest batch from each member. */
  readonly #sequences = new Map<NodeId, number>();
  /** The losses of which each member has yet to be told. */
  readonly #unreported = new Map<NodeId, LostChannels>();
  /** The losses of this node, whose subscribers have yet to be disconnected. */
  readonly #missed = new LostChannels();
  #mayDisconnect = true;
  #isStopped = false;

  constructor(node: NodeParts) {
    super(node.logger);
    this.#node = node;
  }

  get #others(): readonly NodeId[] {
    const { view } = this.#node;
    return view.others.filter((id) => view.isUp(id));
  }

  override stop(): void {
    this.#isStopped = true;
    super.stop();
  }

  override publish(published: Publication): Promise<number> {
    const { clock, view } = this.#node;
    this.counters.published++;
    let sum = this.deliver(published);
    let awaited = 0;
    const { promise, resolve } = Promise.withResolvers<number>();
    let waitMs = WAIT_MS;
    const told = (count: number): void => {
      sum += count;
      if (--awaited === 0) resolve(sum);
    };
    for (const id of view.others) {
      if (!view.isUp(id)) {
        this.#noteLoss(id, [published]);
        continue;
      }
      const hasBacklog = this.#hasBacklog(id);
      if (hasBacklog) waitMs = BACKLOG_WAIT_MS;
      const isAwaited = hasBacklog || this.#isAwaited(id);
      if (this.#enqueue(id, published, isAwaited ? told : ignore) && isAwaited) awaited++;
    }
    if (awaited === 0) resolve(sum);
    const timer = clock.after(waitMs, () => resolve(sum));
    return promise.finally(() => timer.cancel());
  }

  #hasBacklog(id: NodeId): boolean {
    const outbox = this.#outboxes.get(id);
    if (outbox === undefined || outbox.bytes < BACKLOG_BYTES) return false;
    return this.#node.clock.monoMs() - outbox.silentSinceMs < BACKLOG_WAIT_MS;
  }

  #isAwaited(id: NodeId): boolean {
    const { clock, cluster } = this.#node;
    const { silentSinceMs = Infinity, bytes = 0 } = this.#outboxes.get(id) ?? {};
    if (clock.monoMs() - silentSinceMs >= WAIT_MS || !canReach(this.#node, id)) return false;
    const cause = cluster.aside.causeOf(id);
    // A publisher that outruns a far node would overflow its queue.
    return cause === "far" ? bytes >= BATCH_BYTES_MAX : cause !== "lossy";
  }

  #enqueue(id: NodeId, published: Publication, told: (count: number) => void): boolean {
    const known = this.#outboxes.get(id);
    const outbox = known ?? { waiting: [], bytes: 0, silentSinceMs: this.#node.clock.monoMs() };
    if (outbox.bytes > QUEUE_BYTES_MAX) {
      this.#drop(id, [published]);
      return false;
    }
    outbox.waiting.push({ publication: published, told });
    outbox.bytes += bytesOf(published);
    if (known === undefined) {
      this.#outboxes.set(id, outbox);
      void unattended(this.#node.logger, "messages_not_sent", () => this.#send(id, outbox));
    }
    return true;
  }

  async #send(id: NodeId, outbox: Outbox): Promise<void> {
    try {
      while (outbox.waiting.length > 0) {
        const batch = takeBatch(outbox);
        const publications = batch.map((each) => each.publication);
        const question = { kind: "publish", sequence: this.#node.tick(), publications } as const;
        const answer = await this.#ask(id, question, BATCH_TIMEOUT_MS);
        if (answer?.counts.length !== batch.length) this.#drop(id, publications);
        else outbox.silentSinceMs = this.#node.clock.monoMs();
        for (const [at, { told }] of batch.entries()) told(answer?.counts[at] ?? 0);
      }
    } finally {
      this.#outboxes.delete(id);
    }
  }

  #drop(id: NodeId, publications: readonly Publication[]): void {
    this.counters.dropped += publications.length;
    this.#noteLoss(id, publications);
  }

  #noteLoss(id: NodeId, channels: readonly ChannelName[]): void {
    const known = this.#unreported.get(id);
    const lost = known ?? new LostChannels();
    lost.add(channels);
    if (known !== undefined) return;
    this.#unreported.set(id, lost);
    void unattended(this.#node.logger, "lost_messages_not_reported", () => this.#report(id, lost));
  }

  /** Tries until the member has acknowledged all its losses, or has left the cluster. */
  async #report(id: NodeId, lost: LostChannels): Promise<void> {
    const node = this.#node;
    try {
      while (!lost.isEmpty && !this.#isStopped && node.view.planned.has(id)) {
        if (node.view.isUp(id)) {
          const channels = lost.take();
          const answer = await this.#ask(id, { kind: "lost", channels }, BATCH_TIMEOUT_MS);
          if (answer === undefined) lost.add(channels);
        }
        await node.clock.sleep(REPORT_EVERY_MS);
      }
    } finally {
      this.#unreported.delete(id);
    }
  }

  #disconnectMissed(): void {
    if (!this.#mayDisconnect) return;
    const channels = this.#missed.take();
    const count = this.disconnect(channels.length < LOST_CHANNELS_MAX ? channels : undefined);
    if (count === 0) return;
    this.counters.cutOff += count;
    this.#node.logger.warn("subscribers_missed_messages", { disconnected: count });
    this.#mayDisconnect = false;
    this.#node.clock.after(DISCONNECT_EVERY_MS, () => {
      this.#mayDisconnect = true;
      this.#disconnectMissed();
    });
  }

  override async count(of: string, channels: readonly string[]): Promise<readonly number[]> {
    const answers = await this.#askAll({ kind: "count", bucket: of, channels });
    return channels.map((_, at) => answers.reduce((sum, { counts }) => sum + (counts[at] ?? 0), 0));
  }

  override async names(
    kind: SubscriptionKind,
    of: string,
    prefix: string,
  ): Promise<readonly string[]> {
    const answers = await this.#askAll({ kind: "names", of: kind, bucket: of, prefix });
    return [...new Set(answers.flatMap(({ names }) => names))];
  }

  /** A node that does not respond is left out, because messages do not reach its subscribers either. */
  async #askAll(question: Question): Promise<readonly Answer[]> {
    const timeoutMs = QUESTION_TIMEOUT_MS * this.#node.parameters.thresholdFactor;
    const others = await survey(this.#others, (id) => this.#ask(id, question, timeoutMs));
    return [await this.#answer(question, this.#node.id), ...others.values()];
  }

  #ask(id: NodeId, question: Question, timeoutMs: number): Promise<Answer | undefined> {
    const asked = { topic: "channels", body: CHANNEL_QUESTION.encode(question) } as const;
    return hear(this.#node.cluster.relay, id, asked, CHANNEL_ANSWER, timeoutMs, "client");
  }

  async #answer(question: Question, from: NodeId): Promise<Answer> {
    if (question.kind === "count")
      return { counts: await super.count(question.bucket, question.channels), names: [] };
    if (question.kind === "names")
      return {
        counts: [],
        names: await super.names(question.of, question.bucket, question.prefix),
      };
    if (question.kind === "lost") {
      this.#missed.add(question.channels);
      this.#disconnectMissed();
      return { counts: [], names: [] };
    }
    if (question.sequence <= (this.#sequences.get(from) ?? 0)) return { counts: [], names: [] };
    this.#sequences.set(from, question.sequence);
    return { counts: question.publications.map((each) => this.deliver(each)), names: [] };
  }
}

const ignore = (): void => undefined;
const bytesOf = ({ channel, text: content }: Publication): number =>
  MESSAGE_BYTES + channel.length + content.length;

function takeBatch(outbox: Outbox): Outbox["waiting"] {
  let [count, bytes] = [0, 0];
  while (count < outbox.waiting.length && count < BATCH_MESSAGES_MAX && bytes < BATCH_BYTES_MAX)
    bytes += bytesOf(outbox.waiting[count++]!.publication);
  outbox.bytes -= bytes;
  return outbox.waiting.splice(0, count);
}
