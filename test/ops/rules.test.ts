/** The alerts of ops/prometheus/rules.yml against names and labels: what they ask for exists from a node's first minute, and with `promtool` on the path each fires when it should. */
// Needs real time.
import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { withDirectory } from "../harness/node-process.ts";
import { sidecarMetricsText, withExportedMetrics } from "../support/exported-metrics.ts";
import { ROOT } from "../harness/pages.ts";
import { lacking, testUnless } from "../harness/skips.ts";
import { sliced } from "../support/long-run.ts";
import { metricsText } from "../../src/base/telemetry/exposition.ts";
import { required } from "../harness/prerequisites.ts";

const RULES = join(ROOT, "ops/prometheus/rules.yml");
const rules = readFileSync(RULES, "utf8");
const dashboard = readFileSync(join(ROOT, "ops/grafana/hutch.json"), "utf8").replaceAll('\\"', '"');

test("every series that a rule or a panel names by its labels is there before anything has happened", async () => {
  let lines = [];
  await withExportedMetrics((metrics) => void (lines = metricsText(metrics).split("\n")));
  lines.push(...(await sidecarMetricsText()).split("\n"));
  const missing = [];
  for (const [selector, name, matchers] of `${rules}${dashboard}`.matchAll(
    /(\w[\w:]*)\{([^{}]+)\}/g,
  )) {
    const wanted = [...matchers.matchAll(/(\w+)="([^"$]+)"/g)].map(([label]) => label);
    if (wanted.length === 0 || !name.startsWith("hutch_")) continue;
    const isThere = lines.some(
      (line) => line.startsWith(`${name}{`) && wanted.every((label) => line.includes(label)),
    );
    if (!isThere) missing.push(selector);
  }
  expect(missing).toEqual([]);
});

/** Series that make each alert fire, one value a minute. Prometheus adds `dc` to all of them, as people have it add labels of theirs. */
const CAUSES = {
  HutchNodeDown: { 'hutch_members{liveness="down"}': "1x120" },
  HutchNodeUnreachable: { up: "1x5 0x115", hutch_build_info: "1x5 _x115" },
  HutchNodeSyncing: { hutch_syncing: "1x120" },
  HutchHintsGrowing: {
    hutch_hints_oldest_age_seconds: "4000+60x120",
    'hutch_hints_held{target="n3"}': "5x120",
  },
  HutchHintsDropped: { hutch_hints_dropped_total: "0x5 3x115" },
  HutchRepairBehind: { hutch_anti_entropy_last_round_age_seconds: "30000x120" },
  HutchHandoverStuck: {
    hutch_handover_partitions: "10x120",
    hutch_handover_partitions_done: "5x120",
    hutch_handover_sent_bytes_total: "0+9000x120",
  },
  HutchDiskNearlyFull: {
    hutch_store_disk_free_bytes: "5x120",
    hutch_store_disk_size_bytes: "99x120",
  },
  HutchBucketNearlyFull: { 'hutch_bucket_quota_used_ratio{bucket="shop"}': "0.95x120" },
  HutchDiskFull: { 'hutch_http_problems_total{code="disk-full"}': "0x5 1x115" },
  HutchStorageFailed: { hutch_store_failed: "1x120" },
  HutchSyncStuck: {
    'hutch_store_wal_sync_seconds_bucket{le="0.1"}': "0x120",
    'hutch_store_wal_sync_seconds_bucket{le="4"}': "0+9x120",
    'hutch_store_wal_sync_seconds_bucket{le="+Inf"}': "0+9x120",
  },
  HutchDataDamaged: { hutch_store_lost_ranges: "1x120" },
  HutchCollectionHeldUp: { 'hutch_collection_held_up_seconds{member="n2"}': "60+60x120" },
  HutchValuesQuarantined: { hutch_suspects_held: "0x5 3x115" },
  HutchSlow: {
    'hutch_http_kv_seconds_bucket{operation="read",outcome="ok",le="0.1"}': "0x120",
    'hutch_http_kv_seconds_bucket{operation="read",outcome="ok",le="4"}': "0+9x120",
    'hutch_http_kv_seconds_bucket{operation="read",outcome="ok",le="+Inf"}': "0+9x120",
  },
  HutchNodeSlow: { hutch_standing_aside: "1x120" },
  HutchFailing: {
    'hutch_http_kv_seconds_count{operation="read",outcome="ok"}': "0+9x120",
    'hutch_http_kv_seconds_count{operation="read",outcome="failed"}': "0+1x120",
  },
  HutchOverloaded: { 'hutch_http_problems_total{code="overloaded"}': "0+1x120" },
  HutchEventLoopBlocked: {
    'hutch_event_loop_lag_seconds_bucket{le="0.1"}': "0x120",
    'hutch_event_loop_lag_seconds_bucket{le="4"}': "0+9x120",
    'hutch_event_loop_lag_seconds_bucket{le="+Inf"}': "0+9x120",
  },
  HutchClockSkew: { hutch_clock_skew_seconds: "0x5 -7200x115" },
  HutchCertificateExpires: { hutch_tls_certificate_expiry_timestamp_seconds: "600000x120" },
  HutchAuthorityExpires: { hutch_peer_authority_expiry_timestamp_seconds: "600000x120" },
  HutchLinkDown: { 'hutch_link_up{bucket="shop",link="http://us:7001"}': "0x120" },
  HutchLinkIncomplete: { 'hutch_link_refused_keys{bucket="shop",link="http://us:7001"}': "1x120" },
  HutchPeersRefused: { hutch_peer_handshakes_refused_total: "0+60x120" },
  HutchPointsStopped: {
    hutch_backup_service_missed_points: "0+1x120",
    hutch_backup_service_report_timestamp_seconds: "1x120",
  },
  HutchFullBackupFailing: {
    hutch_backup_service_full_failing: "1x120",
    hutch_backup_service_report_timestamp_seconds: "1+60x120",
  },
  HutchSidecarDown: { up: "1x5 0x115", hutch_sidecar_nodes: "3x5 _x115" },
  HutchSidecarFailing: {
    'hutch_sidecar_request_seconds_count{operation="read",outcome="ok"}': "0+9x120",
    'hutch_sidecar_request_seconds_count{operation="read",outcome="failed"}': "0+1x120",
  },
  HutchSidecarSlow: {
    'hutch_sidecar_request_seconds_bucket{operation="read",outcome="ok",le="0.1"}': "0x120",
    'hutch_sidecar_request_seconds_bucket{operation="read",outcome="ok",le="4"}': "0+9x120",
    'hutch_sidecar_request_seconds_bucket{operation="read",outcome="ok",le="+Inf"}': "0+9x120",
  },
};

