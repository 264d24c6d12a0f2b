/**
 * A film in a real browser, from a cluster of which a node dies meanwhile: it plays, is wound forward, and goes on.
 *
 * With `HUTCH_SCREENSHOTS=DIR` it leaves a picture of what a person sees after that.
 */
// Needs real time.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { filmsApp } from "../../../examples/films.ts";
import { HutchClient } from "../../../src/client/index.ts";
import { describeUnless, lacking } from "../../harness/skips.ts";
import { noBrowser, startBrowser } from "../../ui/browser.ts";
import { ClusterProcess, hutch } from "../../harness/node-process.ts";
import { freePort } from "../../harness/free-port.ts";
import { required } from "../../harness/prerequisites.ts";

/** Whole programs and a browser start here, on a machine that may be busy. */

const SCREENSHOTS = process.env["HUTCH_SCREENSHOTS"] ?? "";
const FILM_SECONDS = 60;

/** Moving colours in noise, about 5 MB: more than a browser reads ahead, and made in a few seconds. */
async function makeFilm(path) {
  const picture = `testsrc2=size=160x120:rate=6:duration=${FILM_SECONDS},noise=alls=40:allf=t`;
  const coder = "-c:v libvpx -b:v 1M -qmin 0 -qmax 10 -deadline realtime -cpu-used 8 -g 12";
  const made = Bun.spawn(
    [
      required("ffmpeg"),
      "-loglevel",
      "error",
      "-f",
      "lavfi",
      "-i",
      picture,
      ...coder.split(" "),
      path,
    ],
    { stdin: "ignore", stdout: "inherit", stderr: "inherit" },
  );
  expect(await made.exited).toBe(0);
  expect(statSync(path).size).toBeGreaterThan(4 * 1024 * 1024);
}

describeUnless(noBrowser ?? lacking("ffmpeg"))("a film in a browser", () => {
  const directory = mkdtempSync(join(tmpdir(), "hutch-film-"));
  const film = join(directory, "film.webm");
  const origin = `http://127.0.0.1:${freePort()}`;
  let cluster;
  let browser;
  let site;
  beforeAll(async () => {
    const args = ["--allowed-origins", origin, "--partitions", "16"];
    await makeFilm(film);
    cluster = await ClusterProcess.start(3, directory, { args });
    browser = await startBrowser(["--autoplay-policy=no-user-gesture-required"]);
    const url = ["--url", cluster.url(0)];
    const set = await hutch(["buckets", "set", "media", "--value-bytes-max", "1GiB", ...url]);
    await hutch(["buckets", "set", "films", "--value-bytes-max", "1GiB", ...url]);
    const put = await hutch(["put", "media/film.webm", "--file", film, ...url]);
    expect([set.stderr, put.stderr]).toEqual(["", ""]);
    const own = filmsApp(new HutchClient({ urls: cluster.urls }));
    const copied = await hutch(["put", "films/film.webm", "--file", film, ...url]);
    expect(copied.stderr).toBe("");
    // A page of somebody else, on a port of its own: with a film from a node, or from its own server.
    const html = (source) => `<video crossorigin muted autoplay controls src="${source}"></video>`;
    const pages = {
      "/": html(cluster.key(0, "media", "film.webm")),
      "/own": html("/films/film.webm"),
    };
    site = Bun.serve({
      hostname: "127.0.0.1",
      port: Number(new URL(origin).port),
      idleTimeout: 120,
      fetch(request) {
        const page = pages[new URL(request.url).pathname];
        if (page === undefined) return own.fetch(request);
        return new Response(page, { headers: { "Content-Type": "text/html" } });
      },
    });
  });
  afterAll(async () => {
    await browser?.close();
    await site?.stop(true);
    await cluster?.stop();
    rmSync(directory, { recursive: true, force: true });
  });

  const placeOf = (page) => page.evaluate('document.querySelector("video").currentTime');
  const errorOf = (page) => page.evaluate('document.querySelector("video").error?.message ?? ""');
  const playsBeyond = async (page, seconds) => {
    await page.waitForFunction(
      `(video => video.error !== null || video.currentTime > ${seconds})(document.querySelector("video"))`,
    );
    expect(await errorOf(page)).toBe("");
  };

  test("plays on a page of another port, is wound forward, and goes on while a node dies", async () => {
    const page = await browser.newPage();
    const answers = [];
    page.on("response", (response) => {
      if (response.url().endsWith("film.webm"))
        answers.push([response.status(), response.request().headers()["range"]]);
    });
    await page.goto(origin);
    await playsBeyond(page, 1);
    await cluster.kill(2);
    // Beyond what it has read ahead.
    for (const seconds of [FILM_SECONDS - 15, 25, FILM_SECONDS - 5]) {
      await page.evaluate(`document.querySelector("video").currentTime = ${seconds}`);
      await playsBeyond(page, seconds + 1);
    }
    if (SCREENSHOTS !== "") await page.screenshot({ path: join(SCREENSHOTS, "film.png") });
    expect(await placeOf(page)).toBeLessThanOrEqual(FILM_SECONDS);
    // The first question is for all, each jump asks from there on.
    expect(answers[0]).toEqual([206, "bytes=0-"]);
    expect(answers.length).toBeGreaterThan(1);
    expect(answers.every(([status]) => status === 206)).toBe(true);
    await page.close();
    await cluster.restart(2);
  });

  test("outlives every node when a server hands it on with the client", async () => {
    const page = await browser.newPage();
    await page.goto(`${origin}/own`);
    await playsBeyond(page, 1);
    for (const index of [0, 1, 2]) {
      await cluster.kill(index);
      const seconds = [FILM_SECONDS - 15, 25, FILM_SECONDS - 5][index];
      await page.evaluate(`document.querySelector("video").currentTime = ${seconds}`);
      await playsBeyond(page, seconds + 1);
      await cluster.restart(index);
    }
    await page.close();
  });

  test("plays by its address alone", async () => {
    const page = await browser.newPage();
    await page.goto(cluster.key(1, "media", "film.webm"));
    await playsBeyond(page, 0.5);
    await page.close();
  });
});
