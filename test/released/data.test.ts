/** What released programs have written opens whole: every key with its causal state, properties, hints, what clients hold, configurations. */
import { describe, expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { SETTING_KEYS, settingName, variableName } from "../../src/config.ts";
import { loadConfig } from "../../src/config/load-config.ts";
import { removalOf } from "../../src/config/removed-settings.ts";
import { NODES } from "./cluster.ts";
import { type BucketContents, contentsOf, lossesIn } from "./contents.ts";
import type { Made } from "./data-maker.ts";
import { configFileOf, isWhole, OpenedCluster } from "./opened.ts";
import { RELEASES } from "./releases.ts";

const releases = RELEASES.map((release) => ({ name: basename(release), release }));

describe.each(releases)("release $name", ({ release }) => {
  const jsonOf = <T>(name: string): T => JSON.parse(readFileSync(join(release, name), "utf8")) as T;
  const made = jsonOf<Made>("made.json");
  const contents = jsonOf<BucketContents[]>("contents.json");

  const expectWhole = (cluster: OpenedCluster, folder: string, kept: typeof contents): void => {
    const found = cluster.world.runUntil(contentsOf(cluster.get(folder)));
    expect(lossesIn(found, kept)).toEqual([]);
    // An application's token can write only to a bucket that exists.
    const { buckets, missing } = cluster.inside(folder).cluster.clients;
    const stored = cluster.world.runUntil(buckets.all());
    const names = [...kept.map(({ bucket }) => bucket), ...stored.map(({ name }) => name)];
    expect(names.filter((name) => !missing.existsHere(name))).toEqual([]);
  };

  test("a cluster: its hints arrive, every node has every key, and clients go on", () => {
    const cluster = new OpenedCluster(release, made.atMs);
    cluster.start("n1", "n1");
    cluster.start("n2", "n2");
    cluster.waitFor("n1", "/v1/admin/hints", ({ targets }) => Bun.deepMatch(made.hints, targets));
    cluster.start("n3", "n3");
    for (const name of NODES) cluster.waitFor(name, "/v1/cluster", isWhole);
    cluster.waitFor("n1", "/v1/admin/hints", ({ targets }) => targets.length === 0);
    for (const name of NODES) expectWhole(cluster, name, contents);

    const headers = { "X-Causal-Context": made.cartContext };
    cluster.ask("n1", "/v1/kv/siblings/cart", { method: "PUT", body: "all of it", headers });
    expect(cluster.ask("n2", "/v1/kv/siblings/cart").text).toBe("all of it");
    const session = { "X-Session": made.session };
    expect(cluster.ask("n3", "/v1/kv/values/mine", { headers: session }).text).toBe("mine");
  });

  test("the snapshots of a cluster", () => {
    const cluster = new OpenedCluster(release, made.atMs);
    const early = contents.filter(({ bucket }) => made.early.includes(bucket));
    const folders = NODES.map((name) => `${name}/snapshots/early`);
    for (const [index, name] of NODES.entries()) cluster.start(folders[index]!, name);
    for (const folder of folders) cluster.waitFor(folder, "/v1/cluster", isWhole);
    for (const folder of folders) expectWhole(cluster, folder, early);
  });

  test("a node alone", () => {
    const cluster = new OpenedCluster(release, made.atMs);
    cluster.start("alone");
    cluster.waitFor("alone", "/readyz");
    expectWhole(cluster, "alone", jsonOf("alone.json"));
  });

  test("a configuration means the same, as a file, as variables and as flags", () => {
    const file = configFileOf(release, "n1");
    const values = SETTING_KEYS.map((key) => [key, file.content[settingName(key)]] as const);
    const texts = values.filter(([, value]) => value !== undefined && value !== "");
    const flags = Object.fromEntries(texts.map(([key, value]) => [key, String(value)]));
    const environment = Object.fromEntries(
      texts.map(([key, value]) => [variableName(key), String(value)]),
    );
    const current = Object.fromEntries(
      Object.entries(made.config).filter(([key]) => removalOf(key) === undefined),
    );
    for (const sources of [{ file }, { environment }, { flags }])
      expect(loadConfig({ environment: {}, flags: {}, ...sources }).config).toMatchObject(current);
  });
});
