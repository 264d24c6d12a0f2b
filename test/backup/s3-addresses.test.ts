/**
 * The host names under which the commands reach a bucket, on the wire:
 *
 *   command -> `Tunnel` (HTTPS_PROXY) -> `S3Proxy` (TLS, the service's rules) -> rclone (checks the signatures)
 *
 * All of them listen on loopback. The commands have dummy credentials and trust the authority of the tests. They
 * get a host name only after a request for a loopback address has shown that they use the tunnel.
 */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { makeCertificate } from "../../src/cli/cluster/certificates.ts";
import { S3Proxy, refusal } from "../support/s3-proxy.ts";
import { S3Server, WHY_NO_S3 } from "../harness/s3-server.ts";
import { describeUnless } from "../harness/skips.ts";
import { testAuthority } from "../support/test-certificates.ts";
import { Tunnel } from "../support/tunnel.ts";
import { Site, type Store, backupsIn, expectFailure, verify } from "./fixture.ts";

const PLACE = "s3://backups/nightly";
const CHINA = "s3.cn-north-1.amazonaws.com.cn";
const NO_ENDPOINT = {
  ...{ AWS_ENDPOINT_URL_S3: "", AWS_ENDPOINT_URL: "", AWS_ENDPOINT: "", S3_ENDPOINT: "" },
  ...{ AWS_S3_ADDRESSING_STYLE: "", S3_SESSION_TOKEN: "" },
};

const site = new Site();
afterAll(() => site[Symbol.asyncDispose]());

/** Starts a service that takes only requests for `host` that are signed for `region`. */
async function serviceAt(host: string, region: string) {
  const server = await S3Server.start(site.path(), { isVirtual: host.startsWith("backups.") });
  site.defer(() => server.stop());
  const names = [host, host.replace(/^backups\./, ""), "127.0.0.1"];
  const { certificatePem, keyPem } = makeCertificate(testAuthority(), names, Date.now());
  const proxy = new S3Proxy(server.environment, { cert: certificatePem, key: keyPem });
  site.defer(() => proxy[Symbol.asyncDispose]());
  proxy.fault = ({ headers }) => {
    if (headers.get("Host") !== host) return refusal(403, "SecondLevelDomainForbidden");
    if (!headers.get("Authorization")?.includes(`/${region}/s3/aws4_request`))
      return refusal(400, "AuthorizationHeaderMalformed");
  };
  const direct = new URL(proxy.environment["AWS_ENDPOINT_URL"]!);
  const tunnel = await Tunnel.to(Number(direct.port));
  site.defer(() => tunnel[Symbol.dispose]());
  writeFileSync(site.path("ca.pem"), testAuthority().certificatePem);
  const environment = {
    ...{ ...server.environment, ...NO_ENDPOINT, ...tunnel.environment },
    ...{ AWS_CA_BUNDLE: site.path("ca.pem"), AWS_REGION: region },
  };
  await verify(PLACE, { ...environment, AWS_ENDPOINT_URL: direct.origin });
  expect([...tunnel.asked], "the command has to use HTTPS_PROXY").toEqual([direct.host]);
  tunnel.asked.clear();
  return { server, tunnel, environment };
}

describeUnless(WHY_NO_S3)("a backup is saved and restored", () => {
  let source: Store;
  beforeAll(async () => {
    source = await site.node();
    await source.fill("users", 50);
  });

  async function expectRoundTrip(server: S3Server, environment: Record<string, string>) {
    await source.with(environment).save(PLACE, "--keep", "1");
    expect(backupsIn(`${server.objects}/nightly`)).toHaveLength(1);
    const target = await site.node();
    expect((await target.with(environment).restore(PLACE)).counts.restored).toBe(50);
    expect(await target.listed("users")).toEqual(await source.listed("users"));
    const forged = await verify(PLACE, { ...environment, AWS_SECRET_ACCESS_KEY: "another" });
    expectFailure(forged, "SignatureDoesNotMatch");
  }

  test("at a service that refuses path-style addresses", async () => {
    const { server, tunnel, environment } = await serviceAt("backups.s3.hutch.test", "auto");
    const byPath = { ...environment, AWS_ENDPOINT_URL: "https://s3.hutch.test" };
    const refused = await source.with(byPath).run("snapshot", "save", PLACE);
    expectFailure(refused, "AWS_S3_ADDRESSING_STYLE=virtual");
    await expectRoundTrip(server, { ...byPath, AWS_S3_ADDRESSING_STYLE: "virtual" });
    expect([...tunnel.asked]).toEqual(["s3.hutch.test:443", "backups.s3.hutch.test:443"]);
  });

  test("in the region cn-north-1, with no endpoint set", async () => {
    const { server, tunnel, environment } = await serviceAt(CHINA, "cn-north-1");
    await expectRoundTrip(server, environment);
    expect([...tunnel.asked]).toEqual([`${CHINA}:443`]);
  });
});
