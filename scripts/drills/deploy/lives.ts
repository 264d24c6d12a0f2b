/** What happens to the two clusters of the drill. The commands come from docs/deploy.md. */
import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { VERSION } from "../../../src/base/version.ts";
import { deployCommands } from "../../../test/harness/drills/deploy-page.ts";
import { Application, duringUpload } from "./application.ts";
import type { Site } from "./site.ts";
import { eventually } from "../../../test/harness/until.ts";

const [A, B, C, D, E] = ["10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"] as const;
const OPERATOR = ". deploy/operator/operator.env";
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
  });
  const application = new Application(site);
  await step("start the application", () => application.awaitFirstWrite());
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
  await step("lose and replace the first machine", async () => {
    await site.machine(A).lose();
    await boot(site, E);
    await site.run(deployCommands("Replace a lost machine"));
    await awaitNodes(site, ["b", "c", "d", "e"]);
  });
  await step("back up on the second machine", () => backUp(site, B));
  await step("remove the fourth machine", async () => {
    await site.run(`${OPERATOR}\n${deployCommands("Remove a machine")}`);
    await awaitNodes(site, ["b", "c", "e"]);
  });
  await step("read every acknowledged write", () => application.stop());
  await step("check the cluster", () => awaitNoFindings(site));
}

export async function upgrade(site: Site, executables: Executables, step: Step): Promise<void> {
  copyFileSync(executables.released, join(site.folder, "hutch"));
  await step("boot three machines", () => boot(site, A, B, C));
  await step("install the release", async () => {
    await site.run(deployCommands("Install"));
    await awaitNodes(site, ["a", "b", "c"]);
  });
  const application = new Application(site);
  await step("start the application", () => application.awaitFirstWrite());
  await step("back up by the timer's unit", () => backUp(site, A));
  await step("upgrade one machine after the other", async () => {
    copyFileSync(executables.current, join(site.folder, "hutch"));
    await site.run(onEachMachine(deployCommands("Upgrade")));
    for (const address of [A, B, C]) {
      const running = `/proc/$(systemctl show -P MainPID hutch)/exe --version`;
      assert((await site.run(`ssh root@${address} '${running}'`)).includes(VERSION));
    }
  });
  await step("read every acknowledged write", () => application.stop());
  await step("check the cluster", () => awaitNoFindings(site));
}

async function boot(site: Site, ...addresses: readonly string[]): Promise<void> {
  await Promise.all(addresses.map((address) => site.addMachine(address)));
}

/** The page gives the last two commands for `a`, and says to repeat them for each machine. */
function onEachMachine(commands: string): string {
  const forA = commands.split("\n").slice(-2).join("\n");
  const on = (name: string, address: string): string =>
    forA.replaceAll(A, address).replaceAll(/\ba(?=[ /])/g, name);
  return [commands, on("b", B), on("c", C)].join("\n");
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
    await site.run(onEachMachine(deployCommands("Renew certificates")));
    await Bun.sleep(AFTER_RENEWAL_MS);
  });
  assert.deepEqual(await onAll(processes), processesBefore, "A renewal restarted a node");
  for (const serial of await onAll(servedSerials))
    assert(!serialsBefore.includes(serial), "A node still serves its old certificate");
}

/** Port 22 is in use, and needs a capability that the service lacks. */
async function breakNode(site: Site): Promise<void> {
  const install = `scp -r deploy/c root@${C}:\nssh root@${C} sh c/install.sh`;
  const edit = "cp deploy/c/hutch.toml good.toml; echo 'redis-port = 22' >>deploy/c/hutch.toml";
  const { isOk, stderr } = await site.attempt(`${edit}\n${install}`);
  assert(!isOk, "install.sh reported success for a node that does not run");
  assert.match(stderr, /Cannot listen on .*:22/);
  await site.run(`cp good.toml deploy/c/hutch.toml\n${install}`);
  await awaitNodes(site, ["a", "b", "c"]);
}
