/** A command that prints without end stops reading from its node while nobody reads its output. */
// Needs real time.
import { expect, test } from "bun:test";
import { hutchProgram } from "../../harness/program.ts";
import { until } from "../../harness/until.ts";

const LISTED = { key: "k", value: "x".repeat(256 * 1024) };
/** 64 MiB, which is far more than sockets and pipes hold. */
const COUNT = 256;

test.each(["watch b --json", `list b --json --limit ${COUNT}`])(
  "hutch %s waits for a stalled pipe",
  async (command) => {
    let sentCount = 0;
    const headers = { "X-Node": "n1" };
    const pull = (controller) => {
      if (sentCount === COUNT) return new Promise(() => undefined);
      sentCount++;
      return controller.enqueue(`${JSON.stringify(LISTED)}\n`);
    };
    using node = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      fetch: ({ url }) =>
        url.includes("/v1/watch/")
          ? new Response(new ReadableStream({ pull }), { headers })
          : Response.json(
              { keys: [LISTED], cursor: `${++sentCount}`, complete: false },
              { headers },
            ),
    });
    // The reader of the pipe begins when the shell's input ends.
    const script = `exec 3<&0; "$@" | { read -r _ <&3; head -n ${COUNT / 2} | wc -l; }`;
    const words = [...hutchProgram().words, ...command.split(" "), "--url", node.url.origin];
    const shell = Bun.spawn(["sh", "-c", script, "sh", ...words], {
      env: { PATH: process.env.PATH, ...hutchProgram().environment },
      stdin: "pipe",
    });
    let before = 0;
    const isStill = (count) => before === (before = count) && count > 0;
    const stalledCount = await until(
      "the command stops reading",
      () => sentCount,
      isStill,
      60_000,
      500,
    );
    await shell.stdin.end();
    expect(Number(await shell.stdout.text())).toBe(COUNT / 2);
    expect(stalledCount).toBeLessThan(COUNT / 2);
  },
);
