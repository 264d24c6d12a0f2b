/** A certificate and tokens for real nodes on 127.0.0.1, for their sidecar and for its callers. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { hutch } from "../harness/node-process.ts";
import { testTls } from "./test-certificates.ts";

export interface Credentials {
  /** For every node. */
  readonly args: readonly string[];
  readonly caPath: string;
  readonly callerToken: string;
  readonly sidecarToken: string;
}

export async function makeCredentials(directory: string): Promise<Credentials> {
  const pathOf = (name: string): string => join(directory, name);
  for (const [name, pem] of Object.entries(testTls("127.0.0.1")))
    writeFileSync(pathOf(name), pem, { mode: 0o600 });
  const tokenOf = async (role: string): Promise<string> => {
    const files = ["--file", pathOf("tokens"), "--out", pathOf(role)];
    const made = await hutch(["token", "create", "--id", role, "--role", role, ...files]);
    if (made.exitCode !== 0) throw new Error(made.stderr);
    return readFileSync(pathOf(role), "utf8").trim();
  };
  return {
    args: [
      ...["--tls-cert", pathOf("cert"), "--tls-key", pathOf("key")],
      ...["--auth-tokens", pathOf("tokens")],
    ],
    caPath: pathOf("ca"),
    callerToken: await tokenOf("admin"),
    sidecarToken: await tokenOf("read"),
  };
}
