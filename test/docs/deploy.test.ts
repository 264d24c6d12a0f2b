/** The commands of docs/deploy.md, in their order, on four network namespaces or else on loopback addresses. */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import {
  appendFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { attempt as orNothing } from "../../src/base/errors.ts";
import { freePort } from "../harness/free-port.ts";
import { whyNoRoutedNamespaces } from "../harness/nemesis/abilities.ts";
import { attempt, type Ran } from "../harness/nemesis/command.ts";
import {
  addressOf,
  entering,
  hubOf,
  makeRoutedNamespaces,
  nodeOf,
} from "../harness/nemesis/namespaces.ts";
import { directoryOf, makeDirectory, removeRun, runNameOf } from "../harness/nemesis/scratch.ts";
import {
  deployCommands,
  deployCommandsWith as commandsWith,
} from "../harness/drills/deploy-page.ts";
import { blocksOf, pageText } from "../harness/pages.ts";
import { makeMachines } from "../support/fakes/stand-in-machines.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { until } from "../harness/until.ts";

const WAIT_MS = 45_000;
const install = deployCommands("Install");
const check = deployCommands("Check the cluster");
const backup = deployCommands("Backups");
const add = deployCommands("Add a machine");
const renew = deployCommands("Renew certificates");
const [setting, token] = [commandsWith(">> deploy/settings"), commandsWith("--id reports")];
const newKey = deployCommands("Private key leaked", "docs/runbooks.md");
const restore = deployCommands("Try a restore");
const [sidecar, call] = ["./hutch sidecar", "curl "].map(commandsWith);
const [addToken, switchToken, revokeToken] = ["--id app-2", "mv ", "token revoke"].map(
  commandsWith,
);
const foundAgain = deployCommands("Rebuild after the loss of all disks");
/** The drill on real systemd runs these blocks. */
const DRILLED_ONLY = [
  "Replace a lost machine or disk",
  "Remove a machine",
  "Upgrade",
  "Monitor the cluster",
].map((heading) => deployCommands(heading));
/** `test/e2e/set-up/growing.test.ts` runs this block. */
const BY_HAND = [deployCommands("Without `hutch init`")];
const OPERATOR = ". deploy/operator/operator.env";
const INSTALL_C = "scp -r deploy/c root@10.0.0.3:; ssh root@10.0.0.3 sh c/install.sh";
const name = runNameOf(process.pid);
const directory = directoryOf(name);
let addresses: readonly string[] = [];
let shell: readonly string[] = [];
let [port, portOptions] = [7001, ""];

const on = (index: number, path: string): string => join(directory, addresses[index]!, path);
const read = (index: number, path: string): string => readFileSync(on(index, path), "utf8");

function tryScript(script: string): Promise<Ran> {
  const own = script
    .replaceAll(/10\.0\.0\.(\d)/g, (_, number) => addresses[Number(number) - 1]!)
    .replace(/--machines \S+/, `$&${portOptions}`);
  return attempt([...shell, "sh", "-e", "-c", `cd "${directory}/work"\n${own}`]);
}

async function run(script: string): Promise<string> {
  const { isOk, stdout, stderr } = await tryScript(script);
  if (!isOk) throw new Error(`${script}\n${stdout}\n${stderr}`);
  return stdout;
}

async function logged(index: number, words: string, times = 1): Promise<void> {
  const deadlineMs = Date.now() + WAIT_MS;
  while (read(index, "journal").split(words).length <= times) {
    if (Date.now() > deadlineMs) throw new Error(`no "${words}" in:\n${read(index, "journal")}`);
    await Bun.sleep(50);
  }
}

/** Without network namespaces the machines are loopback addresses. */
const whyNot = await whyNoRoutedNamespaces();

beforeAll(async () => {
  makeDirectory(name);
  if (whyNot === undefined) await makeRoutedNamespaces(name, 4);
  else {
    port = freePort();
    portOptions = ` --port ${port} --peer-port ${freePort()}`;
  }
  const enter = (namespace: string) => (whyNot === undefined ? entering(namespace, []) : []);
  addresses = [0, 1, 2, 3].map((i) => (whyNot === undefined ? addressOf(i) : `127.0.0.${i + 2}`));
  const machines = addresses.map((address, i) => ({ address, enter: enter(nodeOf(name, i)) }));
  const variables = Object.entries(makeMachines(directory, machines));
  shell = [...enter(hubOf(name)), "env", "-i", ...variables.map((pair) => pair.join("="))];
});

afterAll(async () => {
  for (const index of addresses.keys())
    for (const file of ["pid", "points-pid"])
      if (existsSync(on(index, file)))
        orNothing(Error, () => process.kill(Number(read(index, file)), "SIGKILL"));
  await removeRun(name);
});

test("two commands start three secured nodes, each at its first attempt", async () => {
  expect(blocksOf(pageText("docs/deploy.md"))).toHaveLength(
    16 + DRILLED_ONLY.length + BY_HAND.length,
  );
  expect(install.split("\n")).toHaveLength(2);
  expect(await run(install)).toMatch(
    /waits for the other machines[^]*waits for the other machines/,
  );
  for (const index of [0, 1, 2]) await logged(index, " is ready on ");
  const printed = await run(check);
  expect(printed).toEndWith("world");
  for (const index of [0, 1, 2]) {
    expect(printed).toContain(`${addresses[index]}:${port}`);
    expect(read(index, "calls").match(/^(re)?start hutch$/gm)).toEqual(["start hutch"]);
    expect(read(index, "journal")).not.toMatch(/"level":"error"/);
    expect(read(index, "calls").includes("--now hutch-backup.timer")).toBe(index === 0);
    for (const file of readdirSync(on(index, "etc/hutch")))
      expect([file, statSync(on(index, `etc/hutch/${file}`)).mode & 0o777]).toEqual([file, 0o600]);
  }
});

testUnless(whyNot)("each machine has an address outside the loopback network", async () => {
  const printed = await run(check);
  for (const index of [0, 1, 2]) expect(printed).toContain(`${addressOf(index)}:`);
});

test("the application's token reads keys, and a client without a token is refused", async () => {
  const get =
    ". deploy/operator/app.env; ./hutch get demo/hello; HUTCH_TOKEN= ./hutch get demo/hello";
  expect(await tryScript(get)).toMatchObject({ isOk: false, stdout: "world" });
});

test("the application writes to the buckets that the operator has created", async () => {
  await run(commandsWith("buckets set orders"));
  await run(". deploy/operator/app.env; ./hutch put names/ann 1; ./hutch delete names/ann");
});

test("the backup service makes a backup that verifies", async () => {
  const printed = await run(backup);
  expect(printed).toMatch(/1 key/);
  expect(readdirSync(on(0, "var/backups/hutch"))).toHaveLength(1);
});

test("a deleted key returns from that backup", async () => {
  expect(await run(restore)).toMatch(/restored 1 key[^]*world$/);
});

testUnless(lacking("curl"))("a sidecar serves the application in plain HTTP", async () => {
  const address = `127.0.0.1:${freePort()}`;
  const waiting = "--silent --fail --retry 30 --retry-delay 1 --retry-all-errors";
  const script = `${sidecar} --listen ${address} > /dev/null 2> sidecar.log & trap "kill $!" EXIT
    until grep -qs ring_ sidecar.log; do kill -0 $!; sleep 0.05; done
    ./hutch get demo/hello 2>&1 || :
    ${call.replace("localhost:7001", address)} ${waiting}`;
  // Its own token finds the nodes, and reads no key.
  expect(await run(script)).toMatch(/the token is not good for this place[^]*\nworld$/);
  expect(await run("cat sidecar.log")).toContain("ring_followed");
});

testUnless(lacking("systemd-analyze"))("systemd accepts the installed units", async () => {
  // systemd looks for the executable outside the machine's root.
  const copy = `sed 's#/usr/local/bin/hutch#${on(0, "usr/local/bin/hutch")}#' "$unit" > "\${unit##*/}"`;
  const script = `mkdir units; cd units; for unit in ${on(0, "etc/systemd/system")}/*; do ${copy}; done
      ls | wc -l; systemd-analyze verify --man=no ./*`;
  expect(await tryScript(script)).toEqual({ isOk: true, stdout: "3\n", stderr: "" });
});

test("recovery points replace the nightly backup, and give way to it again", async () => {
  const every = (time: string) =>
    run(`./hutch init deploy --points-every ${time}; deploy/apply.sh --only a`);
  const printed = (words: string) =>
    until(words, async () => read(0, "points-journal").includes(words), Boolean);
  await run("echo '# An edited file is kept.' >> deploy/a/backup.env");
  expect(await every("1s")).toMatch(/reloaded[^]*makes a recovery point every 1s/);
  expect(read(0, "calls")).toContain("disable --quiet --now hutch-backup.timer");
  await printed("saved a recovery point");
  expect(await every("0")).toContain("makes the nightly backup");
  await printed("stopped");
  expect(
    read(0, "calls")
      .match(/^\w+(?= .*timer$)/gm)!
      .at(-1),
  ).toBe("enable");
});

test("an added machine joins", async () => {
  expect(await run(add)).toContain("The node is ready.");
  expect(await run(`${OPERATOR}; ./hutch status`)).toContain(`${addresses[3]}:${port}`);
});

test("a renewed certificate and a new token are loaded without a restart", async () => {
  const before = ["pid", "etc/hutch/key.pem", "etc/hutch/cert.pem"].map((path) => read(0, path));
  await run(renew);
  await logged(0, "peer_certificate_loaded");
  await run(token);
  await logged(0, "tokens_reloaded", 2);
  const get = `./hutch get demo/hello --url https://10.0.0.1:${port} --token-file reports.token`;
  expect(await run(`${OPERATOR}; ${get}`)).toBe("world");
  expect([read(0, "pid"), read(0, "etc/hutch/key.pem")]).toEqual([before[0]!, before[1]!]);
  expect(read(0, "etc/hutch/cert.pem")).not.toBe(before[2]!);
});

test("no node refuses the application or the backup while their tokens are replaced", async () => {
  const forBoth = (step: string): string =>
    step.replace(
      /^.*\bapp\b.*$/gm,
      (line) => `${line}\n${line.replaceAll(/\bapp\b/g, "backup").replace("read,write", "admin")}`,
    );
  const putAt = (index: number): string =>
    `./hutch put demo/token x --url https://10.0.0.${index + 1}:${port}`;
  const expectWrites = (file: string) => run(`. ./${file}; ${putAt(0)}; ${putAt(1)}`);
  await run(`cp deploy/operator/app.env old.env; cp deploy/operator/backup.token old.token`);
  // During a run the machines differ.
  await run(`${forBoth(addToken)} --only a`);
  await expectWrites("old.env");
  await run("deploy/apply.sh --only b,c,d");
  await run(forBoth(switchToken));
  await expectWrites("deploy/operator/app.env");
  await run(`${forBoth(revokeToken)} --only a`);
  await expectWrites("deploy/operator/app.env");
  await run(backup);
  for (const old of [". ./old.env;", `${OPERATOR}; HUTCH_TOKEN=$(cat old.token)`]) {
    const { isOk, stderr } = await tryScript(`${old} ${putAt(0)}`);
    expect([isOk, stderr]).toEqual([false, expect.stringContaining("not expired")]);
  }
});

test("after a leak, a machine has a new key, and the old authority is not trusted", async () => {
  const before = read(0, "etc/hutch/key.pem");
  await run(`cp deploy/operator/ca.pem old-ca.pem\n${newKey}`);
  expect(read(0, "etc/hutch/key.pem")).not.toBe(before);
  await run("ssh root@10.0.0.1 systemctl restart hutch");
  await logged(0, " is ready on ", 2);
  const get = `${OPERATOR}; ./hutch get demo/hello --url https://10.0.0.1:${port}`;
  expect(await run(get)).toBe("world");
  expect((await tryScript(`${get} --ca old-ca.pem`)).stderr).toMatch(/certificate/i);
});

test("a changed setting restarts each node once", async () => {
  expect((await run(setting)).match(/restarted.*\nThe node is ready/g)).toHaveLength(4);
  expect(read(3, "etc/hutch/hutch.toml")).toContain('slow-request = "500ms"');
  expect(readdirSync(on(3, "root"))).not.toContain(".hutch-apply");
});

test("a lost disk: no other node restarts until its successor runs on the same machine", async () => {
  const [stop, ...replace] = commandsWith("--replace b").split("\n");
  const early = await tryScript(
    `cp -a deploy trial; ${replace.join("\n").replaceAll("deploy", "trial")} --only f`,
  );
  expect(early.stderr).toContain("Cannot replace the node b: it is running");
  await run(`${stop}; ssh root@10.0.0.2 rm -r /var/lib/hutch`);
  const held = await tryScript(`echo 'slow-request = "2s"' > deploy/settings.toml
    ./hutch init deploy; deploy/apply.sh --only a --wait 1`);
  expect(held.stderr).toMatch(/Cannot spare a now[^]*not changed: a\n/);
  await run(`rm deploy/settings.toml\n${setting.split("\n")[0]}`);
  expect(await run(replace.join("\n"))).not.toContain("restarted");
  expect(read(1, "etc/hutch/hutch.toml")).toMatch(/node-id = "f"[^]*slow-request = "500ms"/);
  const get = `./hutch get demo/hello --url https://10.0.0.2:${port}`;
  expect(await run(`${OPERATOR}; ${get}`)).toBe("world");
});

test("new seeds and comments are installed without a restart", async () => {
  const before = read(2, "pid");
  const edit = `sed -i 's/^seeds = \\[/&"10.0.0.4:7101",/' deploy/c/hutch.toml
    echo '# A comment' >> deploy/c/hutch.toml`;
  expect(await run(`${edit}; ${INSTALL_C}`)).toContain("reloaded");
  expect(read(2, "etc/hutch/hutch.toml")).toContain(`${addresses[3]}:7101`);
  expect(read(2, "pid")).toBe(before);
});

test("the install script fails with the log if the node refuses a file, or stops", async () => {
  const refused = await tryScript(`echo nonsense > deploy/c/tokens.json; ${INSTALL_C}`);
  expect(refused).toMatchObject({ isOk: false, stdout: "" });
  expect(refused.stderr).toMatch(/tokens_kept[^]*has refused a file/);
  const held = await tryScript(`echo >> deploy/c/hutch.service; ${INSTALL_C} --no-restart`);
  expect(held.stderr).toContain("Cannot install without a restart");
  const stopped = await tryScript(INSTALL_C);
  expect(stopped).toMatchObject({ isOk: false, stdout: "" });
  expect(stopped.stderr).toMatch(/tokens.json[^]*Cannot keep the node running/);
});

test("the install script fails if a node that is no founder finds no cluster", async () => {
  process.kill(Number(read(3, "pid")), "SIGKILL");
  const lonely = `sed -i 's/^seeds = .*/seeds = ["10.0.0.3:7101"]/' deploy/d/hutch.toml
    scp -r deploy/d root@10.0.0.4:
    ssh root@10.0.0.4 'rm -r /var/lib/hutch; WAIT_SECONDS=2 sh d/install.sh'`;
  const { isOk, stderr } = await tryScript(lonely);
  expect([isOk, stderr]).toEqual([false, expect.stringContaining("is not ready after")]);
});

test("the install script refuses another node's folder, and keeps an edited file", async () => {
  const other = await tryScript(
    "scp -r deploy/a root@10.0.0.2:; ssh root@10.0.0.2 sh a/install.sh",
  );
  expect(other).toMatchObject({ isOk: false, stderr: expect.stringContaining("another node") });
  appendFileSync(on(1, "etc/hutch/cluster.keys"), "\n");
  const edited = await tryScript("deploy/apply.sh --only f");
  expect(edited).toMatchObject({ isOk: false, stderr: expect.stringContaining("was edited") });
});

test("after a replacement and the loss of all disks, the nodes say how to found again", async () => {
  for (const index of addresses.keys()) {
    orNothing(Error, () => process.kill(Number(read(index, "pid")), "SIGKILL"));
    await run(`ssh root@10.0.0.${index + 1} rm -rf /var/lib/hutch /etc/hutch`);
    writeFileSync(on(index, "journal"), "");
  }
  await run(`rm deploy/c/hutch.toml deploy/c/tokens.json deploy/c/hutch.service
    ./hutch init deploy --remove d --replace a --add e=10.0.0.1`);
  expect((await tryScript("deploy/apply.sh --wait 0 ./hutch")).stderr).toContain(
    "failed on: c f e",
  );
  await logged(1, "run `hutch init DIR --found-again`");
  await run(foundAgain);
  for (const index of [0, 1, 2]) await logged(index, " is ready on ");
  expect(await run(check)).toEndWith("world");
});
