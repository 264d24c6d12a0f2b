/** A redis-server of the machine, without persistence, and one connection to it that shows answers as they are. */
import { once } from "node:events";
import * as fs from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parse } from "../support/resp-text.ts";
import { pathOf } from "../harness/prerequisites.ts";
import { until } from "../harness/until.ts";

function connected(path) {
  const socket = connect(path);
  return once(socket, "connect").then(
    () => socket,
    () => undefined,
  );
}

export class RedisServer {
  #answers = [];
  #text = "";

  constructor(child, folder) {
    this.child = child;
    this.folder = folder;
  }

  /** `undefined` where none is installed. @param more options, which win over those here */
  static async start(program = pathOf("redis-server"), more = []) {
    if (program === undefined) return undefined;
    const folder = fs.mkdtempSync(join(tmpdir(), "hutch-redis-"));
    const path = join(folder, "socket");
    const options = ["--port", "0", "--unixsocket", path, "--save", "", "--dir", folder];
    const child = Bun.spawn([program, ...options, ...more], { stdout: "ignore", stderr: "ignore" });
    const server = new RedisServer(child, folder);
    // The socket's file exists before the server listens.
    const socket = await until("redis-server listens", () => connected(path));
    server.socket = socket.on("data", (chunk) => server.#take(chunk));
    return server;
  }

  ask(words) {
    const parts = words.map((word) => `$${word.length}\r\n${word}\r\n`);
    return new Promise((resolve) => {
      this.#answers.push(resolve);
      this.socket.write(Buffer.from(`*${words.length}\r\n${parts.join("")}`, "latin1"));
    });
  }

  #take(chunk) {
    this.#text += chunk.toString("latin1");
    for (let end = parse(this.#text)?.[1] ?? 0; end > 0; end = parse(this.#text)?.[1] ?? 0) {
      this.#answers.shift()(this.#text.slice(0, end));
      this.#text = this.#text.slice(end);
    }
  }

  async stop() {
    this.socket.end();
    this.child.kill();
    await this.child.exited;
    fs.rmSync(this.folder, { recursive: true });
  }
}
