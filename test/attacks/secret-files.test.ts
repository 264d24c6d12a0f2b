/** Somebody else on the machine, before and beside the files that hold secrets. */
// Needs real time.
import { expect, test } from "bun:test";
import { chmodSync, closeSync, openSync, readFileSync, readSync, statSync } from "node:fs";
import { renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { AuditFile } from "../../src/bun/logger/audit-file.ts";
import { writeSecretFile } from "../../src/cli/console/key-file.ts";
import { silentLogger } from "../../src/ports/logger.ts";
import { freePort } from "../harness/free-port.ts";
import { hutch, NodeProcess, withDirectory } from "../harness/node-process.ts";

const SECRET = "the secret\n";

test("a link that waits beside a file of secrets leads nowhere", async () => {
  await withDirectory(async (directory) => {
    const path = join(directory, "tokens.json");
    const victim = join(directory, "victim");
    writeFileSync(victim, "mine", { mode: 0o644 });
    symlinkSync(victim, `${path}.new`);
    writeSecretFile(path, SECRET);
    expect(readFileSync(victim, "utf8")).toBe("mine");
    expect(statSync(victim).mode & 0o777).toBe(0o644);
    expect(readFileSync(path, "utf8")).toBe(SECRET);
    expect(statSync(path).mode & 0o777).toBe(0o600);
  });
});

test("a process that holds a waiting file open does not read the secret", async () => {
  await withDirectory(async (directory) => {
    const path = join(directory, "cluster.keys");
    writeFileSync(`${path}.new`, "");
    chmodSync(`${path}.new`, 0o666);
    const held = openSync(`${path}.new`, "r");
    try {
      writeSecretFile(path, SECRET);
      expect(readSync(held, Buffer.alloc(SECRET.length), 0, SECRET.length, 0)).toBe(0);
      expect(statSync(path).mode & 0o777).toBe(0o600);
    } finally {
      closeSync(held);
    }
  });
});

test("an audit log that others may read or change is refused, and is as it was", async () => {
  await withDirectory(async (directory) => {
    const path = join(directory, "audit.log");
    writeFileSync(path, "before\n");
    for (const mode of [0o644, 0o620, 0o602, 0o660]) {
      chmodSync(path, mode);
      expect(() => new AuditFile(path, silentLogger)).toThrow("chmod 600");
      expect(statSync(path).mode & 0o777).toBe(mode);
    }
    chmodSync(path, 0o600);
    const audit = new AuditFile(path, silentLogger);
    audit.write("admin_act", { who: "ops" });
    chmodSync(path, 0o644);
    expect(() => audit.reopen()).toThrow("chmod 600");
    audit.write("admin_act", { who: "ops" });
    expect(readFileSync(path, "utf8").match(/before|admin_act/g)).toHaveLength(3);
  });
});

test("an audit log that is a link, a directory or a pipe that nobody reads is refused", async () => {
  await withDirectory(async (directory) => {
    const path = join(directory, "audit.log");
    const victim = join(directory, "victim");
    writeFileSync(victim, "mine", { mode: 0o600 });
    symlinkSync(victim, path);
    expect(() => new AuditFile(path, silentLogger)).toThrow("symbolic link");
    expect(readFileSync(victim, "utf8")).toBe("mine");
    expect(() => new AuditFile(directory, silentLogger)).toThrow("Cannot append");
    const pipe = join(directory, "pipe");
    expect(Bun.spawnSync(["mkfifo", "-m", "600", pipe]).exitCode).toBe(0);
    expect(() => new AuditFile(pipe, silentLogger)).toThrow("Cannot append");
  });
});

test("a named pipe in the place of a file that a node reads again is refused, and nobody waits for it", async () => {
  await withDirectory(async (directory) => {
    const pipe = join(directory, "tokens.json");
    expect(Bun.spawnSync(["mkfifo", "-m", "600", pipe]).exitCode).toBe(0);
    for (const knob of ["--auth-tokens", "--cluster-key-file"]) {
      const args = [
        "serve",
        "--data-dir",
        join(directory, "n1"),
        "--listen",
        `127.0.0.1:${freePort()}`,
      ];
      const peer = ["--peer", `127.0.0.1:${freePort()}`];
      const { exitCode, stderr } = await hutch([...args, ...peer, knob, pipe]);
      expect([exitCode, stderr]).toEqual([
        78,
        expect.stringContaining("it is a pipe, want a file"),
      ]);
    }
    const tokens = join(directory, "real.json");
    await hutch(["token", "create", "--id", "ops", "--role", "admin", "--file", tokens]);
    const node = await NodeProcess.start(join(directory, "n1"), {
      args: ["--auth-tokens", tokens],
    });
    renameSync(pipe, tokens);
    node.child.kill("SIGHUP");
    for (let i = 0; i < 10; i++) {
      const signal = AbortSignal.timeout(5000);
      expect((await fetch(`${node.url}/v1/buckets`, { signal })).status).toBe(401);
      await Bun.sleep(50);
    }
    await node.end("SIGKILL");
    expect(await node.log()).toContain("it is a pipe");
  });
});
