/** A user of the sample `examples/chat`, at its terminal client. */
import { until } from "../harness/until.ts";

export class ChatUser {
  readonly #child: Bun.Subprocess<"pipe", "pipe", "inherit">;
  #text = "";

  constructor(client: string, server: string, name: string, room: string) {
    this.#child = Bun.spawn(["node", client, server, name, room], { stdin: "pipe" });
    void this.#read();
  }

  async #read(): Promise<void> {
    for await (const chunk of this.#child.stdout) this.#text += Buffer.from(chunk).toString();
  }

  type(line: string): void {
    this.#child.stdin.write(`${line}\n`);
    this.#child.stdin.flush();
  }

  /** Waits for `count` lines, and returns all that were printed since the last call. */
  async lines(count: number): Promise<string[]> {
    const lines = await until(
      `the chat prints ${count} lines`,
      async () => this.#text.split("\n").slice(0, -1),
      (printed) => printed.length >= count,
    );
    this.#text = this.#text.slice(this.#text.lastIndexOf("\n") + 1);
    return lines;
  }

  async leave(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#child.exited;
  }
}
