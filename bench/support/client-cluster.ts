/** Three nodes for an application, over HTTP or over HTTPS with a private authority, as `hutch init` makes one. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { makeAuthority, makeCertificate } from "../../src/cli/cluster/certificates.ts";
import { HutchClient } from "../../src/client/index.ts";
import { temporaryDirectory } from "./cleanup.ts";
import { startNodes } from "./clusters.ts";
import type { ClusterProcess } from "../../test/harness/node-process.ts";
import { eventually } from "../../test/harness/until.ts";

const HOST = "127.0.0.1";

export interface ClientCluster {
  readonly urls: readonly string[];
  /** The path of the authority's certificate; "" over HTTP. */
  readonly ca: string;
  readonly processes: ClusterProcess;
}

export async function startClientCluster(protocol: "http" | "https"): Promise<ClientCluster> {
  const directory = temporaryDirectory(protocol);
  const [ca = "", cert, key] = protocol === "https" ? await writeCertificates(directory) : [];
  const tls = protocol === "https";
  const args = tls ? [`--tls-cert=${cert}`, `--tls-key=${key}`] : [];
  const processes = await startNodes(3, directory, { args, tls });
  const { urls } = processes;
  for (const url of urls) {
    const probes = new HutchClient({ urls: [url], ca, consistency: "ALL" }).bucket("bench-probe");
    await eventually(() => probes.put("key", 1));
  }
  return { urls, ca, processes };
}

/** Returns the paths of the authority, the certificate and its key. */
function writeCertificates(directory: string): Promise<string[]> {
  const authority = makeAuthority("hutch bench", Date.now());
  const { certificatePem: cert, keyPem: key } = makeCertificate(authority, [HOST], Date.now());
  return Promise.all(
    Object.entries({ ca: authority.certificatePem, cert, key }).map(async ([name, pem]) => {
      const path = join(directory, `${name}.pem`);
      await writeFile(path, pem, { mode: 0o600 });
      return path;
    }),
  );
}
