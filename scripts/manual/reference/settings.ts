/** docs/reference/settings.md, from the table in `src/config.ts`. */
import {
  type AnySetting,
  SETTINGS,
  SETTING_KEYS,
  type SettingKey,
  PRESETS,
  settingName,
  variableName,
} from "../../../src/config.ts";
import { OTHER_VARIABLES } from "../../../src/config/load-config.ts";
import { type Row, code, page, table } from "./markdown.ts";

const INTRO = `A setting configures one node and is read when the node starts. [Bucket properties](bucket-properties.md) belong to the cluster and change while it runs.`;

const FORMS = `Each setting has three forms. The first one that is present wins, then the [preset](#presets), then the default.

1. A flag of \`hutch serve\`: \`--${settingName("memtableAgeMs")} 1h\`
2. An environment variable: \`${variableName("memtableAgeMs")}=1h\`
3. A line in the TOML or JSON file that \`--config\` names: \`${settingName("memtableAgeMs")} = "1h"\`

\`hutch config print --origin\` shows each value and its source. A node with an invalid value, or with settings that contradict each other, exits with [code 78](exit-codes.md) before it opens its data.

A misspelt variable is refused too. Other unknown variables are ignored with a warning, among them those of Kubernetes Services and Docker links, and an application's own, such as \`HUTCH_BUCKET\`.

Durations are written as \`500ms\`, \`10s\`, \`5m\`, \`1h30m\` or \`7d\`. Sizes are written as \`4096\`, \`64KiB\` or \`1GB\`, and every unit is a power of 1,024.`;

/** The page begins with these, and leaves them out of their groups. */
const COMMON: readonly SettingKey[] = [
  "nodeId",
  "dataDir",
  "listen",
  "peer",
  "seeds",
  "redisPort",
  "memoryLimitBytes",
  "authTokens",
  "clusterKeyFile",
  "tlsCert",
  "tlsKey",
  "logLevel",
];

const VARIABLES: Readonly<Record<string, string>> = {
  HUTCH_URL: "The node that commands connect to, or several with commas.",
  HUTCH_CONFIG: "The configuration file, as `--config`.",
  HUTCH_TOKEN: "The access token that commands send.",
  HUTCH_CA: "The file of CA certificates that commands trust, as `--ca`.",
  HUTCH_FENCING_TOKEN: "Set by `hutch lease` for its command: the fencing token of the lease.",
  HUTCH_NODES: "Set by `hutch scale --exec` for its program: the current number of nodes.",
  HUTCH_IMAGE_DATA_DIR:
    "Set by the image: the data directory if `data-dir` is empty and `.hutch/NODE-ID` has no data.",
  HUTCH_WANTED: "Set by `hutch scale --exec` for its program: the recommended number of nodes.",
};

export function settingsPage(): string {
  const others = SETTING_KEYS.filter((key) => !COMMON.includes(key));
  const groups = Map.groupBy(others, (key) => SETTINGS[key].group);
  return page(
    "src/config.ts",
    "# Settings",
    INTRO,
    "## Common settings",
    settingTable(COMMON),
    "## Flags, variables and files",
    FORMS,
    ...[...groups].flatMap(([group, keys]) => [
      `## ${group[0]!.toUpperCase()}${group.slice(1)}`,
      settingTable(keys),
    ]),
    "## Presets",
    "`preset` changes the defaults of these settings.",
    presetTable(),
    "## Other environment variables",
    table(["variable", "meaning"], OTHER_VARIABLES.map(variableRow)),
  );
}

function settingTable(keys: readonly SettingKey[]): string {
  return table(["setting", "default", "values", "meaning"], keys.map(settingRow));
}

function settingRow(key: SettingKey): Row {
  const { kind, about, default: value }: AnySetting = SETTINGS[key];
  const values = kind.range ?? code(kind.placeholder || "true|false");
  return [code(settingName(key)), code(kind.show(value)) || "empty", values, about];
}

function presetTable(): string {
  const presets = Object.values(PRESETS);
  const changed = SETTING_KEYS.filter((key) => presets.some((preset) => key in preset));
  const rows = changed.map((key) => {
    const { kind, default: value }: AnySetting = SETTINGS[key];
    return [settingName(key), ...presets.map((preset) => kind.show(preset[key] ?? value))].map(
      code,
    );
  });
  return table(["setting", ...Object.keys(PRESETS)], rows);
}

function variableRow(name: string): Row {
  const meaning = VARIABLES[name];
  if (meaning === undefined) throw new Error(`Cannot document ${name}: add it to VARIABLES`);
  return [code(name), meaning];
}
