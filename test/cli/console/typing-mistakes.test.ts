/** What people type who know other programs, or type fast: each slip is told with what to type instead. */
import { describe, expect, test } from "bun:test";
import { homedir } from "node:os";
import type { Command } from "commander";
import { checkBucket, splitAddress, urlsFrom } from "../../../src/cli/console/connect.ts";
import { type NoAnswer, noAnswer } from "../../../src/cli/console/no-answer.ts";
import { TypingMistake } from "../../../src/cli/console/terminal.ts";
import { buildProgram } from "../../../src/cli/program.ts";
import { SETTINGS, SETTING_KEYS, settingName } from "../../../src/config.ts";

const program = buildProgram();

async function mistakeIn(words: readonly string[]): Promise<TypingMistake> {
  const thrown = await program.run(words).then(
    () => undefined,
    (error: unknown) => error,
  );
  expect([words, thrown]).toEqual([words, expect.any(TypingMistake)]);
  return thrown as TypingMistake;
}

function* leavesOf(command: Command, path: readonly string[] = []): Generator<[string[], Command]> {
  if (command.commands.length === 0) yield [[...path], command];
  for (const child of command.commands) yield* leavesOf(child, [...path, child.name()]);
}

describe("a slip in", () => {
  const swapped = (word: string): string => `${word.slice(0, -2)}${word.at(-1)}${word.at(-2)}`;
  const leaves = [...leavesOf(program)];

  test("any command is told with the command", async () => {
    for (const name of new Set(leaves.map(([[name]]) => name!))) {
      for (const slip of [swapped(name), name.toUpperCase()])
        expect((await mistakeIn([slip])).advice.split(" ")).toContain(name);
    }
  });

  test("the word behind `help` is told with the help that is meant", async () => {
    for (const [[name, below]] of leaves) {
      expect((await mistakeIn(["help", `${name}x`])).advice).toBe(`hutch ${name} --help`);
      if (below !== undefined)
        for (const words of [
          ["help", name!],
          [name!, "help"],
        ])
          expect((await mistakeIn([...words, `${below}x`])).advice).toBe(
            `hutch ${name} ${below} --help`,
          );
    }
    expect((await mistakeIn(["help", "qqqq"])).advice).toBe("hutch help");
  });

  test("a script leaves no option empty, but for filters and for settings that are empty by default", async () => {
    const filters = ["prefix", "start", "end", "delimiter"].map((name) => `list --${name}`);
    const spared = [...filters, "watch --prefix", "watch --since"];
    const emptySettings = SETTING_KEYS.filter((key) => String(SETTINGS[key].default) === "");
    const settingFlags = emptySettings.map((key) => `--${settingName(key)}`);
    for (const [path, command] of leaves)
      for (const { long, required, optional } of command.options) {
        if (!required && !optional) continue;
        const line = `${path.join(" ")} ${long}`;
        const hasSettings = /^(serve|cluster|sidecar|config print) /.test(line);
        const isSetting = hasSettings && settingFlags.includes(long!);
        const isSpared = spared.includes(line) || (isSetting && line !== "cluster --data-dir");
        for (const empty of [[long!, ""], [`${long}=`]]) {
          // The last word keeps a command that takes the option from running.
          const { message } = await mistakeIn([...path, ...empty, "--no-such-option"]);
          expect([line, message.includes(`an empty ${long};`)]).toEqual([line, !isSpared]);
        }
      }
  });

  const shortened = (flag: string): string => flag.slice(0, 4) + flag.slice(5);

  test("any option is told with the option", async () => {
    for (const [path, command] of leaves) {
      const needed = command.options.filter(({ mandatory }) => mandatory);
      const given = needed.flatMap(({ long }) => [long!, "x"]);
      const long = command
        .createHelp()
        .visibleOptions(command)
        .map((option) => option.long!);
      for (const flag of long.filter(({ length }) => length > 5)) {
        const { advice, message } = await mistakeIn([...path, ...given, shortened(flag)]);
        expect([message, advice]).toEqual([expect.any(String), expect.stringContaining(flag)]);
      }
    }
  });
});