const BACKUP = "hutch_backup_last_success_timestamp_seconds";
const exported = (node: string): string => `${BACKUP}{job="kv",instance="${node}",kind="export"}`;

/** The backup alerts need more than a day. Each case has its series, one value a minute, and the alerts that have fired by a given hour. */
const BACKUP_CASES = [
  {
    name: "the service for points now reports to another node",
    series: {
      'hutch_backup_service_missed_points{job="kv",instance="a"}': "0+1x60",
      'hutch_backup_service_report_timestamp_seconds{job="kv",instance="a"}': "1x60",
      'hutch_backup_service_missed_points{job="kv",instance="b"}': "0x60",
      'hutch_backup_service_report_timestamp_seconds{job="kv",instance="b"}': "2+60x60",
    },
    firedByHour: { 1: [] },
  },
  {
    name: "the only backup grows old",
    series: { [exported("a")]: "60x2100", [exported("b")]: "0x2100" },
    firedByHour: { 29: [], 34: ["HutchBackupStale"] },
  },
  {
    name: "there has never been a backup",
    series: { [exported("a")]: "0x2100" },
    firedByHour: { 29: [], 34: ["HutchBackupMissing"] },
  },
  {
    name: "daily exports reach one node, and no snapshot is ever taken",
    series: {
      [exported("a")]: "0x60 3600x1440 90000x600",
      [exported("b")]: "0x2100",
      [exported("a").replace("export", "snapshot")]: "0x2100",
    },
    firedByHour: { 34: [] },
  },
  {
    name: "the nodes that know of the last backup go down or are replaced",
    series: {
      [exported("a")]: "60x1200 72000x60",
      [exported("b")]: "60x1200 72000x60 0x840",
      [exported("c")]: "60x2100",
    },
    firedByHour: { 34: [] },
  },
];

