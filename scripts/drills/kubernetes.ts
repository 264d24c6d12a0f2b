/**
 * `bun run drill:kubernetes`: runs the manual's `kubectl` commands against a real control plane on
 * loopback, and the pods' API calls with their own service accounts. No kubelet runs, so no
 * container starts. `kubectl` knows only this control plane, whatever the user's configuration says.
 */
import assert from "node:assert/strict";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { PodSpec } from "kubernetes-types/core/v1.d.ts";
import { StatefulSet } from "../../src/cli/scale/kubernetes-api.ts";
import { ControlPlane } from "./kubernetes/control-plane.ts";
import { condaPrograms, needs, ROOT, run } from "./programs.ts";
import { eventually } from "../../test/harness/until.ts";

const PAGE = readFileSync(join(ROOT, "ops/kubernetes/README.md"), "utf8");
/** Of the nodes, the backup and the autoscaler. */
const POD_COUNT = 5;

needs("openssl");
const programs = condaPrograms("kubernetes");
const directory = mkdtempSync(join(tmpdir(), "hutch-kubernetes-"));
const at = (path: string): string => join(directory, path);
const plane = new ControlPlane(programs, directory);
const env = {
  ...process.env,
  PATH: `${programs}:${at("bin")}:${process.env["PATH"]}`,
  KUBECONFIG: plane.kubeconfig,
  KUBECACHEDIR: at("cache"),
};
const shell = (line: string): Promise<string> => run(["sh", "-ec", line], { cwd: directory, env });
const kubectl = (words: string): Promise<string> => shell(`kubectl --namespace hutch ${words}`);

try {
  await using running = plane;
  await running.start();
  await install();
  await checkInitContainer();
  await enableTls();
  await checkAutoscaler();
  console.log("the Kubernetes drill passed");
} finally {
  rmSync(directory, { recursive: true, force: true });
}

