import { expect, test } from "bun:test";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { hasHistoryOf } from "./program.ts";

test("a missing release fails under CI in a full clone, and is a skip elsewhere", () =>
  withDirectory(async (directory) => {
    const git = (...args: string[]) =>
      expect(Bun.spawnSync(["git", ...args], { cwd: directory }).exitCode).toBe(0);
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    git("init", "full");
    for (const message of ["first", "second"])
      git("-C", "full", ...author, "commit", "--allow-empty", "--no-gpg-sign", "-m", message);
    const [full, shallow] = [join(directory, "full"), join(directory, "shallow")];
    git("clone", "--depth", "1", `file://${full}`, shallow);
    expect(hasHistoryOf("HEAD", full, "true")).toBe(true);
    expect(() => hasHistoryOf("27fe801", full, "true")).toThrow("fetch all history");
    expect(hasHistoryOf("27fe801", full, "")).toBe(false);
    expect(hasHistoryOf("27fe801", shallow, "true")).toBe(false);
  }));
