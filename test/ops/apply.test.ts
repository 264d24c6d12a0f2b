/**
 * The order of `apply.sh`, and what it does after each failure. Its `ssh` and `scp` only note their calls, and respond
 * as the test says. `test/docs/deploy.test.ts` runs it with real nodes.
 */
// Needs real time.
import { afterEach, beforeEach, expect, test } from "bun:test";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { APPLY_SCRIPT } from "../../src/cli/init/systemd.generated.ts";

/** A file `HOST.STEP` has the exit codes of the next calls of that step, and the last one stays. */
const SSH = String.raw`while [ "$1" = -o ]; do shift 2; done
echo "$*" >> "$WORLD/commands"
host=$(echo "$1" | sed 's/.*@host-//')
case $2 in
*mkdir*) step=login ;;
*--plan*) step=plan ;;
*install.sh*) step=install ;;
*--can-stop*) step=can-stop; cat > "$WORLD/token" ;;
*) step=clean ;;
esac
echo "$step $host" >> "$WORLD/steps"
[ $step != plan ] || printf 'Welcome\nThe node needs: %s\n' "$(cat "$WORLD/$host.needs")"
[ -e "$WORLD/$host.$step" ] || exit 0
read -r code later < "$WORLD/$host.$step"
[ -z "$later" ] || echo "$later" > "$WORLD/$host.$step"
exit "$code"`;

let world = "";
const write = (path: string, text: string): void =>
  fs.writeFileSync(join(world, path), `${text}\n`, { mode: 0o700 });
const linesOf = (path: string): string[] =>
  fs.readFileSync(join(world, path), "utf8").split("\n").filter(Boolean);

beforeEach(() => {
  world = fs.mkdtempSync(join(tmpdir(), "hutch-apply-"));
  for (const folder of ["tools", "my deploy/operator"])
    fs.mkdirSync(join(world, folder), { recursive: true });
  write("tools/ssh", `#!/bin/sh\n${SSH}`);
  write("tools/scp", '#!/bin/sh\necho scp "$@" >> "$WORLD/commands"');
  write("my deploy/apply.sh", APPLY_SCRIPT);
  for (const file of ["steps", "commands", "hutch", "my deploy/settings.toml"]) write(file, "");
  for (const file of ["tokens.json", "cluster.keys", "operator.token", "cluster.json"])
    write(`my deploy/operator/${file}`, `text of ${file}`);
});
afterEach(() => fs.rmSync(world, { recursive: true }));

/** @param needs for the machines `a`, `b` and so on */
function apply(needs: string, codes: Record<string, string> = {}, ...words: string[]) {
  const rows = needs.split(" ").map((need, index) => {
    const name = "abcd"[index]!;
    write(`${name}.needs`, need);
    return `${name} host-${name} https://host-${name}:7001`;
  });
  write("my deploy/operator/machines", `# A comment\n${rows.join("\n")}`);
  for (const [file, text] of Object.entries(codes)) write(file, text);
  const env = { WORLD: world, PATH: `${join(world, "tools")}:${process.env["PATH"]}` };
  const { exitCode, stderr } = Bun.spawnSync(["./my deploy/apply.sh", ...words], {
    cwd: world,
    env,
  });
  const steps = linesOf("steps").filter((line) => /^(install|can-stop)/.test(line));
  const named = stderr.toString().match(/(failed on|not changed):.*/g) ?? [];
  return { exitCode, steps: steps.join(", "), named: named.join("; ") };
}

test("stopped machines come first, and only a restart waits until its node can stop", () => {
  expect(apply("restart reload restart start", { "c.can-stop": "69 0" })).toEqual({
    exitCode: 0,
    steps: "install d, install b, can-stop a, install a, can-stop c, can-stop c, install c",
    named: "",
  });
  const commands = linesOf("commands");
  expect(commands.filter((line) => line.includes("--no-restart"))).toHaveLength(2);
  expect(commands.findLast((line) => line.includes("--can-stop"))).toContain("https://host-c:7001");
  expect(linesOf("token")).toEqual(["text of operator.token"]);
  expect(commands.join()).not.toMatch(/text of|sudo/);
});