test.each([
  [["demo/hello"], "hutch get demo/hello"],
  [["set", "demo/hello", "x"], "hutch put BUCKET/KEY [VALUE]"],
  [["rm", "demo/hello"], "hutch delete BUCKET/KEY"],
  [["stop"], "hutch help"],
  [["token", "add"], "hutch token create"],
  [["buckets", "demo"], "hutch buckets help"],
  [["layout", "aply"], "hutch layout apply"],
  [["serve", "--port", "7001"], "--listen 127.0.0.1:7001"],
  [["serve", "--port=8001"], "--listen 127.0.0.1:8001"],
  [["serve", "--port", "http"], "--listen HOST:PORT"],
  [["get", "a/b", "--port", "7001"], "--url http://127.0.0.1:7001"],
  [["cluster", "--port", "7001"], "--base-port 7001"],
  [["get", "demo/hello", "--host", "localhost"], "--url URLS"],
  [["--url", "localhost:7001", "get", "demo/hello"], "hutch COMMAND --url URLS"],
  [["get", "demo/hello", "-url", "localhost:7001"], "--url URLS"],
  [["get", "demo/hello", "\u2014url", "localhost:7001"], "--url"],
  [["list", "demo", "--from", "a"], "--start KEY"],
  [["list"], "hutch list BUCKET"],
  [["list", "demo", "--prefix"], "--prefix TEXT"],
  [["status", "--watch=2"], "--watch"],
  [["put", "demo", "hello", "world"], "hutch put demo/hello [VALUE]"],
  [["put", "demo/hello", "two", "words"], 'hutch put demo/hello "two words"'],
  [["maintain", "flsh"], "flush"],
  [["import", "demo", "a.csv", "--mode", "wirte"], "write"],
  [["import", "demo", "a.csv", "b.csv"], "hutch import --help"],
  [["get", "hello"], "hello/KEY, or `hutch list hello` for its keys"],
  [["get", "http://127.0.0.1:7001/v1/kv/demo/hello"], "BUCKET/KEY --url http://HOST:PORT"],
  [["get", "localhost:7001/demo/hello"], "BUCKET/KEY --url http://HOST:PORT"],
  [["get", "\u201cdemo/hello\u201d"], "demo"],
  [["list", "My Bucket"], "my-bucket"],
])("`hutch %p` is answered with %p", async (words, advice) => {
  expect((await mistakeIn(words)).advice).toBe(advice);
});

test.each([
  [["snapshot", "fetch", "--from", "x"], "`hutch snapshot fetch` needs --node NAME"],
  [["token", "create", "--id", "a"], "`hutch token create` needs --role ROLES"],
  [["import"], "`hutch import` needs BUCKET"],
  [["list", "demo", "--limit", "1", "--prefix"], "--prefix needs a value"],
  [["get", "a/b", "--it's", "--other"], "`hutch get` has no option --it's"],
  [["put", "a/b", "-5", "--qqqq"], "`hutch put` has no option --qqqq"],
  [["snapshot", "restore", "x", "--overwrite", "--undelete"], "cannot be used with"],
])("`hutch %p` is told as %p", async (words, message) => {
  const thrown = await buildProgram()
    .run(words)
    .catch((error: unknown) => error);
  expect(thrown).toBeInstanceOf(TypingMistake);
  expect((thrown as TypingMistake).message).toContain(message);
});

test.each([[["serve"]], [["cluster"]], [["config", "print"]]])(
  "`hutch %p` refuses the flag of a removed setting",
  async (command) => {
    const refusal = await buildProgram()
      .run([...command, "--w", "3"])
      .catch((error: unknown) => error);
    const message = expect.stringMatching(/^--w: .* no longer exists.*--consistency LEVEL/);
    expect(refusal).toMatchObject({ code: "bad-config", message });
  },
);

test("what is right is taken as it is", () => {
  expect(splitAddress("demo/a/b")).toEqual({ bucket: "demo", key: "a/b" });
  expect(checkBucket("my-bucket.2")).toBe("my-bucket.2");
});

test.each(["7001", ":7001", "ftp://localhost", ","])("--url %p names no node", (url) => {
  expect(() => urlsFrom({ url })).toThrow(`Cannot use --url "${url}"`);
});

test.each([
  ["ECONNREFUSED", "http://localhost", "nothing is listening on port 80", "--url HOST:7001"],
  ["EAI_AGAIN", "http://kv.exmaple:7001", "no machine is known by that name", ""],
  ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", "https://a:1", '"ca.pem" has not signed', "--ca FILE"],
  ["ERR_TLS_CERT_ALTNAME_INVALID", "https://a:1", "for another name", "--url with a name"],
  ["CERT_HAS_EXPIRED", "https://a:1", "has expired", "a new certificate"],
])("%s of %s is told in words, and keeps its code", (code, url, reason, advice) => {
  const told = noAnswer(Object.assign(new Error("verbose: true"), { code }), url, "ca.pem");
  expect(told).toMatchObject({ code, message: expect.stringContaining(reason) });
  expect((told as NoAnswer).advice).toContain(advice);
});

test("a shell leaves `--data-dir=~/hutch` to the program, which takes the home folder", () => {
  const options = program.commands
    .flatMap((command) => [command, ...command.commands])
    .flatMap((command) => command.options)
    .filter(({ flags }) => /<(?:DIR|FILE)>/.test(flags));
  expect(options.length).toBeGreaterThan(20);
  for (const { parseArg } of options) expect(parseArg?.("~/x", undefined)).toBe(`${homedir()}/x`);
});
