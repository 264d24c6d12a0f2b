/**
 * A real browser for tests of the dashboard: the machine's own Chromium, driven by playwright-core, which downloads none.
 *
 * `bun run prerequisites chromium` installs one, and `HUTCH_CHROMIUM` names another.
 */
import { type Browser, type BrowserContext, type Page, chromium } from "playwright-core";
import { lacking, required } from "../harness/prerequisites.ts";

const ARGUMENTS = [
  "--no-sandbox",
  "--headless=new",
  "--disable-gpu",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--no-first-run",
];
/** Nobody waits longer for what a test expects of a page. */
const WAIT_MS_MAX = 15_000;

/** The reason for the title of a test that is skipped, or `undefined` where there is a browser. */
export const noBrowser: string | undefined = lacking("chromium");

export function startBrowser(more: readonly string[] = []): Promise<Browser> {
  const args = [...ARGUMENTS, ...more];
  return chromium.launch({ executablePath: required("chromium"), headless: true, args });
}

/** A page, and all that should not have happened on it. */
export interface WatchedPage {
  readonly page: Page;
  /** Errors and warnings of the console, exceptions, dialogs, requests to other origins. */
  readonly troubles: string[];
  close(): Promise<void>;
}

export interface PageOptions {
  readonly width?: number;
  readonly height?: number;
  readonly colorScheme?: "light" | "dark";
}

/** A page of its own browser context, which may speak to `origins` only. */
export async function watchedPage(
  browser: Browser,
  origins: readonly string[],
  { width = 1280, height = 800, colorScheme = "light" }: PageOptions = {},
): Promise<WatchedPage> {
  const context = await browser.newContext({
    viewport: { width, height },
    colorScheme,
    reducedMotion: "reduce",
  });
  context.setDefaultTimeout(WAIT_MS_MAX);
  const page = await context.newPage();
  const troubles: string[] = [];
  watchRequests(context, origins, troubles);
  watchPage(page, troubles);
  return { page, troubles, close: () => context.close() };
}

function watchRequests(
  context: BrowserContext,
  origins: readonly string[],
  troubles: string[],
): void {
  context.on("request", (request) => {
    const url = request.url();
    const isOurs = origins.includes(new URL(url).origin);
    if (!isOurs && !/^(?:data|blob):/.test(url)) troubles.push(`request to ${url}`);
  });
}

/** What breaks the Content-Security-Policy is an error of the console, too. */
function watchPage(page: Page, troubles: string[]): void {
  page.on("console", (message) => {
    if (!["error", "warning"].includes(message.type())) return;
    // A key that is not there is an answer, not a fault of the page; the browser notes it all the same.
    if (message.text().includes("status of 404") && message.location().url.includes("/v1/kv"))
      return;
    troubles.push(`console: ${message.text()} (${message.location().url})`);
  });
  page.on("pageerror", (error) => troubles.push(`exception: ${error.stack ?? error.message}`));
  page.on("dialog", (dialog) => {
    troubles.push(`dialog: ${dialog.message()}`);
    void dialog.dismiss();
  });
}

/** By how many pixels the page is wider than what is seen of it. */
export function overflowOf(page: Page): Promise<number> {
  return page.evaluate<number>(
    "document.documentElement.scrollWidth - document.documentElement.clientWidth",
  );
}
