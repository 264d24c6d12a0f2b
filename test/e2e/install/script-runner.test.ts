/** `scripts/run.sh` behind `bun run`, in a project with a set-up and a script of the test's own. */
// Needs real time.
import { expect, test } from "bun:test";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../../harness/node-process.ts";
import { ROOT } from "../../harness/pages.ts";

function start(cwd: string, setup: string, script: string, args: readonly string[] = []) {
  cpSync(join(ROOT, "scripts/run.sh"), join(cwd, "scripts/run.sh"));
  writeFileSync(join(cwd, "scripts/setup.ts"), setup);
  writeFileSync(join(cwd, "job.ts"), script);
  const scripts = { job: "scripts/run.sh job.ts own" };
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ scripts }));
  const words = [process.execPath, "run", "--silent", "job", ...args];
  return Bun.spawn(words, { cwd, stdin: Buffer.from("input") });
}

test("a script runs after the set-up, with its arguments, input and exit code", () =>
  withDirectory(async (directory) => {
    const script = `console.log([...process.argv.slice(2), await Bun.stdin.text()].join("|")); process.exit(69);`;
    const child = start(directory, 'console.log("ready");', script, ["--help", "a b", "$HOME*"]);
    expect(await child.stdout.text()).toBe("ready\nown|--help|a b|$HOME*|input\n");
    expect(await child.exited).toBe(69);
  }));

test("a script does not run after a failed set-up", () =>
  withDirectory(async (directory) => {
    const child = start(directory, "process.exit(3);", 'console.log("ran");');
    expect([await child.stdout.text(), await child.exited]).toEqual(["", 3]);
  }));

test.each(["SIGINT", "SIGTERM"] as const)("%s reaches the script", (signal) =>
  withDirectory(async (directory) => {
    const script = `process.on("${signal}", () => process.exit(7)); console.log("waits"); await Bun.sleep(60_000);`;
    const child = start(directory, "", script);
    await child.stdout.getReader().read();
    child.kill(signal);
    expect(await child.exited).toBe(7);
  }),
);
