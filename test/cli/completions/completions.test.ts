/** Completion scripts: made from the commands, right for their shells, and completing. */
// Needs real time.
import { describe, expect, test } from "bun:test";
import { commandNodes, shortly } from "../../../src/cli/completions/command-tree.ts";
import { completionScript } from "../../../src/cli/completions/completions.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { lacking, testUnless } from "../../harness/skips.ts";

const SHELLS = ["bash", "zsh", "fish"];
const nodes = commandNodes(buildProgram());

function run(command: readonly string[], input: string): { exitCode: number; stdout: string } {
  const { exitCode, stdout, stderr } = Bun.spawnSync([...command], {
    stdin: new TextEncoder().encode(input),
  });
  return { exitCode, stdout: `${stdout.toString()}${stderr.toString()}` };
}

/** What bash offers for the last of the words. */
function bashOffers(...words: readonly string[]): string[] {
  const script = `${completionScript(buildProgram(), "bash")}
COMP_WORDS=(hutch ${words.map((word) => `'${word}'`).join(" ")})
COMP_CWORD=${words.length}
_hutch
printf '%s\\n' "\${COMPREPLY[@]}"
`;
  const { exitCode, stdout } = run(["bash", "--norc"], script);
  expect([exitCode, stdout]).toEqual([0, expect.any(String)]);
  return stdout.split("\n").filter((line) => line !== "");
}

describe("completion scripts", () => {
  test("know every command and every option", () => {
    expect(nodes.map(({ path }) => path)).toEqual(
      expect.arrayContaining(["", "serve", "layout stage", "buckets set", "completions", "help"]),
    );
    for (const shell of SHELLS) {
      const script = completionScript(buildProgram(), shell);
      for (const { path, commands, options } of nodes) {
        if (shell !== "fish") expect(script).toContain(`'${path}')`);
        for (const { name } of commands) expect(script).toContain(name);
        for (const { flag } of options)
          expect(script).toContain(shell === "fish" ? `-l ${flag.slice(2)}` : flag);
      }
    }
  });

  for (const shell of SHELLS)
    testUnless(lacking(shell))(`${shell} takes its script`, () => {
      expect(run([shell, "-n"], completionScript(buildProgram(), shell))).toEqual({
        exitCode: 0,
        stdout: "",
      });
    });

  test("bash completes commands, also below others and behind options", () => {
    expect(bashOffers("la")).toEqual(["layout"]);
    expect(bashOffers("layout", "sta")).toEqual(["stage"]);
    expect(bashOffers("status", "--url", "layout", "--w")).toEqual(["--watch"]);
    expect(bashOffers("help", "exp")).toEqual(["explain", "export"]);
    expect(bashOffers("nothing-of-ours", "stat")).toEqual(["status"]);
  });

  test("bash completes options, their choices, and files", () => {
    expect(bashOffers("status", "--w")).toEqual(["--watch"]);
    expect(bashOffers("layout", "--wat")).toEqual(["--watch"]);
    expect(bashOffers("import", "demo", "--format", "")).toEqual(["ndjson", "csv"]);
    expect(bashOffers("completions", "")).toEqual(["bash", "zsh", "fish"]);
    expect(bashOffers("import", "demo", `${import.meta.dir}/completions.t`)).toEqual([
      `${import.meta.dir}/completions.test.ts`,
    ]);
    expect(bashOffers("put", "--content-type", "")).toEqual([]);
  });

  test("every option whose placeholder is words completes these words", () => {
    const program = buildProgram();
    for (const { path, options } of nodes)
      for (const { flag, value } of options) {
        const command = program.commands.find((each) => each.name() === path);
        const option = command?.options.find(({ long }) => long === flag);
        const [, words] = /<(\w+\|.*)>/.exec(option?.flags ?? "") ?? [];
        if (words === undefined) continue;
        expect([flag, value]).toEqual([flag, `choice ${words.replaceAll("|", " ")}`]);
      }
    expect(bashOffers("serve", "--log-level", "")).toEqual(["debug", "info", "warn", "error"]);
    expect(bashOffers("cluster", "--preset", "l")).toEqual(["local", "lan"]);
    expect(bashOffers("buckets", "set", "b", "--conflicts", "")).toEqual(["siblings", "lww"]);
    expect(bashOffers("bench", "--distribution", "z")).toEqual(["zipfian"]);
  });

  testUnless(lacking("fish"))("fish completes", () => {
    const script = `${completionScript(buildProgram(), "fish")}
complete -C "hutch layout sta"
complete -C "hutch layout stage --action rep"
`;
    expect(run(["fish", "--no-config"], script).stdout).toMatch(
      /^stage\tstage a change of one node, or the weights of all\nreplace\t/,
    );
  });

  test("what stands beside a word is its first sentence", () => {
    expect(shortly("Lets a node go. Then it ends.")).toBe("Lets a node go");
    expect(shortly("take new seeds for so long: 90s")).toBe("take new seeds for so long");
  });
});