function backupTrial({ name, series, firedByHour }: (typeof BACKUP_CASES)[number]): object {
  return {
    name,
    interval: "1m",
    input_series: Object.entries(series).map(([series, values]) => ({ series, values })),
    promql_expr_test: Object.entries(firedByHour).map(([hour, alerts]) => ({
      expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing"}[2d]))',
      eval_time: `${hour}h`,
      exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
    })),
  };
}

/** Of a node where all is well. */
const CALM = {
  up: "1x120",
  hutch_build_info: "1x120",
  'hutch_members{liveness="down"}': "0x120",
  hutch_syncing: "0x120",
  hutch_clock_skew_seconds: "0x120",
  hutch_hints_oldest_age_seconds: "0x120",
  'hutch_hints_held{target="n3"}': "0x120",
  'hutch_http_problems_total{code="disk-full"}': "0x120",
  'hutch_http_kv_seconds_count{operation="read",outcome="ok"}': "0+9x120",
  'hutch_http_kv_seconds_count{operation="read",outcome="failed"}': "0x120",
  hutch_tls_certificate_expiry_timestamp_seconds: "99999999x120",
  hutch_peer_links_unauthenticated_total: "0x5 3x115",
  hutch_peer_handshakes_refused_total: "0x120",
  // A transfer at the lowest limit, which has finished no partition yet.
  hutch_handover_partitions: "10x120",
  hutch_handover_partitions_done: "0x120",
  hutch_handover_sent_bytes_total: "0+60000000x120",
  // Damage that is healed.
  hutch_store_quarantined_tables: "1x120",
  hutch_store_lost_ranges: "1x5 0x115",
  // A sidecar that avoids one node.
  'hutch_sidecar_node_up{node="n1",address="a"}': "0x120",
  'hutch_sidecar_node_up{node="n2",address="b"}': "1x120",
};

const TARGET = 'job="kv",instance="a",dc="eu"';

function trial(name, series) {
  const input = Object.entries(series).map(([selector, values]) => ({
    series: selector.includes("{")
      ? selector.replace("}", `,${TARGET}}`)
      : `${selector}{${TARGET}}`,
    values,
  }));
  const labels = name === "" ? [] : [{ labels: `{alertname="${name}"}`, value: 1 }];
  return {
    name,
    interval: "1m",
    input_series: input,
    promql_expr_test: [
      {
        expr: 'group by (alertname) (last_over_time(ALERTS{alertstate="firing",dc=~"eu|"}[2h]))',
        eval_time: "119m",
        exp_samples: labels,
      },
    ],
  };
}

test("every alert has a cause here", () => {
  const alerts = [...rules.matchAll(/- alert: (\w+)/g)].map(([, name]) => name);
  const ofBackups = BACKUP_CASES.flatMap(({ firedByHour }) => Object.values(firedByHour).flat());
  expect([...Object.keys(CAUSES), ...ofBackups]).toEqual(alerts);
});

async function expectPassed(tests: object[], interval: string): Promise<void> {
  await withDirectory(async (directory) => {
    const file = join(directory, "trials.yml");
    writeFileSync(
      file,
      JSON.stringify({ rule_files: [RULES], evaluation_interval: interval, tests }),
    );
    const child = Bun.spawn([required("promtool"), "test", "rules", file], {
      // It spends much of its time on garbage collection otherwise.
      env: { ...process.env, GOGC: "800" },
      stdout: "pipe",
      stderr: "pipe",
    });
    const printed = (await child.stdout.text()) + (await child.stderr.text());
    expect([await child.exited, printed]).toEqual([0, expect.stringContaining("SUCCESS")]);
  });
}

testUnless(lacking("promtool"))(
  "promtool: each alert fires for its cause and for no other, the first time too, whatever labels targets have",
  async () => {
    const causes = Object.entries(CAUSES).map((cause) => trial(...cause));
    causes.push(trial("HutchSidecarFailing", { 'hutch_sidecar_node_up{node="n1"}': "0x120" }));
    const stopped = [{ series: 'up{job="hutch-sidecar"}', values: "0x120" }];
    causes.push({ ...trial("HutchSidecarDown", {}), input_series: stopped });
    await expectPassed([trial("", CALM), ...causes], "1m");
    await expectPassed(BACKUP_CASES.map(backupTrial), sliced("1m", "5m"));
  },
  600_000,
);
