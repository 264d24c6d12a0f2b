/** The settings of a sidecar, mostly those of a node. They come from flags and variables; a file would be a node's. */
import { Option } from "commander";
import { HutchError } from "../../base/errors.ts";
import { atHome } from "../../base/machine/home.ts";
import { isLoopback } from "../../base/machine/this-machine.ts";
import { homeFolder } from "../../bun/home-folder.ts";
import { type AnySetting, type Config, SETTINGS, dashedName, variableOf } from "../../config.ts";
import { isLinkVariable } from "../../config/foreign-variables.ts";
import {
  type Address,
  Complaint,
  address,
  formatAddress,
  toggle,
} from "../../config/setting-kinds.ts";
import type { HutchCommand } from "../console/hutch-command.ts";
import type { Options } from "../console/option-values.ts";
import { ownVariable } from "../console/setting-options.ts";

const ABOUT = {
  listen: "HTTP address for the application",
  socket: "Unix socket on which to serve too",
  socketAccess: "users who may connect to the socket: owner, group or all",
  http2: "serve HTTP/2 too, to callers with prior knowledge",
  hostNames: "host names that callers may use besides localhost and the host of --listen",
  allowedOrigins: "origins whose web pages may use the sidecar (CORS)",
  insecureBindPublic:
    "allow a --listen beyond loopback, where tokens and values travel unencrypted",
  sharePort:
    "let a new sidecar listen beside this one, so that it can replace it; both need the option",
  metricsListen: "HTTP address that serves only /metrics, and may be public",
  shutdownTimeoutMs: "how long to wait for requests in flight after SIGTERM",
  slowRequestMs: "log requests that take longer; 0 logs none",
  logLevel: "lowest severity that is logged",
  logFormat: "format of log lines",
} as const;

type SidecarKey = keyof typeof ABOUT;

export interface SidecarSettings extends Pick<Config, SidecarKey & keyof Config> {
  readonly sharePort: boolean;
  readonly metricsListen: Address | undefined;
}

const KINDS: Readonly<Record<SidecarKey, Pick<AnySetting, "kind" | "default">>> = {
  ...SETTINGS,
  sharePort: { kind: toggle(), default: false },
  metricsListen: { kind: address(), default: undefined },
};

const KEYS = Object.keys(ABOUT) as SidecarKey[]; // the keys of a constant object are known

export function addSidecarSettings(command: HutchCommand): void {
  for (const key of KEYS) {
    const { kind, default: defaultValue } = KINDS[key];
    const value = kind.placeholder === "" ? "" : ` <${kind.placeholder}>`;
    const shown = value === "" || defaultValue === undefined ? "" : kind.show(defaultValue);
    const suffix = shown === "" ? "" : ` (default: ${shown})`;
    command.option(`--${dashedName(key)}${value}`, ABOUT[key] + suffix);
    if (shown === "" && defaultValue !== undefined) command.takesEmpty(`--${dashedName(key)}`);
  }
}

/** @throws HutchError `bad-config` */
export function sidecarSettings(options: Options): SidecarSettings {
  // Each value has been read by the kind of its setting.
  const settings = Object.fromEntries(
    KEYS.map((key) => [key, valueOf(options, key)]),
  ) as unknown as SidecarSettings;
  // With `--share-port` the kernel would allow it, and send calls to the server of the metrics.
  if (settings.metricsListen?.port === settings.listen.port)
    throw new HutchError(
      "bad-config",
      `Cannot use port ${settings.listen.port} twice: give --metrics-listen another port than --listen`,
    );
  if (isLoopback(settings.listen.host) || settings.insecureBindPublic) return settings;
  throw new HutchError(
    "bad-config",
    `Cannot listen on ${formatAddress(settings.listen)}: other machines can reach it, and a sidecar has no TLS; ` +
      "listen on 127.0.0.1 or a socket, or accept that with --insecure-bind-public",
  );
}

function valueOf(options: Options, key: SidecarKey): unknown {
  const { kind, default: defaultValue } = KINDS[key];
  const [flag, variable] = [`--${dashedName(key)}`, variableOf(dashedName(key))];
  const [typed, text] = [options[new Option(flag).attributeName()], ownVariable(variable)];
  const raw = typed ?? (text === "" || isLinkVariable(variable, text) ? undefined : text);
  if (raw === undefined) return defaultValue;
  const value = kind.read(key === "socket" ? atHome(String(raw), homeFolder()) : raw);
  if (!(value instanceof Complaint)) return value;
  throw new HutchError("bad-config", `${typed === undefined ? variable : flag}: ${value.message}`);
}