test.each([
  [
    "a reload passes a lost machine",
    "reload reload reload",
    { "a.login": "255" },
    "install b, install c",
    "not changed: a",
  ],
  [
    "a reload passes a lost connection",
    "reload reload",
    { "a.install": "255" },
    "install a, install b",
    "failed on: a",
  ],
  [
    "a failed start prevents only restarts",
    "restart reload start",
    { "c.install": "69" },
    "install c, install b",
    "failed on: c; not changed: a",
  ],
  [
    "a failed check prevents only restarts",
    "restart reload reload",
    { "c.plan": "78" },
    "install b",
    "not changed: a c",
  ],
  [
    "a node that is not ready prevents restarts",
    "restart reload",
    { "b.install": "75" },
    "install b",
    "failed on: b; not changed: a",
  ],
  [
    "a refused file reaches no other node",
    "reload reload",
    { "a.install": "78" },
    "install a",
    "failed on: a; not changed: b",
  ],
  [
    "a failed restart ends the run",
    "restart restart",
    { "a.install": "69" },
    "can-stop a, install a",
    "failed on: a; not changed: b",
  ],
  [
    "a refused token ends the wait",
    "restart restart",
    { "a.can-stop": "77" },
    "can-stop a",
    "not changed: a b",
  ],
  [
    "the cluster decides on a restart beside a lost machine",
    "restart restart",
    { "a.login": "255" },
    "can-stop b, install b",
    "not changed: a",
  ],
])("%s", (_, needs, codes, steps, named) => {
  expect(apply(needs, codes)).toEqual({ exitCode: 69, steps, named });
  const hostsOf = (step: string) =>
    linesOf("steps").flatMap((line) => line.split(`${step} `)[1] ?? []);
  expect(hostsOf("clean")).toEqual(hostsOf("plan"));
});

test("a node that needs a restart after all gets it last, when it can stop", () => {
  expect(apply("start reload", { "a.install": "76 0" })).toEqual({
    exitCode: 0,
    steps: "install a, install b, can-stop a, install a",
    named: "",
  });
});

test("the wait has a limit", () => {
  expect(apply("restart restart", { "a.can-stop": "69" }, "--wait", "0")).toEqual({
    exitCode: 69,
    steps: "can-stop a",
    named: "not changed: a b",
  });
});

test("--force skips the wait, and --only leaves the other machines alone", () => {
  const ran = apply("restart start restart", { "a.can-stop": "69" }, "--force", "--only", "c,a");
  expect(ran).toEqual({ exitCode: 0, steps: "install a, install c", named: "" });
  expect(linesOf("commands").join()).not.toContain("host-b");
});

test("another user installs with sudo, and the new executable makes the check", () => {
  expect(apply("restart", {}, "hutch", "--user", "ann").exitCode).toBe(0);
  const commands = linesOf("commands").join("\n");
  expect(commands).toContain("/hutch ann@host-a:.hutch-apply/hutch\n");
  expect(commands).toContain(" .hutch-apply/hutch health --can-stop");
  expect(commands).toMatch(/^ann@host-a sudo -n .*a\/install.sh +\.hutch-apply\/hutch$/m);
});

test.each([
  [["--only", ""]],
  [["--only", ","]],
  [["--only", "a,x"]],
  [["--user"]],
  [["--user", "-v"]],
  [["--wait", "1m"]],
  [["--froce"]],
  [[""]],
  [["a"]],
  [["hutch", "hutch"]],
])("%j is refused before any login", (words) => {
  expect([apply("reload", {}, ...words).exitCode, linesOf("commands")]).toEqual([64, []]);
});

test.each(["settings.toml", "operator/tokens.json", "operator/cluster.keys"])(
  "a change of %s that `hutch init` has not seen is refused",
  (file) => {
    const later = new Date(Date.now() + 5000);
    fs.utimesSync(join(world, "my deploy", file), later, later);
    expect([apply("reload").exitCode, linesOf("commands")]).toEqual([78, []]);
  },
);
