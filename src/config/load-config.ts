/**
 * From flags, variables and a file to one checked `Config` that knows where each value came from.
 *
 *   1. each source becomes a list of settings (key, raw value, origin); unknown names are errors with a suggestion
 *   2. for each key the strongest setting wins: flag > variable > file > preset > default
 *   3. every setting given is checked, also one that loses: a wrong line of a file is wrong in any case
 *   4. relations between settings are checked once all values are valid
 *
 * This file does no I/O: it takes strings and objects, so tests need no files and the file's format
 * is the caller's matter.
 */

import { HutchError } from "../base/errors.ts";
import { atHome, isPathPlaceholder } from "../base/machine/home.ts";
import { withoutSecrets } from "../base/text/secrets.ts";
import type { AnySetting, Config, SettingKey } from "../config.ts";
import { SETTING_KEYS, settingName, SETTINGS, PRESETS, variableName } from "../config.ts";
import { Complaint } from "./setting-kinds.ts";
import { isApplicationVariable, isLinkVariable } from "./foreign-variables.ts";
import { breachesOf } from "./relations.ts";
import { removalOf } from "./removed-settings.ts";
import { parseVariable } from "../base/text/spellings.ts";
import { nearest } from "../base/text/nearest.ts";

/** A parsed configuration file. */
export interface ConfigFile {
  readonly path: string;
  readonly content: Readonly<Record<string, unknown>>;
  /** True where others than the owner may read it. */
  readonly isReadableByOthers: boolean;
}

/** All sources of the configuration. */
export interface ConfigSources {
  /** By property name, as the command line gave them. */
  readonly flags: Partial<Readonly<Record<SettingKey, unknown>>>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly file?: ConfigFile | undefined;
  /** The home folder of the user who runs the process: what `~` stands for in paths. */
  readonly home?: string | undefined;
}

export interface LoadedConfig {
  readonly config: Config;
  /** For each setting: `default`, `preset wan`, `file PATH`, `HUTCH_X` or `--flag`. */
  readonly origins: Readonly<Record<SettingKey, string>>;
  /** Sentences for the operator that do not stop the start. */
  readonly warnings: readonly string[];
}

/** Variables of the program that are not settings. */
export const OTHER_VARIABLES: readonly string[] = [
  "HUTCH_URL",
  "HUTCH_CONFIG",
  "HUTCH_TOKEN",
  "HUTCH_CA",
  "HUTCH_IMAGE_DATA_DIR",
  // For the commands that `hutch lease` and `hutch scale` run, which may call this program in their turn.
  "HUTCH_FENCING_TOKEN",
  "HUTCH_NODES",
  "HUTCH_WANTED",
];

/**
 * Names that a user may write to secure a node, with the intended setting. Ignoring one would leave
 * the node open.
 */
const MEANT_NAMES: ReadonlyMap<string, string> = new Map([
  ["auth-file", "auth-tokens"],
  ["auth-token", "auth-tokens"],
  ["cluster-key", "cluster-key-file"],
]);
const SECRET_NAMES: readonly string[] = ["auth-token", "cluster-key"];

interface GivenSetting {
  readonly key: SettingKey;
  readonly raw: unknown;
  readonly origin: string;
}

/** Collects the errors, so that one start reports all of them. */
interface Findings {
  readonly errors: string[];
  readonly warnings: string[];
}

const keyByName = new Map(SETTING_KEYS.map((key) => [settingName(key), key]));
const SETTING_NAMES = SETTING_KEYS.map(settingName);
const keyByVariable = new Map(SETTING_KEYS.map((key) => [variableName(key), key]));

/**
 * @throws HutchError `bad-config`; its message has one line per error, its data has them as `errors`.
 */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const findings: Findings = { errors: [], warnings: [] };
  const settings = [
    ...(sources.file === undefined ? [] : fileSettings(sources.file, findings)),
    ...variableSettings(sources.environment, findings),
    ...flagSettings(sources.flags, findings),
  ];
  const { config, origins } = resolve(settings, sources.home, findings);
  if (findings.errors.length > 0) throw badConfig(findings.errors);
  const broken = breachesOf(config).map(({ key, message }) =>
    errorLine(origins[key], key, message),
  );
  if (broken.length > 0) throw badConfig(broken);
  if (isIpAddress(config.host))
    findings.warnings.push(
      `${origins.host}: host ${config.host} names this machine for placement; listen says where clients reach it`,
    );
  if (config.n !== SETTINGS.n.default)
    findings.warnings.push(
      `${origins.n}: n does not set the replication factor; use \`hutch buckets set BUCKET --n NUMBER\``,
    );
  return { config, origins, warnings: findings.warnings };
}

function isIpAddress(text: string): boolean {
  return /^\d{1,3}(?:\.\d{1,3}){3}$/.test(text);
}

function badConfig(errors: readonly string[]): HutchError {
  const shown = errors.map(withoutSecrets);
  return new HutchError("bad-config", shown.join("\n"), { data: { errors: shown } });
}

