/** `hutch lease`, with a node that is gone by the end, and on a terminal. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { existsSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { attempt } from "../../../src/base/errors.ts";
import { hutch, runInTerminal, withDirectory } from "../../harness/node-process.ts";
import { hutchProgram } from "../../harness/program.ts";
import { lackingProc, testUnless } from "../../harness/skips.ts";
import { until } from "../../harness/until.ts";

const HEADERS = { "X-Node": "n1", ETag: `"1"`, "X-Fencing-Token": "7" };
const GONE = JSON.stringify({ code: "unavailable", retry: "safe", detail: "nobody is there" });

/** Gives every lease, and takes none back. */
function giver() {
  const answer = ({ method }: Request): Response =>
    method === "PUT"
      ? new Response(null, { status: 204, headers: HEADERS })
      : new Response(GONE, { status: 503, headers: HEADERS });
  return Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: answer });
}

test("hutch lease exits as its command did, also where the key cannot be given back", async () => {
  await withDirectory(async (directory) => {
    await using node = giver();
    const environment = { HUTCH_URL: `http://127.0.0.1:${node.port}` };
    const lease = async (command: string) => {
      const line = ["lease", "locks/job", "--", "sh", "-c", command];
      return hutch(line, { directory, environment });
    };
    expect(await lease(`echo "$HUTCH_FENCING_TOKEN"`)).toEqual({
      exitCode: 0,
      stdout: "7\n",
      stderr: "hutch: locks/job could not be released, and will expire: nobody is there\n",
    });
    expect((await lease("exit 3")).exitCode).toBe(3);
  });
});

test("hutch lease ends, and says why, where its command cannot start", async () => {
  await withDirectory(async (directory) => {
    await using node = giver();
    const line = ["lease", "locks/job", "--url", node.url.origin, "--", "./absent"];
    const { exitCode, stderr } = await hutch(line, { directory });
    expect(exitCode).toBe(64);
    expect(stderr).toContain(`Cannot run "./absent"`);
  });
});

test("on a terminal, which tells the command of Ctrl-C itself, hutch lease does not tell it again", async () => {
  await using node = giver();
  const url = `http://127.0.0.1:${node.port}`;
  const command = `trap 'echo told' INT; kill -INT $PPID; sleep 0.5; echo end`;
  const line = ["lease", "locks/job", "--url", url, "--", "sh", "-c", command];
  const { output } = await runInTerminal(line, 120);
  expect(output).toStartWith("end");
});

test("a command that ignores SIGTERM has ended when its lease expires", () =>
  withDirectory(async (directory) => {
    let expiryMs = 0;
    const answer = ({ method, headers }: Request): Response => {
      expiryMs ||= Date.now() + 5000;
      return method === "PUT" && headers.has("if-match")
        ? new Response(GONE, { status: 503, headers: HEADERS })
        : new Response(null, { status: 204, headers: HEADERS });
    };
    await using node = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: answer });
    const script = "trap '' TERM; while :; do echo >> work; sleep 0.05; done";
    const line = [
      "lease",
      "locks/job",
      "--ttl",
      "5s",
      "--url",
      node.url.origin,
      "--",
      "sh",
      "-c",
      script,
    ];
    expect((await hutch(line, { directory })).exitCode).toBe(75);
    expect(statSync(join(directory, "work")).mtimeMs).toBeLessThan(expiryMs);
  }));

/** A shell that starts a worker, which notes its id and takes a moment to stop. */
const WORKER = `trap 'sleep 0.3; echo stopped >> log; exit' TERM INT; echo $$ > pid; while :; do sleep 0.05; done`;
const WITH_WORKER = `sh -c "$WORKER"; echo went on >> log`;

