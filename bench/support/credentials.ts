/** The certificates and tokens of `hutch init`. etcd gets the same certificates. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { hutch } from "../../test/harness/node-process.ts";

export const TLS_FILES = ["cert.pem", "key.pem", "ca.pem"] as const;

const authorityIn = (directory: string): string => join(directory, "operator", "ca.pem");

/** Writes the directories `n1`, `n2` and so on. Returns the path of the authority's certificate. */
export async function initMachines(
  directory: string,
  addresses: readonly string[],
): Promise<string> {
  const machines = addresses.map((address, index) => `n${index + 1}=${address}`);
  const { exitCode, stderr } = await hutch(["init", directory, "--machines", machines.join()]);
  if (exitCode !== 0) throw new Error(`Cannot run hutch init: ${stderr}`);
  return authorityIn(directory);
}

export function trustIn(directory: string): { ca: string } {
  return { ca: readFileSync(authorityIn(directory), "utf8") };
}

export function tokenIn(directory: string, role: string): string {
  return readFileSync(join(directory, "operator", `${role}.token`), "utf8").trim();
}

/** TLS for clients, and mutual TLS between the members. */
export function etcdTlsFlags(machineDirectory: string): string[] {
  const [cert, key, ca] = TLS_FILES.map((file) => join(machineDirectory, file));
  return [
    ...[`--cert-file=${cert}`, `--key-file=${key}`],
    ...[`--peer-cert-file=${cert}`, `--peer-key-file=${key}`],
    ...[`--peer-trusted-ca-file=${ca}`, "--peer-client-cert-auth"],
  ];
}