/** The commands of a section's `sh` blocks, up to the next heading. */
function commandsOf(heading: string): string[] {
  const sections = PAGE.split(/^##+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
  const blocks = [...section.matchAll(/^```sh.*\n([^`]+)\n```/gm)].map(([, block]) => block!);
  const commands = blocks
    .filter((block) => block.includes("kubectl "))
    .flatMap((block) => block.split("\n"));
  assert(commands.length > 0, `the page has commands under "${heading}"`);
  return commands;
}

async function follow(commands: readonly string[]): Promise<void> {
  for (const command of commands) {
    console.log(`$ ${command}`);
    // These two find their objects, and then need a running pod.
    if (command.includes("rollout status"))
      await assert.rejects(shell(`${command} --timeout=5s`), /Waiting for/);
    else if (command.includes("port-forward"))
      await eventually(() =>
        assert.rejects(shell(`${command} --pod-running-timeout=5s`), /pod is not running/),
      );
    else await shell(command);
  }
}

async function install(): Promise<void> {
  cpSync(join(ROOT, "ops"), at("ops"), { recursive: true });
  cpSync(at("ops/systemd/hutch-backup.env"), at("backup.env"));
  mkdirSync(at("bin"));
  symlinkSync(join(ROOT, "hutch"), at("bin/hutch"));
  await follow(commandsOf("Install"));
  await follow(commandsOf("Backups"));
  await follow(commandsOf("Autoscaling"));
  await eventually(async () => assert.equal((await pods()).length, POD_COUNT));
  await checkReferences("http://hutch:7001");
  console.log(`${POD_COUNT} pods are admitted as restricted`);
}

async function pods(): Promise<PodSpec[]> {
  const { items }: { items: { spec: PodSpec }[] } = JSON.parse(await kubectl("get pods -o json"));
  return items.map(({ spec }) => spec);
}

/** A kubelet would refuse a pod whose variables name a missing key. */
async function checkReferences(url: string): Promise<void> {
  const variables = (await pods()).flatMap(({ containers }) => containers[0]!.env ?? []);
  const urls: string[] = [];
  for (const { name, valueFrom } of variables) {
    const reference = valueFrom?.secretKeyRef ?? valueFrom?.configMapKeyRef;
    if (reference === undefined) continue;
    const kind = valueFrom?.secretKeyRef === undefined ? "configmap" : "secret";
    const { data } = JSON.parse(await kubectl(`get ${kind} ${reference.name} -o json`));
    assert(reference.key in data, `the ${kind} ${reference.name} has ${reference.key}`);
    if (name === "HUTCH_URL") urls.push(data[reference.key]);
  }
  assert.deepEqual(new Set(urls), new Set([url]));
}

/** Returns a folder like the one in which a pod finds its service account. */
async function accountOf(name: string): Promise<string> {
  const folder = at(`account-${name}`);
  cpSync(plane.caFile, join(folder, "ca.crt"));
  writeFileSync(join(folder, "token"), await kubectl(`create token ${name}`));
  writeFileSync(join(folder, "namespace"), "hutch");
  return folder;
}

async function checkInitContainer(): Promise<void> {
  const metadata = { name: "worker", labels: { "topology.kubernetes.io/zone": "zone-b" } };
  writeFileSync(at("node.json"), JSON.stringify({ apiVersion: "v1", kind: "Node", metadata }));
  await kubectl("create -f node.json");
  mkdirSync(at("secrets"));
  const place = {
    NODE_NAME: "worker",
    POD_NAME: "hutch-0",
    SECRETS: at("secrets"),
    TARGET: at("run"),
  };
  const variables = {
    ...place,
    API: plane.url,
    ACCOUNT: await accountOf("hutch"),
    BUN_BE_BUN: "1",
  };
  const settings = await run([process.execPath, at("ops/kubernetes/place.mjs")], {
    env: variables,
  });
  assert.match(settings, /rack = "zone-b"/);
  console.log("the init container finds its zone");
}

async function enableTls(): Promise<void> {
  await follow(commandsOf("TLS"));
  await shell("sed -i 's/^#components/components/' ops/kubernetes/kustomization.yaml");
  // The commands in the page's text: applying again, the restarts, and deleting a pod.
  await follow(
    PAGE.split("## Backups")[0]!.match(
      /(?<=`)kubectl (?:apply|rollout) [^`]+|^kubectl delete .*/gm,
    )!,
  );
  await eventually(async () => {
    const { containers, volumes }: PodSpec = JSON.parse(
      await kubectl("get pod hutch-1 -o json"),
    ).spec;
    const { args, startupProbe, livenessProbe, readinessProbe } = containers[0]!;
    assert(args?.includes("--tls-cert=/run/hutch/tls.crt"), "the new pod has the certificate");
    assert.match(JSON.stringify(volumes), /"hutch-tls"/);
    for (const probe of [startupProbe, livenessProbe, readinessProbe])
      assert.equal(probe?.httpGet?.scheme, "HTTPS");
  });
  await checkReferences("https://hutch:7001");
  console.log("the nodes, the backup and the autoscaler are switched to TLS");
}

async function checkAutoscaler(): Promise<void> {
  const place = { api: plane.url, name: "hutch", namespace: "" };
  const set = new StatefulSet({ ...place, account: await accountOf("hutch-scale") });
  assert.deepEqual(await set.pods(), { count: 3, volumes: ["data"] });
  await set.resize(4);
  await eventually(() => kubectl("get pod/hutch-3 pvc/data-hutch-3"));
  await set.deleteVolume("data-hutch-3");
  await set.resize(3);
  assert.notEqual(
    await kubectl("get pvc data-hutch-3 -o jsonpath={.metadata.deletionTimestamp}"),
    "",
  );
  assert.equal((await set.pods()).count, 3);
  const node = new StatefulSet({ ...place, account: await accountOf("hutch") });
  await assert.rejects(node.resize(1), /403/);
  console.log("the autoscaler's account can resize the StatefulSet, and a node's cannot");
}