/** `hutch lease` of a shell script. Its node notes what the script had logged when the lease was released. */
function leased(directory: string, script: string, isOnTerminal: boolean, renews = true) {
  const textOf = (name: string): string =>
    existsSync(join(directory, name)) ? readFileSync(join(directory, name), "utf8") : "";
  let logAtRelease: string | undefined;
  const node = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch({ method, headers }) {
      if (method === "DELETE") logAtRelease = textOf("log");
      if (renews || !headers.has("if-match"))
        return new Response(null, { status: 204, headers: HEADERS });
      const lost = { code: "precondition-failed", retry: "no", detail: "taken" };
      return Response.json(lost, { status: 412, headers: HEADERS });
    },
  });
  const line = ["lease", "locks/job", "--ttl", "5s", "--url", node.url.origin, "--", "sh", "-c"];
  // As users start it: with `--no-orphans` the runtime would kill its watchdog.
  const { words, environment } = hutchProgram();
  const program = words.filter((word) => word !== "--no-orphans");
  const withOrphans = { BUN_OPTIONS: undefined, BUN_FEATURE_FLAG_NO_ORPHANS: undefined };
  const child = Bun.spawn([...program, ...line, script], {
    cwd: directory,
    env: { ...process.env, ...environment, ...withOrphans, WORKER },
    ...(isOnTerminal ? { terminal: { data() {} } } : { detached: true, stderr: "ignore" }),
  });
  return {
    child,
    log: (): string => textOf("log"),
    logAtRelease: (): string | undefined => logAtRelease,
    async worker(): Promise<string> {
      while (textOf("pid") === "") await Bun.sleep(10);
      return textOf("pid").trim();
    },
    async [Symbol.asyncDispose](): Promise<void> {
      child.kill("SIGKILL");
      child.terminal?.close();
      await node.stop(true);
    },
  };
}

describe.each([
  ["without a terminal", false],
  ["on a terminal", true],
])("%s, hutch lease", (_, isOnTerminal) => {
  // On a terminal it finds the processes in /proc.
  const covered = testUnless(isOnTerminal ? lackingProc() : undefined);

  covered("passes SIGTERM to all processes, and releases the lease after the last", () =>
    withDirectory(async (directory) => {
      await using run = leased(directory, WITH_WORKER, isOnTerminal);
      await run.worker();
      run.child.kill("SIGTERM");
      expect([await run.child.exited, run.logAtRelease()]).toEqual([143, "stopped\n"]);
    }),
  );

  covered("stops all processes when the lease is lost", () =>
    withDirectory(async (directory) => {
      await using run = leased(directory, WITH_WORKER, isOnTerminal, false);
      expect([await run.child.exited, run.log()]).toEqual([75, "stopped\n"]);
    }),
  );

  covered("keeps the lease for a process in the background", () =>
    withDirectory(async (directory) => {
      await using run = leased(directory, "(sleep 0.3; echo late >> log) & exit 3", isOnTerminal);
      expect([await run.child.exited, run.logAtRelease()]).toEqual([3, "late\n"]);
    }),
  );
});

test("the command reads from its terminal, and Ctrl-C reaches all its processes", () =>
  withDirectory(async (directory) => {
    const script = `read a; read b < /dev/tty; echo $a $b > log; exec sh -c "$WORKER"`;
    await using run = leased(directory, script, true);
    run.child.terminal!.write("one\ntwo\n");
    await run.worker();
    run.child.terminal!.write("\x03");
    await run.child.exited;
    expect(run.logAtRelease()).toBe("one two\nstopped\n");
  }));

/** A zombie counts as ended, because a Linux container may never reap it. */
function isRunning(pid: string): boolean {
  const stat = attempt(Error, () => readFileSync(`/proc/${pid}/stat`, "utf8")) ?? "";
  return !stat.includes(") Z ") && attempt(Error, () => process.kill(Number(pid), 0)) === true;
}

describe("the command does not outlive a hutch lease that is killed", () => {
  const covered = testUnless(lackingProc());

  const killLater = (script: string) => () =>
    withDirectory(async (directory) => {
      await using run = leased(directory, script, false);
      const pid = await run.worker();
      expect(isRunning(pid)).toBe(true);
      run.child.kill("SIGKILL");
      await until("the worker ends", () => !isRunning(pid));
      expect(run.log()).toBe("");
    });

  test("while the command runs", killLater(WITH_WORKER));
  covered("with a worker in a process group of its own", killLater(`timeout 100 ${WITH_WORKER}`));

  covered("but a daemon with a session of its own does", () =>
    withDirectory(async (directory) => {
      const daemon = `setsid sh -c 'echo $$ > pid; sleep 3; echo alive > log'`;
      await using run = leased(directory, `sleep 1; ${daemon} & sleep 100`, false);
      await run.worker();
      run.child.kill("SIGKILL");
      await until("the daemon goes on", run.log, (log) => log === "alive\n");
    }),
  );

  covered("at the moment when the command starts", async () => {
    for (let round = 0; round < 10; round++)
      await withDirectory(async (directory) => {
        const script = `echo $$ > pid; kill -s KILL $PPID; exec sleep 100`;
        await using run = leased(directory, script, false);
        const pid = await run.worker();
        await run.child.exited;
        await until("the command ends", () => !isRunning(pid));
      });
  });
});
