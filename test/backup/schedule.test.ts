/** The commands of the systemd service and of the Kubernetes CronJob, run against a real node. */
// Needs real time.
import { expect, test } from "bun:test";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { YAML } from "bun";
import { hutch, withDirectory, withNode } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";

const read = (path: string): string => readFileSync(join(ROOT, "ops", path), "utf8");

const service = read("systemd/hutch-backup.service");
// `test/ops/kubernetes.test.ts` checks the shape of the manifest.
const cronJob = YAML.parse(read("kubernetes/backup/backup.yaml")) as any;

const COMMANDS: [name: string, args: string[]][] = [
  ["the systemd service", /^ExecStart=\S+ (.+)$/m.exec(service)![1]!.split(" ")],
  ["the CronJob", cronJob.spec.jobTemplate.spec.template.spec.containers[0].args],
];

test.each(COMMANDS)("the command of %s saves a backup and records its time", (_, args) =>
  withNode((node) =>
    withDirectory(async (directory) => {
      await fetch(node.key("demo", "key"), { method: "PUT", body: "value" });
      const expanded = args.map((arg) => arg.replace(/\$[({]BACKUP_PLACE[)}]/, directory));
      const { exitCode, stderr } = await hutch(expanded, { environment: { HUTCH_URL: node.url } });
      expect([exitCode, stderr]).toEqual([0, expect.not.stringContaining("warning")]);
      expect(readdirSync(directory)).not.toEqual([]);
      const metrics = await (await fetch(`${node.url}/metrics`)).text();
      expect(metrics).toMatch(
        /^hutch_backup_last_success_timestamp_seconds\{kind="export"\} [1-9]/m,
      );
    }),
  ),
);
