/** `hutch unlink` among three real nodes. The commands run in this process, where a planted bug reaches them. */
import { deepEqual } from "node:assert/strict";
import { link, unlink } from "../../../src/cli/links/link-commands.ts";
import { Site, type Store } from "../../backup/fixture.ts";
import type { Scenes } from "../../planted/scenes.ts";

/** With an even seed, the third cluster is a follower. Throws if a command fails or leaves the wrong links. */
export async function runUnlink(seed: number): Promise<string> {
  using _ = delayTermination();
  await using site = new Site();
  const start = (name: string) => site.node(["--cluster", name]);
  const [eu, us, ap] = await Promise.all([start("eu"), start("us"), start("ap")]);
  const leave = ({ url }: Store, other: Store) => unlink("b", { url, from: other.url, yes: true });
  const follow = seed % 2 === 0;
  await link("b", { url: eu.url, with: us.url, yes: true });
  await link("b", { url: eu.url, with: ap.url, yes: true, follow });

  await leave(ap, eu);
  await leave(us, eu);
  const links = [await linksOf(us), await linksOf(ap)];
  if (follow) deepEqual(links, [[], []], "a follower stays in the group");
  else deepEqual(links, [[ap.url], [us.url]], "two clusters that take writes have lost their link");

  await leave(us, ap);
  await leave(ap, us);
  deepEqual([await linksOf(us), await linksOf(ap)], [[], []], "a link remains");
  return "";
}

/** A search ends its other processes at the first find, which would leave their nodes running. */
function delayTermination(): Disposable {
  let isTerminated = false;
  const note = (): void => void (isTerminated = true);
  process.on("SIGTERM", note);
  return {
    [Symbol.dispose]() {
      process.off("SIGTERM", note);
      if (isTerminated) process.exit(1);
    },
  };
}

async function linksOf(store: Store): Promise<unknown> {
  return (await store.properties("b"))["links"];
}

export const NAMED_SCENES: Scenes = {
  unlink: (seed) => runUnlink(seed),
};
