/** What happens to the two clusters of the drill. The commands come from docs/deploy.md. */
import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../../src/base/version.ts";
import { deployCommands, deployCommandsWith } from "../../../test/harness/drills/deploy-page.ts";
import { required } from "../../../test/harness/prerequisites.ts";
import { ROOT } from "../programs.ts";
import { Application, duringUpload } from "./application.ts";
import type { Site } from "./site.ts";
import { eventually } from "../../../test/harness/until.ts";

const [A, B, C, D, E] = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"] as const;
const OPERATOR = ". deploy/operator/operator.env";
const ADD_USER =
  "useradd --create-home ann && cp -r .ssh ~ann && chown -R ann ~ann/.ssh && " +
  'echo "ann ALL=(root) NOPASSWD: ALL" >/etc/sudoers.d/ann';
const APP = ". deploy/operator/app.env";
const LATE_WRITES_MAX = 200;
/** Longer than `shutdown-timeout`, after which a stopped listener would close its connections. */
const AFTER_RENEWAL_MS = 12_000;

export interface Executables {
  readonly current: string;
  readonly released: string;
}

/** Runs one named step, and prints what it returns. */
export type Step = (name: string, action: () => Promise<string | void>) => Promise<void>;

export async function wholeLife(site: Site, executables: Executables, step: Step): Promise<void> {
  copyFileSync(executables.current, join(site.folder, "hutch"));
  await step("boot three machines", () => boot(site, A, B, C));
  await step("install", async () => {
    await site.run(deployCommands("Install"));
    assert.match(await site.run(deployCommands("Check the cluster")), /world$/);
    await site.run(deployCommandsWith("buckets set orders"));
  });
  const application = new Application(site);
  await step("start the application", () => application.awaitFirstWrite());
  await step("let Prometheus scrape all nodes", () => scrape(site));
  await step("change a setting", () => changeSetting(site));
  await step("back up by the timer's unit", () => backUp(site, A));
  await step("reboot the first machine", () => reboot(site, A));
  await step("renew certificates during an upload", () => renew(site));
  await step("reload a node that has just been restarted", async () => {
    await site.run(`ssh root@${B} 'systemctl restart hutch; systemctl reload hutch'`);
    await awaitNodes(site, ["a", "b", "c"]);
  });
  await step("install a configuration with which the node cannot start", () => breakNode(site));
  await step("add a fourth machine", async () => {
    await boot(site, D);
    await site.run(deployCommands("Add a machine"));
    await awaitNodes(site, ["a", "b", "c", "d"]);
  });
  await step("lose the first machine, and revoke a token", async () => {
    await site.run(deployCommandsWith("--id reports"));
    await site.machine(A).lose();
    await revokeWithout(site, "a", [B, C, D]);
  });
  await step("replace the first machine", async () => {
    await boot(site, E);
    await site.run(deployCommands("Replace a lost machine or disk"));
    await awaitNodes(site, ["b", "c", "d", "e"]);
    await site.run(`ssh root@${E} grep slow-request /etc/hutch/hutch.toml`);
  });
  await step("back up on the second machine", () => backUp(site, B));
  await step("remove the fourth machine", async () => {
    await site.run(`${OPERATOR}\n${deployCommands("Remove a machine")}`);
    await awaitNodes(site, ["b", "c", "e"]);
  });
  await step("lose and replace the disk of the second machine", () => loseDisk(site));
  await step("drop a strong bucket by mistake, and restore it", () => dropBucket(site));
  await step("read every acknowledged write", () => application.stop());
  await step("check the cluster", () => awaitNoFindings(site));
}

export async function upgrade(site: Site, executables: Executables, step: Step): Promise<void> {
  copyFileSync(executables.released, join(site.folder, "hutch"));
  await step("boot three machines", () => boot(site, A, B, C));
  await step("install the release", async () => {
    // The release has no apply.sh, and prints the single commands.
    const printed = await site.run(deployCommands("Install").split("\n")[0]!);
    await site.run(printed.match(/^ {2}(scp|ssh) .*$/gm)!.join("\n"));
    await awaitNodes(site, ["a", "b", "c"]);
  });
  const application = new Application(site);
  await step("start the application", () => application.awaitFirstWrite());
  await step("back up by the timer's unit", () => backUp(site, A));
  await step("upgrade as a user with sudo", async () => {
    for (const address of [A, B, C]) await site.run(`ssh root@${address} '${ADD_USER}'`);
    copyFileSync(executables.current, join(site.folder, "hutch"));
    await site.run(`${deployCommands("Upgrade")} --user ann`);
    for (const address of [A, B, C]) {
      const running = `/proc/$(systemctl show -P MainPID hutch)/exe --version`;
      assert((await site.run(`ssh root@${address} '${running}'`)).includes(VERSION));
    }
  });
  await step("change a setting", () => changeSetting(site));
  await step("read every acknowledged write", () => application.stop());
  await step("stop all nodes, and start them with the script", async () => {
    for (const address of [A, B, C]) await site.run(`ssh root@${address} systemctl stop hutch`);
    await site.run("deploy/apply.sh --wait 60");
    await awaitNodes(site, ["a", "b", "c"]);
  });
  await step("check the cluster", () => awaitNoFindings(site));
}

