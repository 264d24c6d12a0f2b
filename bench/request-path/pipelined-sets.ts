/** A closed loop of Redis `SET`s in pipelines of 16, from one patched template. Only `+OK` is a success. */
import { once } from "node:events";
import { type Socket, connect } from "node:net";
import type { KeyChoice } from "../../src/load/key-choice.ts";
import { KEY_BYTES, KEY_TEXT, patchKey } from "../../src/load/protocol.ts";
import { Tally } from "../../src/load/tally.ts";
import { VALUE_BYTES } from "./loads.ts";

const DEPTH = 16;
const DRAIN_MS = 5000;
const COMMAND = `*3\r\n$3\r\nSET\r\n$${KEY_BYTES}\r\n${KEY_TEXT}\r\n$${VALUE_BYTES}\r\n${"v".repeat(VALUE_BYTES)}\r\n`;
const KEY_OFFSET = COMMAND.indexOf(KEY_TEXT);

export class PipelinedSets {
  tally = new Tally();
  readonly #sockets: Socket[];
  readonly #choose: KeyChoice;
  #unansweredCount = 0;
  #isOver = false;

  constructor(port: number, connectionCount: number, choose: KeyChoice) {
    this.#sockets = Array.from({ length: connectionCount }, () =>
      connect({ host: "127.0.0.1", port, noDelay: true }),
    );
    this.#choose = choose;
  }

  async start(): Promise<void> {
    await Promise.all(this.#sockets.map((socket) => once(socket, "connect")));
    this.tally = new Tally();
    for (const socket of this.#sockets) this.#drive(socket);
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    const deadlineMs = performance.now() + DRAIN_MS;
    while (this.#unansweredCount > 0 && performance.now() < deadlineMs) await Bun.sleep(1);
    if (this.#unansweredCount > 0) this.tally.problem("unanswered", this.#unansweredCount);
    for (const socket of this.#sockets) socket.destroy();
  }

  #drive(socket: Socket): void {
    const pipeline = Buffer.from(COMMAND.repeat(DEPTH));
    let [missingCount, sentMs, unfinished] = [0, 0, ""];
    const send = (): void => {
      for (let i = 0; i < DEPTH; i++)
        patchKey(pipeline, i * COMMAND.length + KEY_OFFSET, this.#choose());
      missingCount = DEPTH;
      this.#unansweredCount += DEPTH;
      sentMs = performance.now();
      socket.write(pipeline);
    };
    socket.on("error", () => this.tally.problem("connection lost"));
    socket.on("data", (chunk: Buffer) => {
      const replies = (unfinished + chunk.toString("latin1")).split("\r\n");
      unfinished = replies.pop()!;
      const ms = performance.now() - sentMs;
      for (const reply of replies)
        if (reply === "+OK") this.tally.latencies.write.record(ms);
        else this.tally.problem(reply.split(" ")[0]!);
      missingCount -= replies.length;
      this.#unansweredCount -= replies.length;
      if (missingCount === 0 && !this.#isOver) send();
    });
    send();
  }
}
