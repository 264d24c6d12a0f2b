/** The rules of `tidy.test.ts` that need another program: the linter, the bundler or git. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import manifest from "../package.json" with { type: "json" };
import { PLAIN, buildPlain } from "../scripts/builds/build-plain.ts";
import { ROOT } from "./harness/pages.ts";
import { testUnless } from "./harness/skips.ts";
import { BUGS } from "./planted/bugs.ts";
import { editsByFile, planted } from "./planted/planted-source.ts";

describe("planted bugs", () => {
  test("name only what is there: a program that fails at once has another bug", () => {
    const folder = fs.mkdtempSync(join(tmpdir(), "hutch-planted-"));
    try {
      for (const bug of BUGS)
        for (const [path, edits] of editsByFile(bug))
          fs.writeFileSync(
            join(folder, `${bug.name}.${basename(path)}`),
            planted(fs.readFileSync(path, "utf8"), edits),
          );
      const config = join(folder, "lint.json");
      fs.writeFileSync(
        config,
        JSON.stringify({
          globals: {
            AbortController: "readonly",
            Blob: "readonly",
            process: "readonly",
            ReadableStream: "readonly",
            Request: "readonly",
            Response: "readonly",
            TextDecoder: "readonly",
            TextEncoder: "readonly",
            URL: "readonly",
          },
        }),
      );
      const lint = [
        "run",
        "--silent",
        "oxlint",
        "-c",
        config,
        "-A",
        "all",
        "-D",
        "no-undef",
        "-f",
        "unix",
        folder,
      ];
      const { exitCode, stdout } = Bun.spawnSync([process.execPath, ...lint], { cwd: ROOT });
      expect(stdout.toString()).not.toContain("is not defined");
      expect(stdout.toString()).not.toContain("No files found");
      expect(exitCode).toBe(0);
    } finally {
      fs.rmSync(folder, { recursive: true });
    }
  });
});

describe("what is built and committed", () => {
  const textsIn = (folder: string): Record<string, string> => {
    const names = [...new Bun.Glob("**/*").scanSync(folder)].sort();
    return Object.fromEntries(
      names.map((name) => [name, fs.readFileSync(join(folder, name), "utf8")]),
    );
  };

  // Another version of the bundler writes other bytes.
  const { packageManager } = manifest;
  const otherBundler =
    packageManager === `bun@${Bun.version}` ? undefined : `needs ${packageManager}`;
  testUnless(otherBundler)("has the bytes of a new build of the client", async () => {
    const folder = fs.mkdtempSync(join(tmpdir(), "hutch-plain-"));
    await buildPlain(folder);
    expect(textsIn(PLAIN)).toEqual(textsIn(folder));
    fs.rmSync(folder, { recursive: true });
  });

  test("is committed with the sources that it is made of", () => {
    const { stdout } = Bun.spawnSync(["git", "status", "--porcelain"], { cwd: ROOT });
    const changed = stdout.toString().split("\n").filter(Boolean);
    const built = changed.filter((line) =>
      /\.generated\.ts$|scripts\/(built-client|bundled)\//.test(line),
    );
    // In the middle of something there are other changed files as well.
    expect(built.length === changed.length ? built : []).toEqual([]);
  });
});
