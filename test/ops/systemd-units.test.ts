/** The systemd units. `bun run drill:deploy` runs them under a real systemd. */
// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { lacking, testUnless } from "../harness/skips.ts";

const read = (name: string): string => readFileSync(join(ROOT, "ops", "systemd", name), "utf8");
const SERVICES = ["hutch-backup.service", "hutch-points.service", "hutch-sidecar@.service"];
const UNITS = [...SERVICES, "hutch-backup.timer"];

const values = (unit: string, key: string): string[] =>
  [...read(unit).matchAll(new RegExp(`^${key}=(.*)$`, "gm"))].flatMap(([, text]) =>
    text!.split(" "),
  );

test("the node may list its interfaces, and starts again after an early SIGHUP", () => {
  expect(values("hutch.service", "RestrictAddressFamilies")).toContain("AF_NETLINK");
  expect(values("hutch.service", "RestartForceExitStatus")).toContain("SIGHUP");
});

test("a failed backup is retried a bounded number of times", () => {
  expect(values("hutch-backup.service", "Restart")).toEqual(["on-failure"]);
  expect(values("hutch-backup.service", "StartLimitBurst")).toEqual(["12"]);
});

test("the template sets every variable that the service expands", () => {
  const expanded = [...read("hutch-backup.service").matchAll(/\$\{(\w+)\}/g)];
  const set = [...read("hutch-backup.env").matchAll(/^(\w+)=./gm)].map(([, name]) => name);
  expect(expanded).not.toEqual([]);
  for (const [, name] of expanded) expect(set).toContain(name);
});

testUnless(lacking("systemd-analyze"))(
  "systemd accepts the units of the backup and the sidecar, and rates the services as little exposed",
  () =>
    withDirectory(async (directory) => {
      const pathOf = (name: string): string => join(directory, name.replace("@", "@a"));
      const files = UNITS.map(pathOf);
      // The program need not be installed on this machine.
      for (const name of UNITS)
        writeFileSync(pathOf(name), read(name).replaceAll("/usr/local/bin/hutch", "/bin/sh"));
      const verify = Bun.spawnSync(["systemd-analyze", "verify", "--man=no", ...files]);
      expect([verify.exitCode, verify.stderr.toString()]).toEqual([0, ""]);
      const security = ["security", "--offline=true", "--threshold=20", ...SERVICES.map(pathOf)];
      expect(Bun.spawnSync(["systemd-analyze", ...security]).exitCode).toBe(0);
    }),
);
