/** What a node reports about its process and its configuration, for `hutch doctor`. */
import { withoutSecrets } from "../base/text/secrets.ts";
import { isLoopback } from "../base/machine/this-machine.ts";
import { VERSION } from "../base/version.ts";
import type { Admin } from "../cluster/interface/admin/admin.ts";
import { type Config, SETTING_KEYS, settingName, showValue } from "../config.ts";
import type { SelfApi } from "../http/api/admin-api.ts";
import type { SelfFacts } from "../administration/findings.ts";
import type { ReadingJobs } from "../storage/reading-jobs.ts";
import type { MemoryTrend } from "./memory-trend.ts";
import type { NodePorts } from "./node-ports.ts";

export function selfOf(
  config: Config,
  ports: NodePorts,
  admin: Admin,
  trend: MemoryTrend,
  jobs: ReadingJobs,
): SelfApi {
  const { clock, meter, peers } = ports;
  const startMs = clock.monoMs();
  return {
    facts: () => ({
      version: meter?.version ?? VERSION,
      uptimeMs: Math.round(clock.monoMs() - startMs),
      preset: config.preset,
      isLoopbackOnly: isLoopback(config.listen.host),
      clusterKeys: [...(peers?.keyNames?.() ?? [])],
      ...unknownKeyOf(peers?.unknownKeyName?.()),
      certificates: [
        ...certificateOf("tls-cert", ports.certificateExpiresAtMs?.()),
        ...certificateOf("peer-cert", peers?.certificateExpiresAtMs?.()),
        ...certificateOf("peer-ca", peers?.authorityExpiresAtMs?.()),
      ],
      openFiles: meter?.openFileUsage?.() ?? null,
      lastBackupMs: admin.backups.latestMs,
      writeRefusal: admin.writeRefusal,
      ...riseOf(trend),
      ...(jobs.failed.length > 0 && { failedJobs: jobs.failed }),
      ...admin.backups.facts(),
      ...admin.clockFacts(),
      ...admin.collectionFacts(),
      ...admin.fenceFacts(),
      ...admin.strongFacts(),
      ...admin.removalFacts(),
      ...admin.joinFacts(),
      ...admin.snapshots.facts(),
    }),
    settings: () => shownSettings(config),
    startCommand: ports.startCommand,
  };
}

function riseOf(trend: MemoryTrend): Pick<SelfFacts, "memoryRise"> {
  const memoryRise = trend.rise();
  return memoryRise === undefined ? {} : { memoryRise };
}

function certificateOf(setting: string, expiresAtMs: number | undefined) {
  return expiresAtMs === undefined ? [] : [{ setting, expiresAtMs }];
}

/** Settings name the files of secrets. Only the path and the query of `traces-url` can hold one. */
function shownSettings(config: Config): Record<string, string> {
  const shown = { ...config, tracesUrl: URL.parse(config.tracesUrl)?.origin ?? "" };
  return Object.fromEntries(
    SETTING_KEYS.map((key) => [settingName(key), withoutSecrets(showValue(key, shown[key]))]),
  );
}

function unknownKeyOf(name: string | undefined): { readonly unknownClusterKey?: string } {
  return name === undefined ? {} : { unknownClusterKey: name };
}
