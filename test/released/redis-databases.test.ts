/** The kind of a Redis database in a backup of 0.11.0, and in a current one. */
// Needs real time.
import { expect } from "bun:test";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { ClusterProcess, hutch, withDirectory } from "../harness/node-process.ts";
import { ROOT } from "../harness/pages.ts";
import { testUnless } from "../harness/skips.ts";
import { checkOut, lackingHistory } from "./program.ts";

const RELEASE = "61f98ba";

testUnless(lackingHistory(RELEASE))(
  "a backup keeps the choice of kind, and one of 0.11.0 counts as unchosen and prints the command",
  () =>
    withDirectory(async (directory) => {
      const released = await checkOut(RELEASE, join(directory, "released"));
      const withNodeOf = async (name: string, checkout: string, work) => {
        mkdirSync(join(directory, name));
        const cluster = await ClusterProcess.start(1, join(directory, name), {
          checkoutOf: () => checkout,
        });
        const run = async (command: string) => {
          const { exitCode, stderr } = await hutch(
            [...command.split(" "), "--url", cluster.url(0)],
            { checkout, directory },
          );
          expect([exitCode, stderr]).toEqual([0, expect.any(String)]);
          return stderr;
        };
        await work(run, cluster.url(0)).finally(() => cluster.stop());
      };
      const kindsAt = async (url: string) => {
        const { buckets } = await (await fetch(`${url}/v1/buckets`)).json();
        return buckets.map(({ name, strong, kindChosen }) => `${name} ${strong} ${kindChosen}`);
      };
      const incr = (url: string, bucket: string) =>
        fetch(`${url}/redis/${bucket}`, { method: "POST", body: '["INCR","n"]' });
      await withNodeOf("old", released, async (run, url) => {
        for (const bucket of ["accepted", "app"]) await incr(url, bucket);
        await run("snapshot save old-backup");
      });
      const kinds = ["accepted false true", "app false false", "fresh true false"];
      await withNodeOf("upgraded", ROOT, async (run, url) => {
        expect(await run("snapshot restore old-backup --yes")).toContain(
          "`hutch buckets set app --strong false`",
        );
        await run("buckets set accepted --strong false");
        await incr(url, "fresh");
        await run("buckets set fresh --ttl 1d");
        expect(await kindsAt(url)).toEqual(kinds);
        await run("snapshot save new-backup");
      });
      await withNodeOf("restored", ROOT, async (run, url) => {
        // The application is quicker than the operator.
        await incr(url, "fresh");
        expect(await run("snapshot restore new-backup --yes")).not.toContain(
          "accepted --strong false",
        );
        expect(await kindsAt(url)).toEqual(kinds);
        expect(await (await fetch(`${url}/v1/buckets/fresh`)).json()).toMatchObject({
          ttl: 86_400,
        });
      });
    }),
);
