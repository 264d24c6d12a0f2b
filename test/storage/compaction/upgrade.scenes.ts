/** Tables of version 1 are rewritten in their levels, and one of a middle level hides a value in the last. */
import { deepStrictEqual as same, ok } from "node:assert";
import { utf8 } from "../../../src/base/bytes.ts";
import { loadManifest } from "../../../src/storage/levels/manifest.ts";
import { type Scenes, scenariosOf } from "../../planted/scenes.ts";
import { AgedStore } from "../../support/aged-store.ts";
import { storeAsVersion } from "../table/earlier-versions.ts";

const OPTIONS = { tableBytes: 4096, levelBaseBytes: 16_384, level0Trigger: 1 };

export function anUpgradeKeepsDeletions(seed: number): void {
  const aged = new AgedStore(`upgrade/${seed}`, OPTIONS);
  const levels = () => loadManifest(aged.disk, aged.opened.directory.identity)!.state.levels.tables;
  aged.put("old", 200, 1000);
  aged.wait(aged.store.compact());
  aged.write("0/old0", undefined);
  aged.wait(aged.store.flush());
  aged.world.run(1000);
  const middle = levels().slice(1, -1).flat();
  ok(
    middle.some(({ deletionCount }) => deletionCount > 0),
    "a middle level has the deletion",
  );
  aged.restart({}, () => storeAsVersion(1, aged.disk, aged.opened.directory.identity));
  aged.world.run(600_000);
  same(
    levels()
      .flat()
      .filter(({ version }) => version === 1),
    [],
  );
  ok(aged.store.get(utf8("0/old0")) === undefined, "the deleted value is back");
  aged.expectContents();
}

export const NAMED_SCENES: Scenes = { "table upgrade": scenariosOf([anUpgradeKeepsDeletions]) };