async function boot(site: Site, ...addresses: readonly string[]): Promise<void> {
  await Promise.all(addresses.map((address) => site.addMachine(address)));
}

/** Waits until exactly these nodes are members, all are ready, and no layout change is running. */
async function awaitNodes(site: Site, names: readonly string[]): Promise<void> {
  await eventually(async () => {
    const ready =
      'for url in $(echo "$HUTCH_URL" | tr , " "); do ./hutch health --ready --url $url; done';
    await site.run(`${OPERATOR}\n${ready}`);
    const status = JSON.parse(await site.run(`${OPERATOR}\n./hutch status --json`));
    const nodes: readonly { id: string; state: string }[] = status.nodes;
    const states = nodes.map(({ id, state }) => `${id} ${state}`).toSorted();
    assert.deepEqual(
      states,
      names.map((name) => `${name} up`),
    );
    const layout = JSON.parse(await site.run(`${OPERATOR}\n./hutch layout --json`));
    assert.equal(layout.change, null);
  });
}

async function awaitNoFindings(site: Site): Promise<void> {
  await eventually(() => site.run(`${OPERATOR}\n./hutch doctor`));
}

async function backUp(site: Site, address: string): Promise<void> {
  await site.run(`ssh root@${address} systemctl is-active hutch-backup.timer`);
  const printed = await site.run(deployCommands("Backups").replaceAll(A, address));
  assert.match(printed, /[1-9][\d,]* keys/);
}

async function reboot(site: Site, address: string): Promise<void> {
  // The shutdown may end the login before `ssh` has its exit code. The next call checks the reboot.
  await site.attempt(`ssh root@${address} systemctl reboot`);
  await site.machine(address).completeReboot();
  await site.awaitLogin(address);
  await awaitNodes(site, ["a", "b", "c"]);
  await site.run(`ssh root@${address} systemctl is-active hutch-backup.timer`);
}

async function renew(site: Site): Promise<void> {
  const onAll = (command: string): Promise<string[]> =>
    Promise.all([A, B, C].map((address) => site.run(command.replace("ADDRESS", address))));
  const processes = "ssh root@ADDRESS systemctl show -P MainPID hutch";
  const servedSerials =
    'node -e \'const socket = tls.connect(7001, "ADDRESS", { ca: fs.readFileSync("deploy/operator/ca.pem") }, ' +
    "() => { console.log(socket.getPeerCertificate().serialNumber); socket.destroy(); })'";
  const [processesBefore, serialsBefore] = [await onAll(processes), await onAll(servedSerials)];
  await site.run(`${OPERATOR}\n./hutch buckets set media --value-bytes-max 10GiB`);
  await duringUpload(site, async () => {
    await site.run(deployCommands("Renew certificates"));
    await Bun.sleep(AFTER_RENEWAL_MS);
  });
  assert.deepEqual(await onAll(processes), processesBefore, "A renewal restarted a node");
  for (const serial of await onAll(servedSerials))
    assert(!serialsBefore.includes(serial), "A node still serves its old certificate");
}

async function changeSetting(site: Site): Promise<void> {
  const printed = await site.run(deployCommandsWith(">> deploy/settings.toml"));
  assert.equal(printed.match(/installed and restarted/g)?.length, 3);
  await site.run(`ssh root@${C} grep slow-request /etc/hutch/hutch.toml`);
}

/** Runs Prometheus with the page's configuration, until it has scraped each node. */
async function scrape(site: Site): Promise<void> {
  const folder = join(site.folder, "prometheus");
  mkdirSync(folder);
  const config = `global: { scrape_interval: 1s }\n${deployCommandsWith("scrape_configs")}\n`;
  writeFileSync(join(folder, "prometheus.yml"), config);
  copyFileSync(join(ROOT, "ops/prometheus/rules.yml"), join(folder, "rules.yml"));
  await site.run("cp deploy/operator/metrics.token deploy/operator/ca.pem prometheus");
  const promtool = required("promtool");
  const server = [required("prometheus"), "--web.listen-address=127.0.0.1:9090"];
  const files = ["--config.file=prometheus/prometheus.yml", "--storage.tsdb.path=prometheus/data"];
  await site.run(`${promtool} check config prometheus/prometheus.yml`);
  await using _ = Bun.spawn(site.commandOf([...server, ...files]), { stderr: "ignore" });
  await eventually(async () => {
    const query = `${promtool} query instant http://127.0.0.1:9090 'sum(up{job="hutch"})'`;
    assert.match(await site.run(query), /=> 3 @/);
  });
}

