/** The files of ops/proxies as they stand there: only ports, certificates and the addresses of the nodes are others. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pageText, ROOT } from "../harness/pages.ts";

export const NAME = "hutch.example";
const CERTIFICATE = readFileSync(join(ROOT, "test/fixtures/tls/cert-1.pem"), "utf8");
const KEY = readFileSync(join(ROOT, "test/fixtures/tls/key-1.pem"), "utf8");
const NGINX_LIMITS = pageText("ops/proxies/nginx-main.conf");
const SITES = { nginx: "nginx-site.conf", haproxy: "haproxy.cfg", caddy: "Caddyfile" };
export const TRAEFIK_FILES = ["traefik.yml", "traefik-hutch.yml"].map((name) =>
  pageText(`ops/proxies/${name}`),
);

/** What a proxy needs besides its file of ops/proxies, and how it is started in the foreground. */
export const PROXIES = {
  nginx: (directory: string) => {
    // Where root starts it, its workers could not write into the directory of the test.
    const user = process.getuid?.() === 0 ? "user root;" : "";
    const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
      .map((each) => `${each}_temp_path ${directory}/${each};`)
      .join(" ");
    const whole = `${user} daemon off; pid ${directory}/pid;\n${NGINX_LIMITS} http { access_log off; gzip on; ${paths} include site; }`;
    writeFileSync(join(directory, "nginx.conf"), whole);
    return ["-e", "stderr", "-p", directory, "-c", join(directory, "nginx.conf")];
  },
  haproxy: (directory: string) => ["-db", "-f", join(directory, "site")],
  caddy: (directory: string) => {
    const own = "{\n\tadmin off\n\tauto_https disable_redirects\n}\n";
    writeFileSync(
      join(directory, "Caddyfile"),
      own + readFileSync(join(directory, "site"), "utf8"),
    );
    return ["run", "--adapter", "caddyfile", "--config", join(directory, "Caddyfile")];
  },
} as const;
export type ProxyName = keyof typeof PROXIES;

/** The file of ops/proxies for this machine. @param urls of its three nodes */
export function siteOf(
  name: ProxyName,
  directory: string,
  port: number,
  urls: readonly string[],
): string {
  const files = { cert: join(directory, "cert.pem"), key: join(directory, "key.pem") };
  writeFileSync(files.key, name === "haproxy" ? CERTIFICATE + KEY : KEY);
  writeFileSync(files.cert, CERTIFICATE);
  return pageText(`ops/proxies/${SITES[name]}`)
    .replaceAll(/127\.0\.0\.1:700(\d)/g, (_, index) => new URL(urls[index - 1]!).host)
    .replace(/(listen |bind :)443/, `$1${port}`)
    .replace(/^hutch\.example \{/m, `${NAME}:${port} {\n\ttls ${files.cert} ${files.key}`)
    .replace("/etc/ssl/hutch.example.pem", files.cert)
    .replace(/\/etc\/\S+hutch\.example\.\w+/, files.key);
}

/** Writes the two files of a Traefik in front of one node, and returns its arguments. */
export function traefikWords(
  directory: string,
  port: number,
  nodeUrl: string,
  [fixed, dynamic]: readonly string[] = TRAEFIK_FILES,
): string[] {
  const [main, routes] = ["traefik.yml", "hutch.yml"].map((name) => join(directory, name));
  const localised = (text: string): string =>
    text
      .replace(":443", `127.0.0.1:${port}`)
      .replace("/etc/traefik/hutch.yml", routes)
      .replaceAll(/http:\/\/127\.0\.0\.1:700\d/g, nodeUrl)
      .replace("/etc/ssl/hutch.example.pem", join(ROOT, "test/fixtures/tls/cert-1.pem"))
      .replace(/\/etc\/ssl\/private\S+/, join(ROOT, "test/fixtures/tls/key-1.pem"));
  writeFileSync(main, `${localised(fixed)}global:\n  checkNewVersion: false\n`);
  writeFileSync(routes, localised(dynamic));
  return [`--configFile=${main}`];
}
