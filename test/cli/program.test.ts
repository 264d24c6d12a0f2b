import { describe, expect, test } from "bun:test";
import type { Command } from "commander";
import { REST_CODES, PROCESS_CODES, HutchError } from "../../src/base/errors.ts";
import { splitAddress } from "../../src/cli/console/connect.ts";
import { exitCodeOf } from "../../src/cli/console/exit-codes.ts";
import { buildProgram } from "../../src/cli/program.ts";
import { harmless, visible } from "../../src/cli/console/terminal.ts";

/** Every command by its path: `layout stage`. */
function commandsOf(command: Command, above = ""): Map<string, Command> {
  const all = new Map<string, Command>();
  for (const child of command.commands) {
    const path = `${above} ${child.name()}`.trim();
    all.set(path, child);
    for (const [below, each] of commandsOf(child, path)) all.set(below, each);
  }
  return all;
}

const LOCAL =
  "serve|sidecar|cluster|tour|inspect wal|inspect sstable|inspect manifest|config print|version|sim|completions bash";
const REMOTE =
  "status|top|ring|nodes|hints|links|link|unlink|explain|health|get|put|delete|list|buckets list|buckets show|buckets set|buckets delete|import|export|layout show|layout stage|layout apply|layout revert|leave|remove|replace|repair|maintain|snapshot take|snapshot ls|snapshot rm|snapshot save|snapshot restore|bench";
const WATCHED = "status|ring|nodes|layout show|hints|links|repair|explain";

describe("the program", () => {
  const commands = commandsOf(buildProgram());

  test("has the commands of the contract, each with a description", () => {
    const promised = `${LOCAL.replace(" bash", "")}|${REMOTE}`.split("|");
    expect([...commands.keys()]).toEqual(expect.arrayContaining(promised));
    for (const command of commands.values()) expect(command.description()).toMatch(/\.$/);
  });

  test("every command that does something has an example of itself", () => {
    for (const [path, command] of commands) {
      if (path === "version" || command.commands.length > 0) continue;
      let help = "";
      command.configureOutput({ writeOut: (text) => (help += text) }).outputHelp();
      expect([path, help]).toEqual([path, expect.stringContaining("Examples:")]);
      const name = path.replace(/ (list|show)$/, "");
      expect(help.slice(help.indexOf("Examples:"))).toContain(`hutch ${name}`);
    }
  });

  test("help fits a screen of 80 columns and 24 lines, and --help-all has every option and command", () => {
    for (const path of ["", ...commands.keys()]) {
      const helpOf = (...flags: readonly string[]): string => {
        let help = "";
        const program = buildProgram();
        const write = (text: string): unknown => (help += text);
        const command = commandsOf(program).get(path) ?? program;
        command.configureOutput({ writeOut: write, getOutHelpWidth: () => 80 });
        const typed = [...path.split(" ").filter(Boolean), ...flags];
        expect(() => program.parse(typed, { from: "user" })).toThrow("outputHelp");
        return help;
      };
      const brief = helpOf("--help");
      const lines = brief.trimEnd().split("\n");
      expect([path, lines.length <= 24]).toEqual([path, true]);
      expect([path, lines.filter((line) => line.length > 80)]).toEqual([path, []]);
      if (!brief.includes("--help-all")) continue;
      const whole = helpOf("--help-all");
      const { options, commands: below } = commands.get(path) ?? buildProgram();
      for (const { long } of options.filter(({ hidden }) => !hidden)) expect(whole).toContain(long);
      const text = whole.replaceAll(/\s+/g, " ");
      for (const command of below) expect(text).toContain(command.summary());
    }
  });

  test("every command that talks to a node takes --url and --config", () => {
    for (const path of REMOTE.split("|"))
      expect(commands.get(path)!.options.map((option) => option.long)).toEqual(
        expect.arrayContaining(["--url", "--config"]),
      );
  });

  test("what shows a picture of the cluster takes --json and --watch", () => {
    for (const path of WATCHED.split("|"))
      expect(commands.get(path)!.options.map((option) => option.long)).toEqual(
        expect.arrayContaining(["--json", "--watch"]),
      );
  });
});

describe("exit codes", () => {
  test("every error code has one of the exit codes of the contract", () => {
    const allowed = new Set([1, 64, 69, 71, 73, 74, 75, 77, 78]);
    for (const code of [...REST_CODES, ...PROCESS_CODES])
      expect(allowed).toContain(exitCodeOf(new HutchError(code, "it failed")));
  });

  test("what a node answers ends a command by the kind of its refusal", () => {
    const codes = Map.groupBy(REST_CODES, (code) => exitCodeOf(new HutchError(code, "it failed")));
    const words = (exitCode: number): string => codes.get(exitCode)!.toSorted().join(" ");
    expect(words(1)).toBe("key-not-found no-such-job no-such-route no-such-snapshot");
    expect(words(69)).toBe(
      "absence-unproven clock-skew internal session-unsatisfied shutting-down unavailable wrong-cluster",
    );
    expect(words(74)).toBe("data-corrupt disk-full quota-exceeded");
    expect(words(75)).toBe(
      "body-timeout cache-full overloaded rate-limited read-timeout write-indeterminate",
    );
    expect(words(77)).toBe("forbidden unauthenticated");
    expect([...codes.keys()].sort()).toEqual([1, 69, 74, 75, 77, 78]);
  });

  test("the ones that scripts rely on", () => {
    const exit = (code: (typeof REST_CODES | typeof PROCESS_CODES)[number]) =>
      exitCodeOf(new HutchError(code, "it failed"));
    expect([exit("key-not-found"), exit("usage"), exit("node-unreachable")]).toEqual([1, 64, 69]);
    expect([exit("port-in-use"), exit("data-dir-in-use"), exit("io-error")]).toEqual([71, 73, 74]);
    expect([exit("disk-stuck"), exit("permission-denied"), exit("bad-config")]).toEqual([
      75, 77, 78,
    ]);
  });
});

describe("splitAddress()", () => {
  test("splits at the first slash and refuses what has no key or bucket", () => {
    expect(splitAddress("demo/a/b")).toEqual({ bucket: "demo", key: "a/b" });
    for (const address of ["demo", "demo/", "/key", ""])
      expect(() => splitAddress(address)).toThrow("BUCKET/KEY");
  });
});

describe("text of others on a terminal", () => {
  const nasty = "a\u001b[2Jb\r\u0085\u202ec\u2066\u{e0001}";

  test("visible() shows what would steer it or cannot be seen", () => {
    expect(visible(`${nasty}\n\t`)).toBe(
      "a\\u001b[2Jb\\r\\u0085\\u202ec\\u2066\\udb40\\udc01\\n\\t",
    );
    expect(visible("Zürich 東京")).toBe("Zürich 東京");
    expect(JSON.parse(visible(JSON.stringify({ [nasty]: nasty })))).toEqual({ [nasty]: nasty });
  });

  test("harmless() lets colours, tabs and ends of lines through, and nothing else", () => {
    const own = "\u001b[1m\u001b[31mred\u001b[39m\u001b[22m\tZürich\n";
    expect(harmless(own)).toBe(own);
    expect(harmless(`${own}${nasty}`)).toBe(`${own}${visible(nasty)}`);
  });
});