/** The service may not write there, so the first restart fails, and must be the only one. */
async function breakNode(site: Site): Promise<void> {
  const apply = "./hutch init deploy\ndeploy/apply.sh";
  const edit = `cp deploy/settings.toml good.toml; echo 'audit-log = "/usr/audit"' >>deploy/settings.toml`;
  const { isOk, stderr } = await site.attempt(`${edit}\n${apply}`);
  assert(!isOk, "apply.sh reported success for a node that does not run");
  assert.match(stderr, /\/usr\/audit[^]*failed on: a\n.*not changed: b c\n/);
  const printed = await site.run(`cp good.toml deploy/settings.toml\n${apply}`);
  assert.doesNotMatch(printed, /restarted/);
  await awaitNodes(site, ["a", "b", "c"]);
}

async function revokeWithout(site: Site, lost: string, others: readonly string[]): Promise<void> {
  const getAt = (address: string): string =>
    `${OPERATOR}\n./hutch get demo/hello --url https://${address}:7001 --token-file reports.token`;
  await eventually(() => site.run(getAt(others[0]!)));
  const { isOk, stderr } = await site.attempt(
    deployCommandsWith("token revoke").replace("revoke app", "revoke reports"),
  );
  assert(!isOk, "apply.sh reported success without one machine");
  assert.match(stderr, new RegExp(`not changed: ${lost}\n`));
  for (const address of others)
    assert.match((await site.attempt(getAt(address))).stderr, /not expired/);
}

/** systemd starts the node on its empty disk, where it is refused. That machine has made the backups. */
async function loseDisk(site: Site): Promise<void> {
  const onB = (command: string): Promise<string> => site.run(`ssh root@${B} '${command}'`);
  await onB("systemctl kill --signal=KILL hutch; rm -rf /var/lib/hutch/node");
  const advice = /hutch init DIR --replace b --add NEW-NAME=ADDRESS/;
  await eventually(async () => assert.match(await onB("journalctl --unit=hutch"), advice));
  await eventually(async () =>
    assert.match(
      (await site.attempt(`${OPERATOR}\n./hutch doctor`)).stdout.replace(/\s+/g, " "),
      advice,
    ),
  );
  await site.run(deployCommandsWith("--replace b"));
  await awaitNodes(site, ["c", "e", "f"]);
  await onB("! systemctl is-active hutch-backup.timer && test ! -e /etc/hutch/backup.env");
}

/** The third machine makes the backups by now. */
async function dropBucket(site: Site): Promise<void> {
  await site.run(`${APP}\n./hutch put names/ann 1`);
  await backUp(site, C);
  const drop = `${OPERATOR}\n./hutch buckets delete names --with-keys --yes`;
  const restore = async (): Promise<void> => {
    assert(!(await site.attempt(`${APP}\n./hutch get names/ann`)).isOk, "The key was not deleted");
    const commands = deployCommands("Try a restore")
      .replace(/^.*hutch delete.*$/m, "rm -rf backups")
      .replace(A, C)
      .replace("--bucket demo", "--bucket names")
      .replace("demo/hello", "names/ann");
    assert.match(await site.run(commands), /\n1$/);
    const shown = await site.run(`${OPERATOR}\n./hutch buckets show names --json`);
    assert.match(shown, /"strong": ?true/);
  };
  const writer = `for n in $(seq ${LATE_WRITES_MAX}); do [ ! -e enough ] || break; ./hutch put names/late-$n 1; sleep 0.2; done`;
  const mistake = async (): Promise<void> => {
    await site.run(`${drop}\n${APP}\n./hutch put names/bob 1`);
    await restore();
    await site.run("touch enough");
  };
  await Promise.all([site.run(`${APP}\n${writer}`), mistake()]);
  // Only a repetition deletes the bucket itself, and no write of the application brings it back.
  await site.run(`${drop}\n${drop}`);
  const late = await site.attempt(`${APP}\n./hutch put names/bob 1`);
  assert(!late.isOk, "The application has created a bucket");
  assert.match(late.stderr, /restore/);
  await restore();
}
