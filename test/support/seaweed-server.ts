/** A second real S3 server on loopback: SeaweedFS, with the bucket `backups`. It checks signatures and checksums. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AwsClient } from "aws4fetch";
import { freePort } from "../harness/free-port.ts";
import { until } from "../harness/until.ts";
import type { WhyNot } from "../harness/skips.ts";
import { lacking, required } from "../harness/prerequisites.ts";

export const WHY_NO_SEAWEED: WhyNot = lacking("seaweedfs");
const ADMIN = { accessKey: "test-access", secretKey: "test-secret" };
const START_MS_MAX = 60_000;

export async function startSeaweed() {
  const root = mkdtempSync(join(tmpdir(), "hutch-weed-"));
  const identity = {
    name: "admin",
    credentials: [ADMIN],
    actions: ["Admin", "Read", "Write", "List"],
  };
  writeFileSync(join(root, "s3.json"), JSON.stringify({ identities: [identity] }));
  const port = freePort();
  const ports = ["master", "volume", "filer", "s3"].flatMap((part) => [
    `-${part}.port=${part === "s3" ? port : freePort()}`,
    `-${part}.port.grpc=${freePort()}`,
  ]);
  const words = [
    ...["server", `-dir=${root}`, "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-filer", "-s3", ...ports],
    ...["-s3.config=s3.json", "-s3.port.iceberg=0", "-master.telemetry=false"],
    ...["-master.volumeSizeLimitMB=64", "-volume.max=32"],
  ];
  const child = Bun.spawn([required("seaweedfs"), ...words], {
    cwd: root,
    stdio: ["ignore", "ignore", "ignore"],
  });
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await child.exited;
    rmSync(root, { recursive: true, force: true });
  };
  const endpoint = `http://127.0.0.1:${port}`;
  const { accessKey: accessKeyId, secretKey: secretAccessKey } = ADMIN;
  const client = new AwsClient({ accessKeyId, secretAccessKey, service: "s3", retries: 0 });
  const put = (path: string) => () =>
    client
      .fetch(`${endpoint}/${path}`, { method: "PUT", body: "" })
      .then(({ status }) => status, String);
  try {
    await until("the bucket is made", put("backups"), (status) => status === 200, START_MS_MAX);
  } catch (thrown) {
    await stop();
    throw thrown;
  }
  const environment = {
    AWS_ENDPOINT_URL: endpoint,
    AWS_ENDPOINT_URL_S3: endpoint,
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
    AWS_SESSION_TOKEN: "",
  };
  return { environment, stop };
}
