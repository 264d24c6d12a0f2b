// Needs real time.
import { expect, test } from "bun:test";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { lackingHistory } from "./program.ts";
import { isExcused } from "../harness/excuses.ts";

test("a clone that lacks a release skips its tests, and CI does not accept that", () =>
  withDirectory(async (directory) => {
    const git = (...args: string[]) =>
      expect(Bun.spawnSync(["git", ...args], { cwd: directory }).exitCode).toBe(0);
    const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
    git("init", "full");
    for (const message of ["first", "second"])
      git("-C", "full", ...author, "commit", "--allow-empty", "--no-gpg-sign", "-m", message);
    const [full, shallow] = [join(directory, "full"), join(directory, "shallow")];
    git("clone", "--depth", "1", `file://${full}`, shallow);
    expect(lackingHistory("HEAD", full)).toBeUndefined();
    for (const clone of [full, shallow]) {
      const whyNot = lackingHistory("27fe801", clone);
      expect(whyNot).toContain("fetch all history");
      expect(isExcused(`skipped: ${whyNot}`, "listed")).toBe(false);
    }
  }));
