/** What the pods of the manifests run, against real nodes. `bun run drill:kubernetes` has the real API server. */
// Needs real time.
import { expect, test } from "bun:test";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { YAML } from "bun";
import { hutch, NodeProcess, withCluster, withDirectory } from "../harness/node-process.ts";
import { pageText } from "../harness/pages.ts";
import { testTls } from "../support/test-certificates.ts";

const read = (path: string): any => YAML.parse(pageText(`ops/kubernetes/${path}`));
const PODS = [
  read("backup/backup.yaml").spec.jobTemplate.spec.template.spec,
  read("scale/scale.yaml").at(-1).spec.template.spec,
];

/** Mounts the pod's secret below `root`, and returns the variables that it takes from the kustomization. */
function prepare(pod, kustomization: string, root: string, secret): Record<string, string> {
  const [{ env, volumeMounts }] = pod.containers;
  const volume = pod.volumes.find((each) => each.secret?.secretName === "hutch-tls");
  expect(volume.secret.optional).toBe(true);
  const folder = root + volumeMounts.find(({ name }) => name === volume.name).mountPath;
  mkdirSync(folder, { recursive: true });
  for (const { key, path } of volume.secret.items) writeFileSync(join(folder, path), secret[key]);
  expect(readdirSync(folder)).toEqual(["ca.crt"]);
  const variables = {};
  for (const {
    name,
    valueFrom: { configMapKeyRef: from },
  } of env) {
    if (from === undefined) continue;
    const { literals } = read(kustomization).configMapGenerator.find(
      (map) => map.name === from.name,
    );
    const [, value] = literals.find((each) => each.startsWith(`${from.key}=`)).split("=");
    variables[name] = value.replace(/^\//, `${root}/`);
  }
  return variables;
}

test.each([
  ["without TLS", "kustomization.yaml", []],
  ["with TLS", "tls/kustomization.yaml", read("tls/patch.yaml")],
])("the backup and the autoscaler reach the nodes %s", (_, kustomization, patch) =>
  withDirectory(async (root) => {
    const { cert, key, ca } = testTls("127.0.0.1");
    const secret = { "tls.crt": cert, "tls.key": key, "ca.crt": ca };
    const args = patch
      .filter(({ path }) => path.endsWith("/args/-"))
      .map(({ value }) => value.replace("/run/hutch", root));
    for (const arg of args)
      writeFileSync(join(root, basename(arg)), secret[basename(arg)], { mode: 0o600 });
    const node = await NodeProcess.start(join(root, "data"), { args, tls: patch.length > 0 });
    try {
      for (const pod of PODS) {
        const environment = prepare(pod, kustomization, root, secret);
        environment.HUTCH_URL = environment.HUTCH_URL.replace(
          "//hutch:7001",
          `//${new URL(node.url).host}`,
        );
        expect(environment.HUTCH_URL).toBe(node.url);
        // The autoscaler asks once, and leaves Kubernetes alone.
        const words = pod.containers[0].args
          .filter((arg) => !/^--(?:watch|kubernetes)/.test(arg))
          .map((arg) => arg.replace("$(BACKUP_PLACE)", join(root, "backups")));
        expect(words.join(" ")).not.toContain("--url");
        const { exitCode, stderr } = await hutch(words, { environment });
        expect(`${exitCode} ${stderr}`).toStartWith("0 ");
      }
    } finally {
      await node.end("SIGKILL");
    }
  }),
);

test("the first pod loses its volume, and returns by the command that its error and the page name", () =>
  withCluster(3, async (cluster) => {
    await fetch(`${cluster.key(0, "demo", "k")}?w=3`, { method: "PUT", body: "kept" });
    await cluster.kill(0);
    rmSync(cluster.dataDir(0), { recursive: true });
    await expect(cluster.restart(0)).rejects.toThrow(/ended with 78.*hutch remove n1 --force/s);
    const [, command] = /^hutch (remove .*) --token-file/m.exec(
      pageText("ops/kubernetes/README.md"),
    )!;
    const words = command.replace("hutch-1", "n1").split(" ");
    const { exitCode, stderr } = await hutch([...words, "--url", cluster.url(1)]);
    expect(`${exitCode} ${stderr}`).toStartWith("0 ");
    await cluster.restart(0);
    expect(await (await fetch(cluster.key(0, "demo", "k"))).text()).toBe("kept");
  }));
