/** Checks Kubernetes manifests against the types of the API. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ROOT } from "../harness/pages.ts";

export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  // What is looked into is checked by the types of the API first.
  readonly spec?: any;
  readonly [field: string]: unknown;
}

/** Where `kubernetes-types` has the type of a kind. */
const MODULES: Readonly<Record<string, string>> = {
  v1: "core/v1",
  "apps/v1": "apps/v1",
  "batch/v1": "batch/v1",
  "policy/v1": "policy/v1",
  "rbac.authorization.k8s.io/v1": "rbac/v1",
};

/** Compiles each manifest as a literal of its type, so that a field that does not exist is an error, too. */
export function typeErrors(list: readonly Manifest[]): string {
  const directory = mkdtempSync(join(tmpdir(), "hutch-manifests-"));
  try {
    symlinkSync(join(ROOT, "node_modules"), join(directory, "node_modules"));
    const lines = list.map(
      (manifest, index) =>
        `export const m${index}: import("kubernetes-types/${MODULES[manifest.apiVersion]}").${manifest.kind} = ${JSON.stringify(manifest)};`,
    );
    writeFileSync(join(directory, "manifests.ts"), lines.join("\n"));
    const compilerOptions = { strict: true, noEmit: true, module: "preserve", types: [] };
    writeFileSync(
      join(directory, "tsconfig.json"),
      JSON.stringify({ compilerOptions, files: ["manifests.ts"] }),
    );
    const check = [process.execPath, "check", "-p", join(directory, "tsconfig.json")];
    const { stdout, stderr, exitCode } = Bun.spawnSync(check, {
      env: { ...process.env, BUN_BE_BUN: "1" },
      cwd: directory,
    });
    return exitCode === 0 ? "" : stdout.toString() + stderr.toString();
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}
