/** A client on the port of a real node that keeps nothing of the replies but their errors, however long they are. */
import { once } from "node:events";
import { connect } from "node:net";

const END = "end-of-the-pipeline";

/** Sends the commands as one pipeline on a connection of its own. @returns the errors among the replies, also in lists */
export async function errorsOf(
  port: number,
  commands: Iterable<readonly string[]>,
): Promise<string[]> {
  const socket = connect(port, "127.0.0.1").setEncoding("latin1");
  const errors: string[] = [];
  const { promise: answered, resolve, reject } = Promise.withResolvers<void>();
  let rest = "";
  socket.on("error", reject).on("close", () => reject(new Error(`closed after: ${errors.at(-1)}`)));
  socket.on("data", (chunk: string) => {
    const lines = (rest + chunk).split("\r\n");
    // The beginning of a line says what it is. No value that tests store begins with a dash.
    rest = lines.pop()!;
    if (rest.length > 1024) rest = rest.slice(0, 512) + rest.slice(-1);
    for (const line of lines) if (line.startsWith("-")) errors.push(line.slice(1));
    if (lines.at(-1) === END) resolve();
  });
  const send = async (): Promise<void> => {
    for (const words of [["HELLO", "2"], ...commands, ["ECHO", END]]) {
      const text = `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
      if (!socket.write(text, "latin1")) await once(socket, "drain");
    }
  };
  await Promise.all([send(), answered]).finally(() => socket.destroy());
  return errors;
}
