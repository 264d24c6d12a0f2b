/** The built client behaves as the runtime's `fetch` does: on a port, on a socket, with an authority, and behind proxies. */
// Needs real time.
import { afterAll, beforeAll, describe, test } from "bun:test";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../harness/until.ts";
import { describeUnless, lacking } from "../../harness/skips.ts";
import { testTls } from "../../support/test-certificates.ts";
import { sharedNode, testScenes, testScenesInTurn } from "./client-runner.ts";
import { NodeProcess } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { required } from "../../harness/prerequisites.ts";

const node = sharedNode();
const tls = testTls("127.0.0.1");

function written(name: string, text: string): string {
  const path = join(node.directory, name);
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

testScenes("surroundings.mjs", () => node);
testScenes("undici.mjs", () => node, { runtimes: ["node"] });
testScenes("localhost.mjs", () => node, { runtimes: ["bun"] });

describe("on a port", () => testScenesInTurn("http.mjs", () => node));
describe("on a socket", () =>
  testScenesInTurn("http.mjs", () => ({ url: node.socketUrl, socketsIn: node.directory })));
describe("with ca", () => {
  let secure: NodeProcess;
  beforeAll(async () => {
    const args = [
      "--tls-cert",
      written("cert.pem", tls.cert),
      "--tls-key",
      written("key.pem", tls.key),
    ];
    secure = await NodeProcess.start(join(node.directory, "secure"), { tls: true, args });
  });
  afterAll(() => secure?.end("SIGKILL"));
  testScenesInTurn("http.mjs", () => ({ url: secure.url, ...tls }));
});

/** The arguments of proxies that close a connection after one idle second. */
const PROXIES = {
  nginx(plain: string, secure: string, pem: string): string[] {
    const { directory, url } = node;
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(
      (each) => `${each}_temp_path ${directory}/${each};`,
    );
    const config = `daemon off; master_process off; pid ${directory}/pid; events { worker_connections 4096; }
      http { access_log off; keepalive_timeout 1s; ${paths.join(" ")}
        server { listen ${plain}; listen ${secure} ssl; ssl_certificate ${pem}; ssl_certificate_key ${pem};
          location / { proxy_pass ${url}; proxy_http_version 1.1; } } }`;
    return ["-e", "stderr", "-p", directory, "-c", written("nginx.conf", config)];
  },
  haproxy(plain: string, secure: string, pem: string): string[] {
    const config = `global
      maxconn 1000
    listen hutch
      mode http
      timeout connect 30s
      timeout client 30s
      timeout server 30s
      timeout http-keep-alive 1s
      bind ${plain}
      bind ${secure} ssl crt ${pem}
      server node ${new URL(node.url).host}\n`;
    return ["-db", "-f", written("haproxy.cfg", config)];
  },
};

for (const [name, argumentsOf] of Object.entries(PROXIES))
  describeUnless(lacking(name))(`behind ${name} with a keep-alive of 1 s`, () => {
    const [plain, secure] = [`127.0.0.1:${freePort()}`, `127.0.0.1:${freePort()}`];
    let proxy: Bun.Subprocess;
    beforeAll(async () => {
      proxy = Bun.spawn([
        required(name),
        ...argumentsOf(plain, secure, written("proxy.pem", tls.cert + tls.key)),
      ]);
      await until(
        `${name} is ready`,
        () => fetch(`http://${plain}/readyz`).then(({ status }) => status, String),
        (status) => status === 200,
      );
    });
    afterAll(async () => {
      proxy?.kill();
      await proxy?.exited;
    });
    const given = () => ({ urls: [`http://${plain}`, `https://${secure}`], ca: tls.ca });
    testScenes("keep-alive.mjs", given, { declare: test.concurrent });
  });