function errorLine(origin: string, key: SettingKey, message: string): string {
  return origin.startsWith("--") || origin.startsWith("HUTCH_")
    ? `${origin}: ${message}`
    : `${origin.replace(/^file /, "")}: ${settingName(key)}: ${message}`;
}

function fileSettings(file: ConfigFile, findings: Findings): GivenSetting[] {
  const settings: GivenSetting[] = [];
  for (const [name, raw] of Object.entries(file.content)) {
    const key = keyByName.get(name);
    // `null` in JSON means that the setting was not given.
    if (key !== undefined && raw === null) continue;
    if (key !== undefined) settings.push({ key, raw, origin: `file ${file.path}` });
    else if (MEANT_NAMES.has(name)) meantName(file, name, findings);
    else {
      const mistake = removalOf(name) ?? `unknown key${suggestion(name, SETTING_NAMES)}`;
      findings.errors.push(`${file.path}: ${name}: ${mistake}`);
    }
  }
  return settings;
}

function meantName(file: ConfigFile, name: string, findings: Findings): void {
  findings.errors.push(
    `${file.path}: ${name}: unknown key; use ${MEANT_NAMES.get(name)}, which names a file`,
  );
  if (SECRET_NAMES.includes(name) && file.isReadableByOthers)
    findings.errors.push(
      `${file.path}: ${name}: the file holds a secret and others can read it; chmod 600`,
    );
}

/** An unknown variable is a warning unless it looks like a typing error. */
function variableSettings(
  environment: ConfigSources["environment"],
  findings: Findings,
): GivenSetting[] {
  const settings: GivenSetting[] = [];
  for (const [name, text] of Object.entries(environment)) {
    if (!name.startsWith("HUTCH_") || OTHER_VARIABLES.includes(name)) continue;
    const raw = parseVariable(text ?? "");
    // An empty one is how Compose files and .env say that there is none.
    if (raw === "") continue;
    const key = keyByVariable.get(name);
    if (isLinkVariable(name, raw))
      findings.warnings.push(
        `${name}: ignored, because it describes a Kubernetes Service or a Docker link`,
      );
    else if (key !== undefined) settings.push({ key, raw, origin: name });
    else reportVariable(name, findings);
  }
  return settings;
}

function reportVariable(name: string, findings: Findings): void {
  const setting = name.slice("HUTCH_".length).replaceAll("_", "-").toLowerCase();
  const wanted = MEANT_NAMES.get(setting);
  const mistake = wanted
    ? `unknown variable; use ${wanted}, which names a file`
    : removalOf(setting);
  if (mistake !== undefined) {
    findings.errors.push(`${name}: ${mistake}`);
    return;
  }
  const meant = nearest(name.slice("HUTCH_".length), SETTING_NAMES);
  if (meant === undefined || isApplicationVariable(name, meant))
    findings.warnings.push(`${name}: unknown variable, ignored`);
  else
    findings.errors.push(
      `${name}: unknown variable; did you mean ${variableName(keyByName.get(meant)!)}?`,
    );
}

function flagSettings(flags: ConfigSources["flags"], findings: Findings): GivenSetting[] {
  findings.errors.push(...Object.keys(flags).flatMap((key) => removalOf(key) ?? []));
  return SETTING_KEYS.filter((key) => flags[key] !== undefined).map((key) => ({
    key,
    raw: flags[key],
    origin: `--${settingName(key)}`,
  }));
}

function suggestion(name: string, candidates: Iterable<string>): string {
  const found = nearest(name, candidates);
  return found === undefined ? "" : `; did you mean ${found}?`;
}

/**
 * For each key, the strongest of the settings, which come weakest first; else that of the preset;
 * else the default.
 */
function resolve(settings: readonly GivenSetting[], home: string | undefined, findings: Findings) {
  const given = new Map<SettingKey, { readonly value: unknown; readonly origin: string }>();
  for (const { key, raw, origin } of settings) {
    const { kind }: AnySetting = SETTINGS[key];
    const isPath = isPathPlaceholder(kind.placeholder) && typeof raw === "string";
    const value = kind.read(isPath && home !== undefined ? atHome(raw, home) : raw);
    if (value instanceof Complaint) findings.errors.push(errorLine(origin, key, value.message));
    else given.set(key, { value, origin });
  }
  const keyBytesMax = given.get("keyBytesMax");
  if (keyBytesMax !== undefined && !given.has("redisKeyBytesMax"))
    given.set("redisKeyBytesMax", keyBytesMax);
  // The setting's kind has just read it.
  const preset = (given.get("preset")?.value ?? SETTINGS.preset.default) as Config["preset"];
  const values = new Map<SettingKey, unknown>();
  const origins = new Map<SettingKey, string>();
  for (const key of SETTING_KEYS) {
    const usual = PRESETS[preset][key];
    const origin = usual === undefined ? "default" : `preset ${preset}`;
    values.set(key, given.get(key)?.value ?? usual ?? SETTINGS[key].default);
    origins.set(key, given.get(key)?.origin ?? origin);
  }
  // Every setting has a value of its own kind, or there is an error.
  return {
    config: Object.fromEntries(values) as unknown as Config,
    origins: Object.fromEntries(origins) as Record<SettingKey, string>,
  };
}
