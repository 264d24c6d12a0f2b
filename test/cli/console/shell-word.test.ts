// Needs real time.
import { expect, test } from "bun:test";
import fc from "fast-check";
import { commandToResolve } from "../../../src/cli/keys/keys.ts";
import { shellWord } from "../../../src/base/text/shell-word.ts";

/** What bash makes of a command, word by word. */
const wordsOf = (command: string): string[] => {
  const script = `printf '%s\\0' ${command}`;
  const { stdout } = Bun.spawnSync(["bash", "-c", script], { env: { LC_ALL: "C" } });
  return stdout.toString().split("\0").slice(0, -1);
};

test("shellWord() is one word that means this very text, and shows nothing that cannot be seen", () => {
  const unit = fc.constantFrom(
    "a",
    "1",
    "é",
    "'",
    "\\",
    "$",
    "`",
    '"',
    "\n",
    "\t",
    "\x1b",
    "\x85",
    "\u202e",
    "\ufeff",
    "!",
  );
  const texts = fc.sample(fc.string({ unit, minLength: 1 }), { numRuns: 300, seed: 7 });
  const words = texts.map(shellWord);
  expect(wordsOf(words.join(" "))).toEqual(texts);
  for (const word of words) expect(word).not.toMatch(/[\p{Cc}\p{Cf}]/u);
});

test("the command to copy for siblings names their very key", () => {
  expect(commandToResolve("cart/a\tb", "x")).toBe("hutch put $'cart/a\\tb' VALUE --context x");
  expect(commandToResolve("cart/7", "x")).toBe("hutch put cart/7 VALUE --context x");
});
