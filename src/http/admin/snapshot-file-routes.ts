/**
 * The files of a node's snapshots, for `hutch snapshot take --to`. They hold all data and the cluster's secret, so only
 * an administrator may read them, and every read of their content is audited.
 */
import { z } from "zod";
import { HutchError } from "../../base/errors.ts";
import { percentText } from "../../base/encoding/percent-text.ts";
import { bytesAnswer, typedHeaders } from "../exchange/answers.ts";
import type { Exchange } from "../exchange/exchange.ts";
import { view } from "../exchange/route-rows.ts";
import type { Route } from "../exchange/route.ts";

const SNAPSHOTS = "/v1/admin/snapshots/";
const FILES = `${SNAPSHOTS}{name}/files`;
const PROBLEMS = ["bad-request", "no-such-snapshot", "data-corrupt"] as const;
const OFFSET = /^\d{1,15}$/;

export const snapshotFileRoutes: readonly Route[] = [
  adminView(FILES, "List the names and sizes of the files of a snapshot", (exchange) => ({
    files: exchange.services.admin.snapshots.source.files(namesIn(exchange).snapshot),
  })),
  adminView(`${FILES}/{file}/digest`, "Get the digest of a file", async (exchange) => {
    const { snapshot, file } = namesIn(exchange);
    return { digest: await exchange.services.admin.snapshots.source.digest(snapshot, file) };
  }),
  {
    method: "GET",
    path: `${FILES}/{file}`,
    role: "admin",
    isAudited: true,
    summary: "Read up to 4 MiB of a file of a snapshot; the files hold the cluster's secret",
    parameters: z.object({
      offset: z.string().regex(OFFSET).optional().describe("the first byte; 0 if left out"),
    }),
    answers: { 200: "the bytes; fewer than 4 MiB only at the end of the file" },
    problems: PROBLEMS,
    handle: getPiece,
  },
];

function adminView(...row: Parameters<typeof view>): Route {
  return { ...view(...row), role: "admin", problems: [...PROBLEMS, "not-acceptable"] };
}

async function getPiece(exchange: Exchange): Promise<Response> {
  const { snapshot, file } = namesIn(exchange);
  const offset = new URL(exchange.url).searchParams.get("offset") ?? "0";
  if (!OFFSET.test(offset))
    throw new HutchError(
      "bad-request",
      `Cannot read from offset "${offset.slice(0, 40)}": want a whole number of bytes`,
    );
  const piece = await exchange.services.admin.snapshots.source.read(snapshot, file, Number(offset));
  return bytesAnswer(exchange, 200, piece, typedHeaders(exchange, "application/octet-stream"));
}

function namesIn({ path }: Exchange): { readonly snapshot: string; readonly file: string } {
  const [encodedSnapshot = "", , encodedFile = ""] = path.slice(SNAPSHOTS.length).split("/");
  const [snapshot, file] = [percentText(encodedSnapshot), percentText(encodedFile)];
  if (snapshot !== undefined && file !== undefined) return { snapshot, file };
  throw new HutchError("bad-request", "Cannot read a snapshot: a name in the path is not UTF-8");
}
